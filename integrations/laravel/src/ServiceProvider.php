<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Bus\DatabaseBatchRepository;
use Illuminate\Console\Events\CommandFinished;
use Illuminate\Console\Events\CommandStarting;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Database\Console\WipeCommand as StockWipeCommand;
use Illuminate\Database\Events\MigrationsEnded;
use Illuminate\Database\Events\MigrationsStarted;
use Illuminate\Database\Events\NoPendingMigrations;
use Illuminate\Database\Events\SchemaDumped;
use Illuminate\Foundation\Application;
use Illuminate\Foundation\Http\Events\RequestHandled;
use Illuminate\Queue\Console\RetryCommand as StockRetryCommand;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\Events\JobTimedOut;
use Illuminate\Queue\Failed\DatabaseUuidFailedJobProvider;
use Illuminate\Queue\QueueManager as StockManager;
use Illuminate\Routing\Router;
use Illuminate\Support\Facades\Queue as QueueFacade;
use Illuminate\Support\ServiceProvider as Base;
use Illuminate\Support\Testing\Fakes\QueueFake as StockFake;
use JobQueue\JobUndone;
use JobQueue\Laravel\Configuration\Connector;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Configuration\Store;
use JobQueue\Laravel\Console\ConsoleCommand;
use JobQueue\Laravel\Console\Horizon;
use JobQueue\Laravel\Console\InstallCommand;
use JobQueue\Laravel\Console\RetryCommand;
use JobQueue\Laravel\Console\StartCommand;
use JobQueue\Laravel\Console\WipeCommand;
use JobQueue\Laravel\Console\WorkCommand;
use JobQueue\Laravel\Database\DispatchBuffer;
use JobQueue\Laravel\Database\SchemaCommands;
use JobQueue\Laravel\Database\SharedDatabase;
use JobQueue\Laravel\Database\TransactionGuard;
use JobQueue\Laravel\Failure\Batches;
use JobQueue\Laravel\Failure\FailedJobTable;
use JobQueue\Laravel\Fallback\Fallback;
use JobQueue\Laravel\Monitoring\DashboardController;
use JobQueue\Laravel\Monitoring\JobLog;
use JobQueue\Laravel\Monitoring\SentryListener;
use JobQueue\Laravel\Pool\ControlForwarder;
use JobQueue\Secret;
use JobQueue\StepFailed;
use Laravel\Horizon\HorizonServiceProvider;

/** Registers the `jobqueue` queue driver, the commands and the dashboard's route. */
final class ServiceProvider extends Base
{
    /** The commands that run workers. `jobqueue` stands for `jobqueue work`, as Telescope compares only one word. */
    private const WORKER_COMMANDS = ['jobqueue', 'jobqueue:start', 'jobqueue:work'];

    /** Kept here because Octane would create one for each request, and keep the listeners of them all. */
    private ?DispatchBuffer $buffer = null;

    public function register(mixed ...$arguments): void
    {
        // Every request builds some services. Autowiring those would cost more than all the rest (rule G17).
        $app = $this->app;
        $transactions = $app->instance(TransactionGuard::class, new TransactionGuard($app));
        $workers = $app->instance(WorkerListeners::class, new WorkerListeners($app, $transactions));
        $app->singleton(Store::class, static fn() => new Store($app));
        $app->singleton(Fallback::class);
        $app->singleton(Horizon::class);
        $app->singleton(JobLog::class);
        $app->singleton(
            SharedDatabase::class,
            static fn() => new SharedDatabase($app, $app->make(Store::class), $workers),
        );
        $app->singleton(
            DispatchBuffer::class,
            fn() => ($this->buffer ??= new DispatchBuffer($app, $app->make(SharedDatabase::class))),
        );
        $app->booting(function (): void {
            $this->app->make(SharedDatabase::class)->listen();
            $this->listenToMigrations();
            (new Settings($this->app))->registerConnection();
            // The keys are passed directly. Exporting JOBQUEUE_KEYS for the extension would override .env, so the next
            // config:cache would miss new keys.
            /** @var string|null $keys */
            $keys = $this->app->make('config')->get('jobqueue.secret_keys');
            if ($keys) {
                Secret::useKeys($keys);
            }
        });

        $this->registerDriver();
        $this->extendStockServices();
        $this->listenToWorkers($workers);
        if ($this->app->runningInConsole()) {
            $this->identifyAsQueueWork();
        }
    }

    private function registerDriver(): void
    {
        $this->app->extend(
            'queue',
            fn(object $queue) => $queue::class === StockManager::class ? new QueueManager($queue) : $queue,
        );
        $this->callAfterResolving('queue', static function (StockManager $manager, Application $app): void {
            $manager->addConnector('jobqueue', static fn(): Connector => $app->make(Connector::class));
            // Queue::fake() rebinds the manager. Our subclass of its fake adds Queue::signal() and the like.
            $app->rebinding('queue', static function ($app, object $queue): void {
                if ($queue::class === StockFake::class) {
                    QueueFacade::swap(new QueueFake($queue));
                }
            });
        });
        $this->app->singleton(
            WorkCommand::class,
            static fn(Application $app) => new WorkCommand($app->make('queue.worker'), $app->make('cache.store')),
        );
    }

