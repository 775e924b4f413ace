<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Doctrine\DBAL\Driver\Middleware;
use JobQueue\Symfony\Pool\DisconnectCheck;
use JobQueue\Symfony\Pool\DoctrineConnections;
use JobQueue\Symfony\Pool\WorkerMode;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Bundle\AbstractBundle;

use function Symfony\Component\DependencyInjection\Loader\Configurator\service;

/** Registers the `jobqueue:` Messenger transport and the jobqueue:work command. It has no configuration of its own. */
final class JobQueueSymfonyBundle extends AbstractBundle
{
    /** @param array<array-key, mixed> $config */
    public function loadExtension(array $config, ContainerConfigurator $container, ContainerBuilder $builder): void
    {
        $container->services()
            ->set('jobqueue.transport_factory', TransportFactory::class)
                ->args([service('logger')])
                ->tag('messenger.transport_factory')
                ->tag('monolog.logger', ['channel' => 'messenger'])
            ->set('jobqueue.doctrine_connections', DoctrineConnections::class)
                ->args([service('doctrine')->nullOnInvalid(), service('logger')])
                ->tag('monolog.logger', ['channel' => 'messenger'])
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
