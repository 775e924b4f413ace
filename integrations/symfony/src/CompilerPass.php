<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Doctrine\DBAL\Connection;
use JobQueue\Symfony\Doctrine\SchemaFilter;
use JobQueue\Symfony\Doctrine\TransactionObserver;
use JobQueue\Symfony\Steps\HandlerTracker;
use Symfony\Component\DependencyInjection\Argument\ServiceClosureArgument;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\ContainerInterface;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Messenger\Handler\BatchHandlerInterface;

/**
 * Connects the bundle to the application's buses, failure transports and Doctrine connections. It must run before the
 * compiler passes of Messenger and Doctrine.
 *
 * @internal
 */
final class CompilerPass implements CompilerPassInterface
{
    /** The priority of a Doctrine middleware that wraps the others. */
    private const OUTERMOST = -1000;

    public function process(ContainerBuilder $container, mixed ...$arguments): void
    {
        foreach (array_keys($container->findTaggedServiceIds('messenger.bus')) as $bus) {
            $name = "$bus.middleware";
            if ($container->hasParameter($name)) {
                /** @var list<array{id: string}> $middleware */
                $middleware = $container->getParameter($name);
                $container->setParameter($name, self::addMiddleware($middleware));
                $container
                    ->register("jobqueue.handler_tracker.$bus", HandlerTracker::class)
                    ->setDecoratedService(
                        "$bus.messenger.handlers_locator",
                        invalidBehavior: ContainerInterface::IGNORE_ON_INVALID_REFERENCE,
                    )
                    ->addArgument(new Reference('.inner'));
            }
        }
        $container->getDefinition('jobqueue.work_command')->addArgument(self::hasBatchHandlers($container));

        // ErrorDetails does the work of this listener, but masks secrets in the error.
        $listener = 'messenger.failure.add_error_details_stamp_listener';
        if ($container->hasDefinition($listener)) {
            $container->getDefinition($listener)->setClass(ErrorDetails::class);
        }
        $this->addFailureTransports($container);
        $this->addConnections($container);
        if (function_exists('Sentry\withScope')) {
            // SentryReporter follows this setting of Sentry's bundle. The last configuration file that has it wins.
            /** @var list<array{messenger?: array{capture_soft_fails?: bool|string}}> $configs */
            $configs = $container->getExtensionConfig('sentry');
            $settings = array_column(array_column($configs, 'messenger'), 'capture_soft_fails');
            $container
                ->register('jobqueue.sentry', SentryReporter::class)
                ->addArgument(array_pop($settings) ?? true)
                ->addTag('kernel.event_subscriber');
        }
    }

    /**
     * Returns the middleware of a bus with that of the bundle added. Each class says why it is needed: for example,
     * "abort_middleware" is AbortMiddleware.
     *
     * @param list<array{id: string}> $middleware
     * @return list<array{id: string}>
     */
    private static function addMiddleware(array $middleware): array
    {
        // Each key is a middleware of Messenger, and its value goes before it, or to the front if the bus lacks it.
        $insertBefore = [
            'dispatch_after_current_bus' => 'deferred_dispatch_guard',
            'send_message' => 'child_middleware',
        ];
        foreach ($insertBefore as $next => $own) {
            $position = self::positionsOf($next, $middleware)[0] ?? 0;
            array_splice($middleware, $position, 0, [['id' => "jobqueue.$own"]]);
        }
        $positions = self::positionsOf('handle_message', $middleware);
        if ($positions) {
            array_splice($middleware, $positions[0], 0, [['id' => 'jobqueue.suspension_boundary']]);
        }
        $first = ['tracing_middleware', 'abort_middleware', 'step_middleware', 'transaction_guard'];

        return [...array_map(static fn(string $own) => ['id' => "jobqueue.$own"], $first), ...$middleware];
    }

