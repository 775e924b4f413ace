<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Doctrine\DBAL\Driver\Middleware;
use JobQueue\Symfony\Pool\DisconnectCheck;
use JobQueue\Symfony\Pool\WorkerMode;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Bundle\AbstractBundle;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;

use function Symfony\Component\DependencyInjection\Loader\Configurator\service;

/** Registers the `jobqueue:` Messenger transport and the jobqueue:work command. It has no configuration of its own. */
final class JobQueueSymfonyBundle extends AbstractBundle implements CompilerPassInterface
{
    public function build(ContainerBuilder $container): void
    {
        $container->addCompilerPass(new MiddlewarePass(), priority: 100);
        $container->addCompilerPass($this);
    }

    /** Gives FailureListener the failure transports of Messenger's own listener, which exists only if there are any. */
    public function process(ContainerBuilder $container): void
    {
        $stockListener = 'messenger.failure.send_failed_message_to_failure_transport_listener';
        if ($container->hasDefinition($stockListener)) {
            $container->getDefinition('jobqueue.failure_listener')->setArgument(0, $container->getDefinition($stockListener)->getArgument(0));
        }
    }

    /** @param array<array-key, mixed> $config */
    public function loadExtension(array $config, ContainerConfigurator $container, ContainerBuilder $builder): void
    {
        $container->services()
            ->set('jobqueue.transport_factory', TransportFactory::class)
                ->args([service('logger')])
                ->tag('messenger.transport_factory')
                ->tag('monolog.logger', ['channel' => 'messenger'])
            ->set('jobqueue.tracing_middleware', TracingMiddleware::class)
            ->set('jobqueue.transaction_middleware', TransactionMiddleware::class)
                ->args([service('jobqueue.doctrine_connections')])
                ->tag('kernel.event_listener', ['event' => WorkerMessageHandledEvent::class, 'method' => 'afterListeners', 'priority' => -4096])
                ->tag('kernel.event_listener', ['event' => WorkerMessageFailedEvent::class, 'method' => 'afterListeners', 'priority' => -4096])
            ->set('jobqueue.doctrine_connections', DoctrineConnections::class)
                ->args([service('doctrine')->nullOnInvalid(), service('logger')])
                ->tag('monolog.logger', ['channel' => 'messenger'])
            ->set('jobqueue.failure_listener', FailureListener::class)
                // It runs after the listeners that decide whether the message is retried.
                ->tag('kernel.event_listener', ['event' => WorkerMessageFailedEvent::class, 'priority' => -200])
            ->set('jobqueue.worker_mode', WorkerMode::class)
            ->set('jobqueue.work_command', WorkCommand::class)
                ->args([
                    service('messenger.routable_message_bus'),
                    service('messenger.receiver_locator'),
                    service('event_dispatcher'),
                    service('logger'),
                    service('messenger.listener.reset_services'),
                    service('cache.messenger.restart_workers_signal'),
                    service('jobqueue.doctrine_connections'),
                    service('jobqueue.worker_mode'),
                    service('messenger.rate_limiter_locator')->nullOnInvalid(),
                ])
                ->tag('console.command')
                ->tag('monolog.logger', ['channel' => 'messenger']);

        if (interface_exists(Middleware::class)) {
            $container->services()
                ->set('jobqueue.disconnect_check', DisconnectCheck::class)
                    ->args([service('jobqueue.worker_mode')])
                    ->tag('doctrine.middleware');
        }
    }
}
