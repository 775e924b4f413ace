<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Pool;

use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Arr;
use Illuminate\Support\Str;
use JobQueue\Event;
use JobQueue\Job as NativeJob;
use JobQueue\Laravel\Events\LongWaitDetected;
use JobQueue\Laravel\Queue;
use JobQueue\Worker as NativeWorker;

/**
 * Creates the extension's process pool for jobqueue:work. It translates the options of queue:work, and passes crashes
 * and long waits on to the application. PoolWorker adds the callbacks that run the jobs.
 *
 * @internal
 */
final class PoolFactory
{
    /** Seconds before the first, second, ... redelivery of a job whose process died, capped by retry_after. */
    private const CRASH_BACKOFF = [0, 1, 5, 15, 60];

    public function __construct(
        private readonly Application $app,
        private readonly Dispatcher $events,
        private readonly Queue $driver,
    ) {}

    /** @param array<string, mixed> $poolOptions options of JobQueue\Worker, which take precedence */
    public function create(array $poolOptions, WorkerOptions $options): NativeWorker
    {
        // @phpstan-ignore argument.type (the extension validates the options)
        return (new NativeWorker($this->driver->native(), ...$this->nativeOptions($poolOptions, $options)))
            ->on('job.crashed', $this->reportCrash(...))
            ->on('queue.long_wait', $this->raiseLongWait(...));
    }

    /**
     * @param array<string, mixed> $poolOptions
     * @return array<string, mixed>
     */
    private function nativeOptions(array $poolOptions, WorkerOptions $options): array
    {
        $settings = Arr::mapWithKeys(
            $this->driver->workerOptions(),
            fn($value, $name) => [Str::camel($name) => $value],
        );

        /** @var array<string, mixed> */
        return array_filter(
            $poolOptions +
                $settings + [
                    'name' => $this->driver->poolName($options->name),
                    'timeout' => max($options->timeout, 0),
                    'sleep' => $options->sleep,
                    'rest' => $options->rest,
                    'stopWhenEmpty' => (bool) $options->stopWhenEmpty,
                    // @phpstan-ignore nullCoalesce.property (older versions of Laravel lack it)
                    'stopWhenEmptyFor' => $options->stopWhenEmpty ? 0 : $options->stopWhenEmptyFor ?? 0,
                    'backoff' => array_map(
                        fn(int $seconds) => min($seconds, $this->driver->retryAfter),
                        self::CRASH_BACKOFF,
                    ),
                    // A job with its own tries overrides this.
                    'recordStartsFrom' => Queue::finalAttempt($options->maxTries),
                    'recycleJobs' => max((int) $options->maxJobs, 0),
                    'recycleTime' => max((float) $options->maxTime, 0),
                    'recycleScope' => 'pool',
                    'forwardSignals' => true,
                    // These are turned off, because Laravel limits tries and memory, and prints the output.
                    'tries' => 0,
                    'recycleMemory' => 0,
                    'output' => 'quiet',
                ],
            static fn($value) => $value !== null,
        );
    }

    /** The pool hides a crash from the process supervisor, so the application's log has to show it. */
    private function reportCrash(Event $event): void
    {
        /** @var NativeJob $job */
        $job = $event->job;
        $name = substr($job->name, strlen(Queue::PREFIX));
        $this->app->make('log')->error("The process running job $name ($job->id) crashed.", $event->data);
    }

    private function raiseLongWait(Event $event): void
    {
        /** @var array{wait: float} $data */
        $data = $event->data;
        rescue(
            fn() => $this->events->dispatch(
                new LongWaitDetected($this->driver->getConnectionName(), (string) $event->queue, $data['wait']),
            ),
        );
    }
}
