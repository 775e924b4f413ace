<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Console;

use Illuminate\Console\Command;
use Illuminate\Console\Events\CommandFinished;
use Illuminate\Console\Events\CommandStarting;
use Illuminate\Contracts\Console\Kernel;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Foundation\DevCommands;
use Illuminate\Support\Arr;
use Illuminate\Support\Collection;
use Illuminate\Support\Str;
use JobQueue\Internal\QueueInternals;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Pool\ControlForwarder;
use JobQueue\Laravel\Queue;

/**
 * Keeps deployment scripts and health checks that call Horizon's commands working after a switch to jobqueue, whose
 * worker pools correspond to Horizon's supervisors.
 *
 * What happens depends on how many of Horizon's supervisors have a replaced connection:
 *
 * - All: Horizon is replaced. Its commands act on the pools, or fail and name the command to use instead.
 * - Some: `artisan horizon` fails, because it cannot run those. Other commands warn that they do not cover the pools.
 * - None, but the default connection uses jobqueue: both run side by side, and Horizon's commands only warn.
 *
 * @internal
 */
final class Horizon
{
    /** The commands that would report success without an effect on the pools, and what to use instead. */
    private const ALTERNATIVES = [
        'horizon' => 'jobqueue:start',
        'horizon:status' => 'jobqueue status',
        'horizon:list' => 'jobqueue workers',
        'horizon:supervisors' => 'jobqueue workers',
        'horizon:supervisor-status' => 'jobqueue status --worker=HOST',
        'horizon:pause' => 'jobqueue pause --all',
        'horizon:continue' => 'jobqueue resume --all',
        'horizon:pause-supervisor' => 'jobqueue pause QUEUE',
        'horizon:continue-supervisor' => 'jobqueue resume QUEUE',
    ];

    public bool $isReplaced = false;

    public function __construct(private readonly Application $app) {}

    public function register(Kernel $artisan): void
    {
        $supervisors = $this->supervisors();
        $replaced = $supervisors->filter(fn(array $options) => $this->usesJobQueue($options['connection'] ?? 'redis'));
        if ($replaced->isEmpty() && !$this->usesJobQueue(Settings::defaultConnection($this->app))) {
            return;
        }
        $this->app->make('events')->listen(CommandFinished::class, $this->restartAfterTerminate(...));
        $this->isReplaced = $replaced->count() === $supervisors->count();
        if ($this->isReplaced) {
            $this->replaceCommands($artisan);

            return;
        }
        $this->app->make('events')->listen(CommandStarting::class, self::warn(...));
        if ($replaced->isNotEmpty()) {
            $names = $replaced->keys()->join(', ');
            self::replaceWithError(
                $artisan,
                'horizon',
                "Horizon cannot run the supervisors [$names], whose connections use jobqueue. " .
                    'Remove them from config/horizon.php, or list the other connections in "replaces" too.',
            );
        }
        // Horizon removes queue:listen from `artisan dev`, so nothing there would run jobqueue's jobs.
        if (class_exists(DevCommands::class)) {
            DevCommands::artisan(
                $this->app->make('config')->get('jobqueue.pools')
                    ? 'jobqueue:start --reload'
                    : 'jobqueue:work --reload',
                'jobqueue',
            );
        }
    }

    private function replaceCommands(Kernel $artisan): void
    {
        foreach (
            array_diff_key(self::ALTERNATIVES, array_flip(['horizon', 'horizon:status']))
            as $name => $alternative
        ) {
            self::replaceWithError($artisan, $name, "jobqueue has replaced Horizon. Use \"php artisan $alternative\".");
        }
        // Artisan binds $this in these closures to the command.
        $start = $this->start(...);
        $status = $this->status(...);
        $artisan->command('horizon {--environment=}', fn() => $start($this))->purpose('Run jobqueue:start');
        $artisan->command('horizon:status', fn() => $status($this))->purpose("Get the status of jobqueue's pools");
        $artisan
            ->command('horizon:forget {id?} {--all}', function (bool $all, ?string $id = null): int {
                return $all ? $this->call('queue:flush') : $this->call('queue:forget', array_filter(['id' => $id]));
            })
            ->purpose('Run queue:forget or queue:flush');
    }

