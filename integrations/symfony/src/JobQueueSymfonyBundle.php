<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Doctrine\DBAL\Driver\Middleware;
use JobQueue\Symfony\Command\ConsoleCommand;
use JobQueue\Symfony\Command\WorkCommand;
use JobQueue\Symfony\DependencyInjection\CompilerPass;
use JobQueue\Symfony\DependencyInjection\Configuration;
use JobQueue\Symfony\DependencyInjection\SerializerPass;
use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\Symfony\Doctrine\SchemaCommands;
use JobQueue\Symfony\Doctrine\StoreConnections;
use JobQueue\Symfony\Doctrine\TransactionGuard;
use JobQueue\Symfony\Failure\AbortMiddleware;
use JobQueue\Symfony\Failure\DeadJobRetries;
use JobQueue\Symfony\Failure\OutcomeListener;
use JobQueue\Symfony\Fallback\Consumer;
use JobQueue\Symfony\Fallback\Fallback;
use JobQueue\Symfony\Monitoring\DashboardController;
use JobQueue\Symfony\Monitoring\JobLog;
use JobQueue\Symfony\Monitoring\TracingMiddleware;
use JobQueue\Symfony\Pool\ApplicationFiles;
use JobQueue\Symfony\Pool\DisconnectCheck;
use JobQueue\Symfony\Pool\PoolPlanner;
use JobQueue\Symfony\Pool\PoolRunner;
use JobQueue\Symfony\Pool\UnixSignals;
use JobQueue\Symfony\Pool\WorkerMode;
use JobQueue\Symfony\Steps\ChildDispatcher;
use JobQueue\Symfony\Steps\ChildMiddleware;
use JobQueue\Symfony\Steps\CurrentMessage;
use JobQueue\Symfony\Steps\DeferredDispatchGuard;
use JobQueue\Symfony\Steps\InboxGuard;
use JobQueue\Symfony\Steps\SignalSender;
use JobQueue\Symfony\Steps\StepGuard;
use JobQueue\Symfony\Steps\StepMiddleware;
use JobQueue\Symfony\Steps\StepRetries;
use JobQueue\Symfony\Steps\SuspensionBoundary;
use JobQueue\Symfony\Testing\MessageRunner;
use JobQueue\Symfony\Transport\Holds;
use JobQueue\Symfony\Transport\Limits;
use JobQueue\Symfony\Transport\TransportFactory;
use JobQueue\Symfony\Transport\Transports;
use Psr\Log\LogLevel;
use Symfony\Component\Config\Definition\Configurator\DefinitionConfigurator;
use Symfony\Component\Console\ConsoleEvents;
use Symfony\Component\DependencyInjection\Compiler\PassConfig;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Bundle\AbstractBundle;
use Symfony\Component\HttpKernel\Log\Logger;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Event\WorkerStartedEvent;

use function Symfony\Component\DependencyInjection\Loader\Configurator\abstract_arg;
use function Symfony\Component\DependencyInjection\Loader\Configurator\inline_service;
use function Symfony\Component\DependencyInjection\Loader\Configurator\service;
use function Symfony\Component\DependencyInjection\Loader\Configurator\tagged_locator;

/**
 * Registers the `jobqueue:` Messenger transport, the jobqueue and jobqueue:work commands, and the dashboard's
 * controller.
 *
 * CompilerPass adds the middleware to the buses, and appends the constructor arguments that depend on other bundles.
 */
final class JobQueueSymfonyBundle extends AbstractBundle
{
    protected string $extensionAlias = 'jobqueue';

    public function configure(DefinitionConfigurator $definition, mixed ...$arguments): void
    {
        Configuration::define($definition->rootNode());
    }

    public function build(ContainerBuilder $container, mixed ...$arguments): void
    {
        // The priority makes this pass run before those of Messenger and Doctrine.
        $container->addCompilerPass(new CompilerPass(), priority: 100);
        $container->addCompilerPass(new SerializerPass(), PassConfig::TYPE_BEFORE_REMOVING);
    }