    /** Replaces Laravel's own services and commands by our subclasses, unless the application has replaced them. */
    private function extendStockServices(): void
    {
        $this->app->extend(
            'queue.failer',
            static fn(object $stock, Application $app) => $stock::class === DatabaseUuidFailedJobProvider::class
                ? new FailedJobTable($app, $stock)
                : $stock,
        );
        $this->app->extend(
            StockRetryCommand::class,
            static fn(object $stock) => $stock::class === StockRetryCommand::class ? new RetryCommand() : $stock,
        );
        $this->app->extend(
            DatabaseBatchRepository::class,
            static fn(object $stock, Application $app) => $stock::class === DatabaseBatchRepository::class
                ? new Batches($app, $stock)
                : $stock,
        );
        $this->app->extend(
            StockWipeCommand::class,
            static fn(object $stock) => $stock::class === StockWipeCommand::class ? new WipeCommand() : $stock,
        );
    }

    /** A web request may run migrations too. */
    private function listenToMigrations(): void
    {
        $events = $this->app->make('events');
        $events->listen([MigrationsStarted::class, MigrationsEnded::class], [SchemaCommands::class, 'emptyAfterReset']);
        $events->listen([MigrationsStarted::class, NoPendingMigrations::class], [SchemaCommands::class, 'migrate']);
        $events->listen(SchemaDumped::class, [SchemaCommands::class, 'makeDumpPortable']);
    }

    private function listenToWorkers(WorkerListeners $listeners): void
    {
        $listeners->register();

        // A job with steps throws these as the result of an earlier exception, which has been reported.
        $this->callAfterResolving(ExceptionHandler::class, static function (object $handler): void {
            if (method_exists($handler, 'ignore')) {
                $handler->ignore(StepFailed::class);
                $handler->ignore(JobUndone::class);
            }
        });
    }

    public function boot(): void
    {
        $events = $this->app->make('events');
        (new ControlForwarder($this->app))->listen();

        // A job that fails on "redis-old" is recorded under "redis", which exists with and without this package.
        $events->listen(JobFailed::class, function (JobFailed $event): void {
            foreach ($this->app->make(Settings::class)->replaced() as $name) {
                if ($event->connectionName === $name . Settings::OLD) {
                    $event->connectionName = $name;
                }
            }
        });
        if (function_exists('Sentry\configureScope')) {
            $this->app->booted(
                fn() => $this->app
                    ->make('events')
                    ->listen(JobTimedOut::class, [SentryListener::class, 'reportTimeout']),
            );
        }
        // @phpstan-ignore class.notFound (Horizon is optional)
        if ($this->app->providerIsLoaded(HorizonServiceProvider::class)) {
            $this->app->booted(
                fn() => $this->callAfterResolving(Kernel::class, $this->app->make(Horizon::class)->register(...)),
            );
        }
        $this->addDashboardRoute();
        $events->listen(RequestHandled::class, static function (RequestHandled $event): void {
            if ($event->request->route()?->getName() === 'jobqueue') {
                DashboardController::restorePolicy($event);
            }
        });

        if ($this->app->runningInConsole()) {
            $this->commands([InstallCommand::class, StartCommand::class, WorkCommand::class, ConsoleCommand::class]);
            $events->listen(CommandStarting::class, ConsoleCommand::replaceHelp(...));
        }
    }

    private function addDashboardRoute(): void
    {
        /** @var array<string, mixed>|null $dashboard */
        $dashboard = $this->app->make('config')->get('jobqueue.dashboard');
        if (is_string($dashboard['path'] ?? null) && !$this->app->routesAreCached()) {
            $this->app->make('router')->group(
                [
                    'prefix' => $dashboard['path'],
                    'domain' => $dashboard['domain'] ?? null,
                    'middleware' => ['web', ...(array) ($dashboard['middleware'] ?? [])],
                ],
                static fn(Router $router) => $router
                    ->match(['GET', 'POST'], '{path?}', DashboardController::class)
                    ->where('path', '.*')
                    ->name('jobqueue'),
            );
        }
    }

    /**
     * Makes monitoring packages treat our workers as queue:work. Telescope recognises a worker by a list in its
     * configuration, and Nightwatch by the name in these events.
     */
    private function identifyAsQueueWork(): void
    {
        $this->app->booting(function (): void {
            foreach (self::WORKER_COMMANDS as $name) {
                $this->app->make('config')->push('telescope.ignore_commands', $name);
            }
        });
        $this->app
            ->make('events')
            ->listen([CommandStarting::class, CommandFinished::class], static function (
                CommandStarting|CommandFinished $event,
            ): void {
                if (
                    in_array(ConsoleCommand::fullName($event->command, $event->input), self::WORKER_COMMANDS, true) ||
                    ($event->command === 'horizon' && app(Horizon::class)->isReplaced)
                ) {
                    $event->command = 'queue:work';
                }
            });
    }
}