    private static function replaceWithError(Kernel $artisan, string $name, string $message): void
    {
        $fail = function () use ($message): int {
            // @phpstan-ignore variable.undefined, method.nonObject (Artisan binds $this to the command)
            $this->error($message);

            return Command::INVALID;
        };
        $artisan->command($name, $fail)->purpose($message)->ignoreValidationErrors();
    }

    private function start(Command $command): int
    {
        /** @var string $environment */
        $environment = $command->option('environment') ?? $this->app->environment();
        if ($environment !== $this->app->environment()) {
            $command->error("jobqueue selects its pools by APP_ENV. Remove --environment=$environment.");

            return Command::INVALID;
        }
        $served = collect($this->app->make(Settings::class)->pools())->flatMap(
            fn($pool) => (array) ($pool['queues'] ??
                (Settings::connection($this->app, $pool['connection'])['queue'] ?? 'default')),
        );
        $queues = $this->supervisors()
            ->flatMap(fn($options) => (array) ($options['queue'] ?? []))
            ->filter()
            ->flatMap(fn($list) => explode(',', $list));
        foreach ($queues->unique()->diff($served) as $queue) {
            $command->warn("No pool in config/jobqueue.php serves Horizon's queue [$queue].");
        }

        return $command->call('jobqueue:start');
    }

    /** Implements horizon:status. It keeps Horizon's exit statuses and first sentence, which health checks rely on. */
    private function status(Command $command): int
    {
        $queueStates = $this->statesOfServedQueues();
        [$state, $exitStatus] = match (true) {
            in_array('running', $queueStates, true) => ['running', 0],
            in_array('paused', $queueStates, true) => ['paused', 1],
            default => ['inactive', 2],
        };
        $command->line("Horizon is $state. This is the status of jobqueue's pools, which have replaced it.");

        return $exitStatus;
    }

    /** @return list<string> "running" or "paused" for each queue of each live pool of this application */
    private function statesOfServedQueues(): array
    {
        $states = [];
        foreach (Queue::all($this->app) as $driver) {
            $applicationPrefix = $driver->poolName('');
            foreach ($driver->native()->workers() as $pool) {
                if (!str_starts_with((string) $pool['name'], $applicationPrefix)) {
                    continue;
                }
                foreach ($pool['queues'] as $queue) {
                    $isPaused = $pool['state'] === 'paused' || QueueInternals::isPaused($driver->native(), $queue);
                    $states[] = $isPaused ? 'paused' : 'running';
                }
            }
        }

        return $states;
    }

    /** Horizon's own command still runs, because it must stop Horizon in the deployment that switches. */
    private function restartAfterTerminate(CommandFinished $event): void
    {
        if ($event->command === 'horizon:terminate') {
            collect(Queue::all($this->app))->each(ControlForwarder::restartPools(...));
            $event->output->writeln("Asked jobqueue's workers to restart.");
        }
    }

    private static function warn(CommandStarting $event): void
    {
        $alternative = self::ALTERNATIVES[$event->command] ?? null;
        if ($alternative) {
            $event->output->writeln(
                "<comment>This command does not cover jobqueue's workers. Use \"php artisan $alternative\" for them, " .
                    "or list Horizon's connections under \"replaces\" in config/jobqueue.php.</comment>",
            );
        }
    }

    /**
     * @return Collection<string, array{connection?: string, queue?: string|list<string>}> this environment's, by name
     */
    private function supervisors(): Collection
    {
        /** @var array{env?: string, environments?: array<array<mixed>>, defaults?: array<mixed>} $config */
        $config = $this->app->make('config')->get('horizon');
        $environment = $config['env'] ?? $this->app->environment();
        $changes = Arr::first(
            $config['environments'] ?? [],
            fn($_, int|string $pattern) => Str::is((string) $pattern, $environment),
            [],
        );

        /** @var Collection<string, array{connection?: string, queue?: string|list<string>}> */
        return collect(array_replace_recursive($config['defaults'] ?? [], $changes));
    }

    private function usesJobQueue(?string $connection): bool
    {
        return $this->app->make('config')->get("queue.connections.$connection.driver") === 'jobqueue';
    }
}