    /**
     * Returns the indexes at which a bus lists one of Messenger's middleware, by its short name or its service id.
     *
     * @param list<array{id: string}> $middleware
     * @return list<int>
     */
    private static function positionsOf(string $name, array $middleware): array
    {
        return array_keys(array_intersect(array_column($middleware, 'id'), [$name, "messenger.middleware.$name"]));
    }

    private static function hasBatchHandlers(ContainerBuilder $container): bool
    {
        return (bool) array_filter(
            array_keys($container->findTaggedServiceIds('messenger.message_handler')),
            static fn(string $id) => $container
                ->getReflectionClass($container->getDefinition($id)->getClass(), false)
                ?->implementsInterface(BatchHandlerInterface::class) ?? false,
        );
    }

    /** Tells the service Transports which failure transports exist, and which transports they serve. */
    private function addFailureTransports(ContainerBuilder $container): void
    {
        $listener = 'messenger.failure.send_failed_message_to_failure_transport_listener';
        if (!$container->hasDefinition($listener)) {
            return;
        }
        $failureTransports = $container->getDefinition($listener)->getArgument(0);

        /** @var list<array{alias?: string, is_failure_transport?: bool}> $tags */
        $tags = array_merge(...array_values($container->findTaggedServiceIds('messenger.receiver')));
        $failureTags = array_filter($tags, static fn(array $tag) => $tag['is_failure_transport'] ?? false);

        // The services do not show whether a failure_transport is the transport's own setting or the default.
        /** @var array{messenger?: array{transports?: array<string, string|array<mixed>>}} $config */
        $config = array_replace_recursive([], ...$container->getExtensionConfig('framework'));
        $withOwnSetting = array_filter(
            $config['messenger']['transports'] ?? [],
            static fn(mixed $transport) => isset($transport['failure_transport']),
        );

        $container
            ->getDefinition('jobqueue.transports')
            ->addArgument(array_column($failureTags, 'alias'))
            ->addArgument($failureTransports)
            ->addArgument(array_keys($withOwnSetting));
    }

    /**
     * Registers three services for each Doctrine connection:
     *
     * - A SchemaFilter, which hides jobqueue's tables from migrations.
     * - A TransactionObserver, which follows commits and rollbacks.
     * - A copy that is never opened, from which StoreConnections reads the configured parameters. It lacks the
     *   application's wrapperClass, which may switch to another database.
     */
    private function addConnections(ContainerBuilder $container): void
    {
        $observers = $configured = [];
        /** @var array<string, string> $ids */
        $ids = $container->hasParameter('doctrine.connections') ? $container->getParameter('doctrine.connections') : [];
        foreach ($ids as $name => $id) {
            $container
                ->register("jobqueue.schema_filter.$name", SchemaFilter::class)
                ->addTag('doctrine.dbal.schema_filter', ['connection' => $name]);
            $container
                ->register("jobqueue.observer.$name", TransactionObserver::class)
                ->addArgument(new ServiceClosureArgument(new Reference($id)));
            $observers[$name] = new Reference("jobqueue.observer.$name");

            // DoctrineBundle instantiates a tagged middleware again for each connection. The tag therefore goes on a
            // service whose factory, PHP's current(), returns the existing observer.
            $container
                ->register("jobqueue.observer_middleware.$name", TransactionObserver::class)
                ->setFactory('current')
                ->addArgument([$observers[$name]])
                ->addTag('doctrine.middleware', ['connection' => $name, 'priority' => self::OUTERMOST]);
            $container
                ->register("jobqueue.configured_connection.$name", Connection::class)
                ->setFactory([new Reference('doctrine.dbal.connection_factory'), 'createConnection'])
                ->addArgument(
                    array_diff_key((array) $container->findDefinition($id)->getArgument(0), ['wrapperClass' => null]),
                );
            $configured[$name] = new ServiceClosureArgument(new Reference("jobqueue.configured_connection.$name"));
        }
        $container->getDefinition('jobqueue.connections')->addArgument($observers);
        $container->getDefinition('jobqueue.store_connections')->addArgument($observers)->addArgument($configured);
    }
}
