<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\DependencyInjection;

use Doctrine\DBAL\Connection;
use JobQueue\Symfony\Doctrine\SchemaFilter;
use JobQueue\Symfony\Doctrine\TransactionObserver;
use JobQueue\Symfony\Failure\ErrorDetails;
use JobQueue\Symfony\Monitoring\SentryReporter;
use JobQueue\Symfony\Steps\HandlerTracker;
use JobQueue\Symfony\TransportQueue;
use Symfony\Component\DependencyInjection\Argument\ServiceClosureArgument;
use Symfony\Component\DependencyInjection\ChildDefinition;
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
        $this->extendBuses($container);
        $hasBatchHandlers = self::hasBatchHandlers($container);
        $container->getDefinition('jobqueue.pool_planner')->addArgument($hasBatchHandlers);
        $container->getDefinition('jobqueue.pool_runner')->addArgument($hasBatchHandlers);
        $this->replaceErrorListener($container);
        $this->addTransports($container);
        $this->addConnections($container);
        if ($container->hasDefinition('messenger.middleware.inbox')) {
            $inboxes = $container->getDefinition('messenger.middleware.inbox')->getArgument(0);
            $container->getDefinition('jobqueue.inbox_guard')->addArgument($inboxes);
        }
        if (function_exists('Sentry\withScope')) {
            $this->addSentryReporter($container);
        }
    }

    private function replaceErrorListener(ContainerBuilder $container): void
    {
        $listener = 'messenger.failure.add_error_details_stamp_listener';
        if ($container->hasDefinition($listener)) {
            $container->getDefinition($listener)->setClass(ErrorDetails::class);
        }
    }

    private function addSentryReporter(ContainerBuilder $container): void
    {
        // SentryReporter follows this setting of Sentry's bundle. The last configuration file that has it wins.
        /** @var list<array{messenger?: array{capture_soft_fails?: bool|string}}> $configs */
        $configs = $container->getExtensionConfig('sentry');
        $settings = array_column(array_column($configs, 'messenger'), 'capture_soft_fails');
        $container
            ->register('jobqueue.sentry', SentryReporter::class)
            ->addArgument(array_pop($settings) ?? true)
            ->addTag('kernel.event_subscriber');
    }

    private function extendBuses(ContainerBuilder $container): void
    {
        foreach (array_keys($container->findTaggedServiceIds('messenger.bus')) as $bus) {
            $parameter = "$bus.middleware";
            if ($container->hasParameter($parameter)) {
                /** @var list<array{id: string}> $middleware */
                $middleware = $container->getParameter($parameter);
                $container->setParameter($parameter, self::addMiddleware($middleware));
                $container
                    ->register("jobqueue.handler_tracker.$bus", HandlerTracker::class)
                    ->setDecoratedService(
                        "$bus.messenger.handlers_locator",
                        invalidBehavior: ContainerInterface::IGNORE_ON_INVALID_REFERENCE,
                    )
                    ->addArgument(new Reference('.inner'));
            }
        }
    }

    /**
     * @param list<array{id: string}> $middleware
     * @return list<array{id: string}>
     */
    private static function addMiddleware(array $middleware): array
    {
        $dispatchAt = self::positionOf('dispatch_after_current_bus', $middleware) ?? 0;
        array_splice($middleware, $dispatchAt, 0, [['id' => 'jobqueue.deferred_dispatch_guard']]);

        $sendAt = self::positionOf('send_message', $middleware) ?? 0;
        array_splice($middleware, $sendAt, 0, [['id' => 'jobqueue.child_middleware']]);

        $handleAt = self::positionOf('handle_message', $middleware);
        if ($handleAt !== null) {
            array_splice($middleware, $handleAt, 0, [['id' => 'jobqueue.suspension_boundary']]);
        }

        return [
            ['id' => 'jobqueue.tracing_middleware'],
            ['id' => 'jobqueue.abort_middleware'],
            ['id' => 'jobqueue.step_middleware'],
            ['id' => 'jobqueue.transaction_guard'],
            ...$middleware,
        ];
    }

    /**
     * Returns the first index at which a bus lists one of Messenger's middleware, by its short name or its service id.
     *
     * @param list<array{id: string}> $middleware
     */
    private static function positionOf(string $name, array $middleware): ?int
    {
        $ids = array_column($middleware, 'id');

        return array_key_first(array_intersect($ids, [$name, "messenger.middleware.$name"]));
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

    private function addTransports(ContainerBuilder $container): void
    {
        /** @var list<array{alias?: string, is_failure_transport?: bool, priority?: int}> $tags */
        $tags = array_merge(...array_values($container->findTaggedServiceIds('messenger.receiver')));
        self::addQueues($container, array_column($tags, 'alias'));
        $container
            ->getDefinition('jobqueue.transports')
            ->addArgument(array_column($tags, 'alias'))
            ->addArgument(array_column($tags, 'priority', 'alias'));

        $listener = 'messenger.failure.send_failed_message_to_failure_transport_listener';
        if (!$container->hasDefinition($listener)) {
            return;
        }
        $failureTransportBySource = $container->getDefinition($listener)->getArgument(0);

        $failureTags = array_filter($tags, static fn(array $tag) => $tag['is_failure_transport'] ?? false);
        $failureTransportNames = array_column($failureTags, 'alias');

        // A transport can have its own failure_transport or use the global one. Only the configuration tells which.
        // Symfony 8.2 moves framework.messenger to the extension "messenger".
        /** @var array{transports?: array<string, string|array<mixed>>} $config */
        $config = array_replace_recursive(
            [],
            ...array_filter(array_column($container->getExtensionConfig('framework'), 'messenger'), is_array(...)),
            ...$container->getExtensionConfig('messenger'),
        );
        $withOwnSetting = array_filter(
            $config['transports'] ?? [],
            static fn(mixed $transport) => isset($transport['failure_transport']),
        );

        $container
            ->getDefinition('jobqueue.transports')
            ->addArgument($failureTransportNames)
            ->addArgument($failureTransportBySource)
            ->addArgument(array_keys($withOwnSetting));
    }

    /**
     * Every transport gets a queue, because its kind depends on an environment variable.
     *
     * @param list<string> $names
     */
    private static function addQueues(ContainerBuilder $container, array $names): void
    {
        foreach ($names as $name) {
            $id = "jobqueue.queue.$name";
            $container->setDefinition($id, new ChildDefinition('jobqueue.queue'))->replaceArgument(0, "$name");
            // Symfony throws for a name that cannot be that of a parameter.
            if (preg_match('/^[a-z]/i', "$name")) {
                $container->registerAliasForArgument($id, TransportQueue::class, $name);
            }
        }
    }

    /**
     * Also registers a copy of each connection that is never opened, from which StoreConnections reads the configured
     * parameters. It lacks the application's wrapperClass, which may switch to another database.
     */
    private function addConnections(ContainerBuilder $container): void
    {
        $observers = $unopenedCopies = [];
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

            // DoctrineBundle instantiates a tagged middleware again for each connection. It must use the observer
            // above instead, so the tag goes on a second service, whose factory is PHP's current([$observer]).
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
            $unopenedCopies[$name] = new ServiceClosureArgument(new Reference("jobqueue.configured_connection.$name"));
        }
        $container->getDefinition('jobqueue.connections')->addArgument($observers);
        $container->getDefinition('jobqueue.store_connections')->addArgument($observers)->addArgument($unopenedCopies);
    }
}