    /** @param array<array-key, mixed> $config */
    public function loadExtension(
        array $config,
        ContainerConfigurator $container,
        ContainerBuilder $builder,
        mixed ...$arguments,
    ): void {
        $isDevelopment = in_array($container->env(), ['dev', 'test'], true);
        /**
         * @var array{
         *     pools: array<mixed>,
         *     limits: array<mixed>,
         *     job_log_channels: list<string>,
         *     dashboard: array{logger: string}
         * } $config
         */
        $channels = array_map(
            static fn(string $name) => service("monolog.logger.$name"),
            array_diff($config['job_log_channels'], ['app']),
        );

        $services = $container->services();
        $services
            ->set('jobqueue.store_connections', StoreConnections::class)
            ->args([service('jobqueue.connections')])
            ->set('jobqueue.abort_middleware', AbortMiddleware::class);

        // Steps.
        $services
            ->set(Steps::class)
            ->args([
                service('jobqueue.current_message'),
                service('jobqueue.step_retries'),
                inline_service(ChildDispatcher::class)->args([
                    service('jobqueue.current_message'),
                    service('jobqueue.transports'),
                    service('messenger.routable_message_bus'),
                    service('messenger.senders_locator'),
                    service('jobqueue.inbox_guard'),
                ]),
                inline_service(SignalSender::class)->args([
                    service('jobqueue.transports'),
                    service('jobqueue.store_connections'),
                    $isDevelopment,
                ]),
                service('jobqueue.transports'),
                $isDevelopment,
            ])
            ->set('jobqueue.current_message', CurrentMessage::class)
            ->args([$isDevelopment])
            ->set('jobqueue.step_retries', StepRetries::class)
            ->args([
                service('messenger.retry_strategy_locator'),
                service('jobqueue.connections'),
                service('logger'),
                service('jobqueue.sentry')->nullOnInvalid(),
            ])
            ->tag('monolog.logger', ['channel' => 'messenger'])
            ->set('jobqueue.suspension_boundary', SuspensionBoundary::class)
            ->args([service('jobqueue.current_message')])
            ->set('jobqueue.inbox_guard', InboxGuard::class)
            ->set('jobqueue.step_middleware', StepMiddleware::class)
            ->args([
                service('jobqueue.current_message'),
                inline_service(StepGuard::class)->args([
                    service('jobqueue.current_message'),
                    service('jobqueue.connections'),
                    service('jobqueue.inbox_guard'),
                ]),
                service('jobqueue.connections'),
                service('jobqueue.dead_job_retries'),
                service('logger'),
            ])
            ->tag('monolog.logger', ['channel' => 'messenger'])
            ->set('jobqueue.dead_job_retries', DeadJobRetries::class)
            ->args([service('jobqueue.transports'), service('logger')])
            ->tag('kernel.event_listener', ['event' => ConsoleEvents::TERMINATE])
            ->tag('monolog.logger', ['channel' => 'messenger'])
            ->set('jobqueue.child_middleware', ChildMiddleware::class)
            ->set('jobqueue.deferred_dispatch_guard', DeferredDispatchGuard::class)
            ->args([service('jobqueue.current_message')]);

        $services
            ->set(MessageRunner::class)
            ->public()
            ->args([
                service('jobqueue.transports'),
                service('messenger.routable_message_bus'),
                service('event_dispatcher'),
                service('jobqueue.fallback')->nullOnInvalid(),
            ]);

        // CompilerPass derives a service from this one for each transport.
        $services
            ->set('jobqueue.queue', TransportQueue::class)
            ->abstract()
            ->args([abstract_arg('name'), service('jobqueue.transports'), service('logger'), $isDevelopment]);

        $services
            ->set('jobqueue.limits', Limits::class)
            ->args([service('jobqueue.transports'), $config['limits']])
            ->tag('kernel.event_listener', ['event' => ConsoleEvents::COMMAND])
            ->tag('kernel.event_listener', ['event' => WorkerStartedEvent::class, 'method' => 'onWorkerStarted']);

        // The dashboard. It has its own logger, because by default the application's drops notices in production.
        $services
            ->set('jobqueue.audit_log', Logger::class)
            ->args([LogLevel::NOTICE])
            ->set('jobqueue.dashboard_controller', DashboardController::class)
            ->public()
            ->args([
                service('jobqueue.transports'),
                $config['dashboard'],
                $container->env(),
                service($config['dashboard']['logger']),
                service('security.authorization_checker')->nullOnInvalid(),
                service('security.token_storage')->nullOnInvalid(),
                service('security.csrf.token_manager')->nullOnInvalid(),
            ]);

        // The transports, and the middleware and listeners that run around each message.
        $services
            ->set('jobqueue.transport_factory', TransportFactory::class)
            ->args([
                service('logger'),
                service('jobqueue.transports'),
                service('jobqueue.store_connections'),
                service('jobqueue.fallback')->nullOnInvalid(),
                service('jobqueue.holds'),
                service('parameter_bag'),
            ])
            ->tag('messenger.transport_factory')
            ->tag('monolog.logger', ['channel' => 'messenger'])
            ->set('jobqueue.holds', Holds::class)
            ->args([service('jobqueue.store_connections'), service('logger')])
            // Workers reset the services after each message, and long-running web servers after each request.
            ->tag('kernel.reset', ['method' => 'release'])
            ->tag('monolog.logger', ['channel' => 'messenger'])
            ->set('jobqueue.job_log', JobLog::class)
            ->args([service('logger'), $channels, in_array('app', $config['job_log_channels'], true)])
            ->tag('kernel.event_listener')
            ->set('jobqueue.tracing_middleware', TracingMiddleware::class)
            ->set('jobqueue.transaction_guard', TransactionGuard::class)
            ->args([service('jobqueue.connections'), service('jobqueue.transports'), service('logger')])
            ->tag('kernel.event_subscriber')
            ->tag('monolog.logger', ['channel' => 'messenger'])
            ->set('jobqueue.connections', Connections::class)
            ->args([service('doctrine')->nullOnInvalid()])
            ->set('jobqueue.outcome_listener', OutcomeListener::class)
            ->args([service('jobqueue.transports'), service('jobqueue.dead_job_retries'), service('logger')])
            ->tag('kernel.event_subscriber')
            ->tag('monolog.logger', ['channel' => 'messenger'])
            ->set('jobqueue.transports', Transports::class)
            ->args([service('messenger.receiver_locator')])
            ->tag('kernel.event_listener', ['event' => ConsoleEvents::COMMAND, 'method' => 'checkCommand']);

        // The console commands.
        $services
            ->set('jobqueue.console_command', ConsoleCommand::class)
            ->args([service('jobqueue.transports')])
            ->tag('console.command')
            ->tag('kernel.event_listener', ['event' => ConsoleEvents::COMMAND, 'method' => 'replaceHelp'])
            ->set('jobqueue.worker_mode', WorkerMode::class)
            ->set('jobqueue.application_files', ApplicationFiles::class)
            ->args([service('kernel')])
            ->set('jobqueue.unix_signals', UnixSignals::class)
            ->args([service('console.command.messenger_consume_messages')])
            ->set('jobqueue.pool_planner', PoolPlanner::class)
            ->args([
                service('jobqueue.transports'),
                $config['pools'],
                service('messenger.cooldown_strategy_locator')->nullOnInvalid(),
            ])
            ->set('jobqueue.pool_runner', PoolRunner::class)
            ->args([
                service('messenger.routable_message_bus'),
                tagged_locator('messenger.bus'),
                service('jobqueue.transports'),
                service('event_dispatcher'),
                service('logger'),
                service('messenger.listener.reset_services'),
                service('cache.messenger.restart_workers_signal'),
                service('jobqueue.worker_mode'),
                service('messenger.rate_limiter_locator')->nullOnInvalid(),
                service('jobqueue.application_files'),
                service('jobqueue.limits'),
                service('jobqueue.unix_signals'),
                service('jobqueue.connections'),
                service('messenger.transport.doctrine.pg_notify_on_idle_listener')->nullOnInvalid(),
            ])
            ->tag('monolog.logger', ['channel' => 'messenger'])
            ->set('jobqueue.work_command', WorkCommand::class)
            ->args([
                service('jobqueue.pool_planner'),
                service('jobqueue.pool_runner'),
                service('jobqueue.transports'),
                service('jobqueue.connections'),
                service('jobqueue.fallback_consumer')->nullOnInvalid(),
                service('jobqueue.application_files'),
                service('jobqueue.unix_signals'),
            ])
            ->tag('console.command');

        // In development, files replace the transports if the PHP extension is not loaded.
        if ($isDevelopment) {
            $container
                ->services()
                ->set('jobqueue.fallback', Fallback::class)
                ->args([
                    '%kernel.project_dir%/var/jobqueue/%kernel.environment%',
                    service('jobqueue.store_connections'),
                    service('logger'),
                ])
                ->tag('kernel.event_listener', ['event' => WorkerStartedEvent::class, 'method' => 'moveMessages'])
                ->tag('kernel.event_listener', ['event' => WorkerRunningEvent::class, 'method' => 'moveMessages'])
                ->set('jobqueue.fallback_consumer', Consumer::class)
                ->args([service('event_dispatcher')]);
        }
        if (interface_exists(Middleware::class)) {
            $container
                ->services()
                ->set('jobqueue.disconnect_check', DisconnectCheck::class)
                ->args([service('jobqueue.worker_mode')])
                ->tag('doctrine.middleware')
                ->set('jobqueue.schema_commands', SchemaCommands::class)
                ->tag('kernel.event_listener', ['event' => ConsoleEvents::COMMAND, 'method' => 'onCommand'])
                ->tag('doctrine.event_listener', ['event' => 'postGenerateSchema']);
        }
    }
}
