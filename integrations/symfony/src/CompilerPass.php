<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Doctrine\DBAL\Logging\Middleware as LoggingMiddleware;
use JobQueue\Symfony\Doctrine\AfterCommit;
use JobQueue\Symfony\Doctrine\SchemaFilter;
use JobQueue\Symfony\Doctrine\WriteTracker;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Reference;

/**
 * Connects the bundle to the application's buses, failure transports and Doctrine connections. It must run before the compiler
 * passes of Messenger and Doctrine.
 *
 * @internal
 */
final class CompilerPass implements CompilerPassInterface
{
    /** The priority of a Doctrine middleware that wraps the others. */
    private const OUTERMOST = -1000;

    public function process(ContainerBuilder $container): void
    {
        foreach (array_keys($container->findTaggedServiceIds('messenger.bus')) as $bus) {
            if ($container->hasParameter($name = "$bus.middleware")) {
                $own = [['id' => 'jobqueue.tracing_middleware'], ['id' => 'jobqueue.abort_middleware'], ['id' => 'jobqueue.transaction_guard']];
                $container->setParameter($name, [...$own, ...(array) $container->getParameter($name)]);
            }
        }
        $this->addFailureTransports($container);
        $this->addConnections($container);
    }

    private function addFailureTransports(ContainerBuilder $container): void
    {
        if ($container->hasDefinition($sender = 'messenger.failure.send_failed_message_to_failure_transport_listener')) {
            /** @var list<array{alias?: string, is_failure_transport?: bool}> $tags */
            $tags = array_merge(...array_values($container->findTaggedServiceIds('messenger.receiver')));
            $container->getDefinition('jobqueue.transports')
                ->addArgument(array_column(array_filter($tags, static fn(array $tag) => $tag['is_failure_transport'] ?? false), 'alias'))
                ->addArgument($container->getDefinition($sender)->getArgument(0));
        }
    }

    private function addConnections(ContainerBuilder $container): void
    {
        $trackers = $commits = [];
        foreach (array_keys($container->hasParameter('doctrine.connections') ? (array) $container->getParameter('doctrine.connections') : []) as $name) {
            $container->register("jobqueue.schema_filter.$name", SchemaFilter::class)
                ->setArguments([new Reference('doctrine'), $name])
                ->addTag('doctrine.dbal.schema_filter', ['connection' => $name]);
            $container->register("jobqueue.write_tracker.$name", WriteTracker::class);
            $container->register("jobqueue.write_tracker_middleware.$name", LoggingMiddleware::class)
                ->addArgument($trackers[$name] = new Reference("jobqueue.write_tracker.$name"))
                ->addTag('doctrine.middleware', ['connection' => $name]);
            $container->register("jobqueue.after_commit.$name", AfterCommit::class);
            // DoctrineBundle instantiates a tagged middleware again for each connection, so the tag goes on a factory.
            $container->register("jobqueue.after_commit_middleware.$name", AfterCommit::class)
                ->setFactory('current')->addArgument([$commits[$name] = new Reference("jobqueue.after_commit.$name")])
                ->addTag('doctrine.middleware', ['connection' => $name, 'priority' => self::OUTERMOST]);
        }
        $container->getDefinition('jobqueue.connections')->addArgument($trackers);
        $container->getDefinition('jobqueue.open_transactions')->addArgument($trackers)->addArgument($commits);
    }
}
