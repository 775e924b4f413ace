<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Steps;

use Illuminate\Events\CallQueuedListener;
use Illuminate\Pipeline\Pipeline;
use Illuminate\Queue\ManuallyFailedException;
use Illuminate\Queue\Middleware\Skip;
use Illuminate\Queue\Middleware\SkipIfBatchCancelled;
use Illuminate\Support\Facades\Cache;
use JobQueue\Laravel\Job;

/**
 * Runs the middleware of a job that continues after it has completed some of its steps.
 *
 * A middleware skips a job when it returns without calling, releasing or failing it. Laravel would take the
 * half-finished job for successful. This class handles a skip as follows:
 *
 * 1. The skip may only mean that a lock is taken, so the job is postponed, without using an attempt.
 * 2. After an hour, or at once for Skip and SkipIfBatchCancelled, the skip counts as permanent and the job fails.
 * 3. If the job then runs again to undo its steps, it bypasses that middleware.
 *
 * @internal
 */
final class ResumedJobPipeline
{
    private const PERMANENT_AFTER_SECONDS = 3600;
    private const MAX_DELAY_SECONDS = 60;
    private const CACHE_TTL_SECONDS = 30 * 86400;

    /**
     * The cache key of the time at which the job was first postponed. A run that passes all middleware deletes it, and
     * a job that is retried after it has failed permanently gets a new key.
     */
    private readonly string $postponedSinceKey;

    /** Whether this run has bypassed a middleware. The cached time then stays, so that the next undo need not wait. */
    private bool $hasBypassed = false;

    /** @param array<mixed> $middleware */
    private function __construct(
        private readonly Job $job,
        private readonly object $command,
        private readonly array $middleware,
    ) {
        $this->postponedSinceKey = "jobqueue:postponed-since:{$job->getJobId()}:{$job->deliveriesBeforeRetry()}";
    }

    /** Returns null if the job has no middleware or no stored steps. */
    public static function of(Job $job, object $command): ?self
    {
        $isFirstDelivery = $job->native()->fence === 1;
        if ($isFirstDelivery || !Job::hasSteps($command instanceof CallQueuedListener ? $command->class : $command)) {
            return null;
        }
        $middleware = self::middlewareOf($command);

        return $middleware && $job->hasStoredSteps() ? new self($job, $command, $middleware) : null;
    }

    /** @return array<mixed> */
    private static function middlewareOf(object $command): array
    {
        $declared = method_exists($command, 'middleware') ? $command->middleware() : [];

        // @phpstan-ignore argument.type, argument.type (Laravel merges them in the same way)
        return array_merge($declared, $command->middleware ?? []);
    }

    public function run(\Closure $handle): mixed
    {
        $pipes = array_map(
            fn($middleware) => fn(object $command, \Closure $next) => $this->callMiddleware(
                $middleware,
                $command,
                $next,
            ),
            $this->middleware,
        );
        $this->job->middlewareInProgress = $this;
        try {
            return self::send($this->command, $pipes, function ($command) use ($handle) {
                $this->job->middlewareInProgress = null;
                if (!$this->hasBypassed) {
                    Cache::forget($this->postponedSinceKey);
                }

                return $handle($command);
            });
        } finally {
            $this->job->middlewareInProgress = null;
        }
    }

    public function mayPostpone(): bool
    {
        return $this->waitedSeconds() < self::PERMANENT_AFTER_SECONDS;
    }

    private function callMiddleware(mixed $middleware, object $command, \Closure $next): mixed
    {
        $hasCalledNext = false;
        $result = self::send($command, [$middleware], function ($command) use ($next, &$hasCalledNext) {
            $hasCalledNext = true;

            return $next($command);
        });
        if ($hasCalledNext || $this->job->isReleased() || $this->job->hasFailed()) {
            return $result;
        }

        $name = is_string($middleware) ? $middleware : get_debug_type($middleware);
        $skipsPermanently = in_array($name, [Skip::class, SkipIfBatchCancelled::class], true);
        if (!$skipsPermanently && $this->mayPostpone()) {
            $this->job->postpone(min($this->waitedSeconds() / 4, self::MAX_DELAY_SECONDS));
        } elseif ($this->job->native()->isUndoing()) {
            $this->hasBypassed = true;

            return $next($command);
        } else {
            $this->job->fail(
                new ManuallyFailedException("The middleware $name skipped the job after its steps had begun."),
            );
        }

        return null;
    }

    /** Returns the time since the job was first postponed. The first call starts that clock. */
    private function waitedSeconds(): int
    {
        $now = now()->getTimestamp();

        return $now - (int) Cache::remember($this->postponedSinceKey, self::CACHE_TTL_SECONDS, static fn() => $now);
    }

    /** @param array<mixed> $middleware */
    private static function send(object $command, array $middleware, \Closure $destination): mixed
    {
        return (new Pipeline(app()))->send($command)->through($middleware)->then($destination);
    }
}
