<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Doctrine\DBAL\Driver\Middleware;
use JobQueue\Symfony\Pool\DisconnectCheck;
use JobQueue\Symfony\Pool\WorkerMode;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\DependencyInjection\ServiceLocator;
use Symfony\Component\HttpKernel\Bundle\AbstractBundle;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;

use function Symfony\Component\DependencyInjection\Loader\Configurator\service;

/** Registers the `jobqueue:` Messenger transport and the jobqueue:work and jobqueue:serve commands. It has no configuration. */
final class JobQueueSymfonyBundle extends AbstractBundle implements CompilerPassInterface
{
    public function build(ContainerBuilder $container): void
    {
        $container->addCompilerPass(new MiddlewarePass(), priority: 100);
        // The low priority runs it after Messenger's own pass, which sets the arguments of its commands.
        $container->addCompilerPass($this, priority: -100);
    }

    /** Wraps the failure transports where Messenger adds or removes messages. These services exist only if there are any. */
    public function process(ContainerBuilder $container): void
    {
        $sender = 'messenger.failure.send_failed_message_to_failure_transport_listener';
        foreach ([$sender => 0, 'console.command.messenger_failed_messages_remove' => 1] as $id => $argument) {
            if ($container->hasDefinition($id)) {
                $definition = $container->getDefinition($id);
                $definition->replaceArgument($argument, (new Definition(ServiceLocator::class))
                    ->setFactory([FailureTransport::class, 'wrapAll'])
                    ->setArguments([$definition->getArgument($argument), new Reference('messenger.receiver_locator')]));
            }
        }
        if ($container->hasDefinition($sender)) {
            $container->getDefinition('jobqueue.failure_listener')->setArgument(1, $container->getDefinition($sender)->getArgument(0));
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
                ->args([service('messenger.receiver_locator')])
                // These run after the listeners that decide whether the message is retried or handled.
                ->tag('kernel.event_listener', ['event' => WorkerMessageFailedEvent::class, 'method' => 'onFailed', 'priority' => -200])
                ->tag('kernel.event_listener', ['event' => WorkerMessageReceivedEvent::class, 'method' => 'onReceived', 'priority' => -200])
            ->set('jobqueue.transports', Transports::class)
                ->args([service('messenger.receiver_locator')])
            ->set('jobqueue.serve_command', ServeCommand::class)
                ->args([service('jobqueue.transports')])
                ->tag('console.command')
            ->set('jobqueue.worker_mode', WorkerMode::class)
            ->set('jobqueue.work_command', WorkCommand::class)
                ->args([
                    service('messenger.routable_message_bus'),
                    service('jobqueue.transports'),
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
