<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Console;

use Illuminate\Contracts\Cache\Repository as Cache;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Queue\Console\WorkCommand as Base;
use Illuminate\Queue\Worker;
use Illuminate\Support\Str;
use JobQueue\Event;
use JobQueue\Internal\WorkerInternals;
use JobQueue\Laravel\Configuration\PoolOption;
use JobQueue\Laravel\Configuration\Settings;
use JobQueue\Laravel\Failure\DeadJob;
use JobQueue\Laravel\Fallback\Fallback;
use JobQueue\Laravel\Fallback\Listeners;
use JobQueue\Laravel\Job;
use JobQueue\Laravel\Pool\PoolWorker;
use JobQueue\Laravel\Queue;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Output\BufferedOutput;
use Symfony\Component\Console\Output\OutputInterface;

/**
 * `queue:work` on a pool of forked processes (see PoolWorker). Options, output and failed-job logging are inherited.
 *
 * @internal
 * @phpstan-import-type PoolConfig from Settings
 */
#[AsCommand(name: 'jobqueue:work')]
final class WorkCommand extends Base
{
    protected $description = 'Process the jobs of a jobqueue connection in a pool of processes';

    private ?StatusLineOutput $statusLines = null;

    public function __construct(Worker $worker, Cache $cache)
    {
        $this->signature = Str::replaceFirst('queue:work', 'jobqueue:work', $this->signature);
        foreach (PoolOption::all() as $option) {
            $this->signature .= " {$option->signature()}";
        }
        $this->signature .= ' {--connection= : The same as the argument}';
        parent::__construct($worker, $cache);
    }

    /**
     * Symfony's console 8.2 runs this command for `jobqueue work` itself, without ConsoleCommand. That command's
     * --connection can come before or after the word "work".
     */
    protected function initialize(InputInterface $input, OutputInterface $output, mixed ...$arguments): void
    {
        parent::initialize($input, $output, ...$arguments);
        $console = $this->getApplication();
        $chain = $console && method_exists($console, 'getCommandChain') ? $console->getCommandChain() : null;
        /** @var InputInterface|null $outer */
        $outer = $chain?->getInput('jobqueue'); // @phpstan-ignore method.nonObject (PHPStan sees Symfony 7.4)
        $option = $input->getOption('connection') ?? $outer?->getOption('connection');
        $input->setArgument('connection', $input->getArgument('connection') ?? $option);
    }

    /**
     * Runs a worker and returns its exit status. If a deployment has deleted the application's directory meanwhile, the
     * process exits here, because Laravel would load more files while it terminates.
     *
     * @param \Closure(): int $run in a subprocess, which is restarted when a file changes
     * @internal
     */
    public static function supervise(\Closure $run, bool $reload): int
    {
        $watchedPaths = [
            app_path(),
            config_path(),
            base_path('routes'),
            base_path('composer.lock'),
            app()->environmentFilePath(),
        ];
        /** @var list<string> $ignoredPaths */
        $ignoredPaths = array_values(array_filter([realpath(storage_path()), config('view.compiled')]));
        $status = $reload ? WorkerInternals::watch($watchedPaths, $ignoredPaths, $run) : $run();

        return file_exists(base_path()) ? $status : exit($status);
    }

    protected function runWorker($connection, $queue, mixed ...$arguments)
    {
        $this->statusLines = null; // Artisan::call() runs this object again, with another output.
        if (Fallback::isActive($this->laravel)) {
            return $this->runWithoutExtension($connection, $queue, $arguments);
        }

        try {
            $this->convertDurations();
            $this->convertSizes();
            $this->laravel->make(Settings::class)->check();
            $driver = $this->laravel->make('queue')->connection($connection);
            if (!($driver instanceof Queue)) {
                return $this->reportInvalidSetup(
                    "The [$connection] connection does not use the jobqueue driver. Use queue:work for it.",
                );
            }
            $driver->declareLimits();
        } catch (\InvalidArgumentException | \ValueError $e) {
            return $this->reportInvalidSetup($e->getMessage());
        }

        if ($this->option('once') || (string) $this->option('processes') === '0') {
            return $this->runInThisProcess($connection, $queue, $arguments);
        }

        return $this->runInPool($driver, $queue);
    }

    /** @param array<mixed> $arguments */
    private function runWithoutExtension(string $connection, string $queue, array $arguments): ?int
    {
        $this->convertDurations();
        $this->convertSizes();
        /** @var PoolConfig $pool */
        $pool = ['connection' => $connection, 'queues' => [$queue]] + $this->options();

        return $this->option('reload')
            ? Listeners::run($this, [$this->option('name') => $pool])
            : parent::runWorker($connection, $queue, ...$arguments);
    }

    /**
     * Runs Laravel's own loop. It would silently ignore the options that need a pool, so they are rejected.
     *
     * @param array<mixed> $arguments
     */
    private function runInThisProcess(string $connection, string $queue, array $arguments): ?int
    {
        $refused = collect(PoolOption::all())->filter(fn($option) => $option->needsPool);
        if ($refused->contains(fn($option) => (bool) $this->option($option->name))) {
            $names = $refused->map(fn($option) => "--$option->name")->implode(', ');

            return $this->reportInvalidSetup(
                Str::replaceLast(', ', ' and ', $names) . ' cannot be combined with --once or --processes=0.',
            );
        }

        return parent::runWorker($connection, $queue, ...$arguments);
    }

    private function runInPool(Queue $driver, string $queue): int
    {
        try {
            $worker = new PoolWorker(
                $this->laravel->make('app'),
                $this->worker,
                $driver,
                $queue,
                $this->gatherWorkerOptions(),
            );

            $worker->setName((string) $this->option('name'))->setCache($this->cache);

            return self::supervise(
                fn() => $worker->runPool($this->poolOptions($driver), $this->writeScaling(...)),
                $this->option('reload'),
            );
        } catch (\ValueError $e) {
            return $this->reportInvalidSetup($e->getMessage());
        }
    }

