<?php

// SPDX-License-Identifier: MIT
// Sends a worker's failures to a PSR-3 logger. See doc/guides/observability.md.

declare(strict_types=1);

namespace JobQueue;

use Psr\Log\LoggerInterface;
use Psr\Log\LogLevel;

/**
 * Logs each failed attempt, and each dead job. Payloads are not logged.
 *
 * Records have the level "error", with these exceptions:
 *
 * - "warning" if the handler threw RetryAfter to ask for a later retry.
 * - "warning" for a dead job whose last attempt was logged as an error, so that one failure raises one alert.
 * - "info" for a cancelled job.
 *
 * Their context has the keys job_id, job_name and job_queue. A failed attempt adds job_attempt, job_outcome and, if it
 * has a trace, exception. A dead job adds job_reason.
 */
final class FailureLogger
{
    /** Those of ASCII, and U+0080 to U+009F in UTF-8. */
    private const CONTROL_CHARACTERS = '/[\x00-\x1f\x7f]|\xc2[\x80-\x9f]/';

    private function __construct(private readonly LoggerInterface $logger) {}

    /** Adds the listeners that write to $logger, and returns the worker. Call it before run(). */
    public static function attach(Worker $worker, LoggerInterface $logger): Worker
    {
        $listener = new self($logger);

        return $worker
            ->on('job.exception', $listener->onException(...))
            ->on('job.timed_out', $listener->onTimeout(...))
            ->on('job.crashed', $listener->logAttempt(...))
            ->on('job.retrying', $listener->onRetry(...))
            ->on('job.failed', $listener->onDeadJob(...));
    }

    private function onException(Event $event): void
    {
        // "stopped" means that the worker interrupted the handler, for example to shut down. That is no failure.
        if ($event->data['outcome'] !== 'stopped') {
            $this->logAttempt($event);
        }
    }

    /** Logs a timeout, unless the event names an exception class. In that case onException() has logged it. */
    private function onTimeout(Event $event): void
    {
        if (empty($event->data['class'])) {
            $this->logAttempt($event);
        }
    }

    /**
     * Logs an attempt that called exit() or whose cleanup failed. These two outcomes have no event
     * of their own, so they are taken from job.retrying.
     */
    private function onRetry(Event $event): void
    {
        if (in_array($event->data['outcome'], ['exited', 'cleanup_failed'], true)) {
            $this->logAttempt($event);
        }
    }

    private function logAttempt(Event $event): void
    {
        $job = $event->job;
        assert($job !== null);
        $context = self::context($job) + ['job_attempt' => $job->attempt, 'job_outcome' => $event->data['outcome']];
        $cause = $event->data['message'] ?? $event->data['outcome'];
        assert(is_string($cause));
        $exception = $event->data['exception'] ?? null;
        if ($exception instanceof \Throwable) {
            $context['exception'] = $exception;
            $cause = get_debug_type($exception) . ': ' . $exception->getMessage();
        } elseif (isset($event->data['trace'])) {
            // Nothing was thrown, but the worker recorded where the job was. Loggers take a trace only in an exception.
            $context['exception'] = RecordedException::applyTrace(new \RuntimeException($cause), $event->data);
        }
        $level = $exception instanceof RetryAfter ? LogLevel::WARNING : LogLevel::ERROR;
        $this->log($job, $level, "Queue job $job->name $job->id failed on attempt $job->attempt: $cause", $context);
    }

    private function onDeadJob(Event $event): void
    {
        $job = $event->data['info'];
        assert($job instanceof JobInfo);
        $lastMessage = $job->lastError['message'] ?? '';
        $cause = $lastMessage ?: $job->reason;
        $context = self::context($job) + ['job_reason' => $job->reason];
        if ($job->reason === 'cancelled') {
            $this->log($job, LogLevel::INFO, "Queue job $job->name $job->id was cancelled", $context);
            return;
        }
        $this->log(
            $job,
            self::wasLoggedAsError($job) ? LogLevel::WARNING : LogLevel::ERROR,
            "Queue job $job->name $job->id failed permanently: $cause",
            $context,
        );
    }

    /** Whether the job died of an attempt that logAttempt() has logged as an error. */
    private static function wasLoggedAsError(JobInfo $job): bool
    {
        $reasonsAfterAttempt = ['attempts_exhausted', 'crashed', 'deadline_passed', 'not_retryable', 'timed_out'];
        $lastAttempt = array_slice($job->history, -1)[0] ?? [];

        return in_array($job->reason, $reasonsAfterAttempt, true) &&
            in_array($lastAttempt['outcome'] ?? null, ['failed', 'timed_out', 'crashed'], true) &&
            ($job->lastError['class'] ?? null) !== RetryAfter::class;
    }

    /**
     * Replaces control characters, so that an error message cannot forge log lines.
     *
     * @param array<string, mixed> $context
     */
    private function log(Job|JobInfo $job, string $level, string $message, array $context): void
    {
        $write = fn() => $this->logger->log(
            $level,
            (string) preg_replace(self::CONTROL_CHARACTERS, ' ', $message),
            $context,
        );
        if (!function_exists('Sentry\withScope')) {
            $write();

            return;
        }
        // The logger may forward the record to Sentry, where it needs the job's tags. The middleware SentryScope sets
        // them only while a handler runs, but crashes and dead jobs are logged later.
        \Sentry\withScope(static function (\Sentry\State\Scope $scope) use ($job, $write): void {
            $scope->setTags(SentryScope::tagsOf($job));
            $write();
        });
    }

    /** @return array<string, string> */
    private static function context(Job|JobInfo $job): array
    {
        return ['job_id' => $job->id, 'job_name' => $job->name, 'job_queue' => $job->queue];
    }
}