    /** Prints the error and returns status 2, which stands for a configuration error. */
    private function reportInvalidSetup(string $message): int
    {
        $this->components->error($message);

        return self::INVALID;
    }

    /** @return array<string, mixed> the options of JobQueue\Worker that queue:work does not have */
    private function poolOptions(Queue $driver): array
    {
        $values = [];
        foreach (PoolOption::all() as $option) {
            if ($option->isNative) {
                $values[Str::camel($option->name)] = $this->option($option->name);
            }
        }
        $values['preload'] = $this->preloadOption();
        $values['lease'] ??= min($driver->retryAfter, 30);

        return $values;
    }

    private function preloadOption(): bool|string
    {
        $preload = $this->option('preload') ?? true; // It is null for --preload without a value.
        if ($preload === 'auto') {
            return $preload;
        }

        return filter_var($preload, FILTER_VALIDATE_BOOL, FILTER_NULL_ON_FAILURE) ??
            throw new \ValueError("--preload must be auto, true or false, [$preload] given.");
    }

    /** Converts durations such as "1h" to seconds in the inherited options. Laravel would read that as one second. */
    private function convertDurations(): void
    {
        foreach (['backoff', 'delay', 'max-time', 'rest', 'sleep', 'stop-when-empty-for', 'timeout'] as $name) {
            $value = $this->options()[$name] ?? null;
            if (is_string($value) && preg_match('/[a-z]/i', $value)) {
                $seconds = array_map(
                    fn($part) => WorkerInternals::parseDuration("--$name", trim($part)),
                    explode(',', $value),
                );
                $this->input->setOption($name, implode(',', $seconds));
            }
        }
    }

    /** Converts sizes such as "1G" to megabytes in the options that Laravel reads. It would take that as one. */
    private function convertSizes(): void
    {
        foreach (['memory', 'recycle-memory'] as $name) {
            $value = $this->option($name);
            if (is_string($value) && preg_match('/[a-z]/i', $value)) {
                $megabytes =
                    Settings::megabytes($value) ??
                    throw new \ValueError("--$name must be megabytes or a size such as 512M or 2G, [$value] given.");
                $this->input->setOption($name, (string) $megabytes);
            }
        }
    }

    /**
     * Raises --memory by what the booted application uses, so that it limits only the growth after that. A percentage
     * of memory_limit, which Laravel 13 accepts, is left for Laravel to read.
     */
    protected function gatherWorkerOptions(mixed ...$arguments)
    {
        $options = parent::gatherWorkerOptions(...$arguments);
        // @phpstan-ignore assign.propertyType (Laravel also assigns the option as a string)
        $options->memory = $this->option('recycle-memory') ?? $options->memory;
        if (!is_numeric($options->memory)) {
            return $options;
        }
        $totalMegabytes = (int) $options->memory + (memory_get_usage(true) >> 20);
        $phpLimitMegabytes = ini_parse_quantity(ini_get('memory_limit')) >> 20;
        // The limit is not raised to memory_limit or beyond, where PHP would abort a job before the worker could stop.
        if ((int) $options->memory > 0 && ($phpLimitMegabytes < 0 || $totalMegabytes < $phpLimitMegabytes)) {
            $options->memory = $totalMegabytes;
        }

        return $options;
    }

    /**
     * Checks for maintenance mode only with --once, the one case in which Laravel uses this answer. The check may
     * connect to the cache, and an application with an open connection cannot be forked (see --preload).
     */
    protected function downForMaintenance(mixed ...$arguments)
    {
        return $this->option('once') && parent::downForMaintenance(...$arguments);
    }

    /** Skips a cancelled job that only releases its lock, which would be printed as DONE. */
    protected function writeOutput(JobContract $job, $status, mixed ...$arguments)
    {
        if (!($job instanceof DeadJob && $job->isCancelled())) {
            parent::writeOutput($job, $status, ...$arguments);
        }
    }

    protected function writeOutputForCli(JobContract $job, $status, mixed ...$arguments)
    {
        $this->statusLines ??= new StatusLineOutput($this->input, $this->output);
        $destination = $this->statusLines;

        // Laravel announces a retry as RUNNING, and may then fail it for too many attempts without running it. The line
        // is therefore discarded now. If the job does run, onFire repeats this call, which then prints the line.
        // Laravel's method is called either way, because it also starts the timer for the line DONE or FAIL.
        $isStartOfRetry = $status === 'starting' && $job instanceof Job && $job->attempts() > 1;
        if ($isStartOfRetry && $job->onFire === null) {
            $job->onFire = fn(Job $job) => $this->writeOutputForCli($job, $status, ...$arguments);
            $destination = new StatusLineOutput($this->input, new BufferedOutput());
        }

        $originalOutput = $this->output;
        $this->output = $destination;
        try {
            parent::writeOutputForCli($job, $status, ...$arguments);
        } finally {
            $this->output = $originalOutput;
        }
    }

    private function writeScaling(Event $event): void
    {
        /** @var array{message: string, ...} $data */
        $data = $event->data;
        $this->output->writeln(
            $this->hasOption('json') && $this->option('json')
                ? (string) json_encode([
                    'level' => 'info',
                    'status' => 'scaled',
                    ...$data,
                    'timestamp' => $this->now()->format('Y-m-d\TH:i:s.uP'),
                ])
                : "  <fg=gray>{$this->now()->format('Y-m-d H:i:s')}</> {$data['message']}",
        );
    }
}
