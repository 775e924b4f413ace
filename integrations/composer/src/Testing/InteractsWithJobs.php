<?php

// SPDX-License-Identifier: MIT

declare(strict_types=1);

namespace JobQueue\Testing;

use JobQueue\AsJob;
use JobQueue\Event;
use JobQueue\Internal\QueueInternals;
use JobQueue\JobInfo;
use JobQueue\Queue;
use JobQueue\Worker;
use PHPUnit\Framework\Assert;
use PHPUnit\Framework\Attributes\After;
use PHPUnit\Framework\Attributes\Before;

/**
 * Gives each test an empty in-memory queue, assertions on the jobs pushed to it, and a worker that
 * runs them in the test's process.
 *
 * During the test, every Queue object acts as that queue, whatever its own DSN and options. Instead
 * of waiting, Queue::wait() calls runPendingJobs(). A rollback undoes the pushes, flows and signals
 * that went through Queue::using().
 *
 * Without the PHP extension jobqueue, pushes are only recorded, and a test that needs more is skipped.
 *
 * Methods with a $job parameter select pushed jobs. $job is a job name, the name of a job class, or
 * a job object, which also compares the arguments. $where receives each candidate as it was pushed
 * and returns whether it matches.
 */
trait InteractsWithJobs
{
    private ?Queue $jobQueue = null;
    /** Replaces the queue if the extension is not loaded, and is null otherwise. */
    private ?PushRecorder $pushRecorder = null;
    private ?JobRunner $jobRunner = null;
    private ?PushLog $jobPushLog = null;
    private ?MemoryTransactions $jobTransactions = null;

    /** Returns the test's queue. */
    protected function jobQueue(): Queue
    {
        return $this->jobQueue ?? $this->useJobStore('memory:');
    }

    /**
     * Replaces the test's queue, and returns the new one. Call it before you create a worker. The store's waiting and
     * dead jobs are deleted first.
     *
     * Choose the store by what the test needs:
     *
     * - Your test database, for pushes and Job::doneStatement() to commit or roll back with your transactions.
     * - Redis, for the push option `guard` and Job::executeFenced(), which use your own Redis keys.
     * - "memory:", for advanceTime().
     *
     * @param array<string, mixed> $options as for the constructor of Queue
     */
    protected function useJobStore(#[\SensitiveParameter] string $dsn, array $options = []): Queue
    {
        $this->tearDownJobs();
        if (!extension_loaded('jobqueue')) {
            if ($dsn !== 'memory:' || $options) {
                PushRecorder::skip('useJobStore()');
            }
            $this->pushRecorder = new PushRecorder();
            PushRecorder::install($this->pushRecorder);

            return $this->jobQueue = new Queue();
        }
        $this->jobQueue = $queue = new Queue($dsn, $options + ['persistent' => false]);
        $this->jobTransactions = str_starts_with($dsn, 'memory:') ? new MemoryTransactions($queue) : null;
        $this->redirectJobQueuesTo($queue);
        $queue->migrate(); // Creates the tables now, before a transaction of the test can block that.

        foreach ($queue->queues() as $name) {
            $queue->clear($name, withoutUndo: true);
        }
        // Clearing the members of a flow has pushed its callback jobs, such as `finally`. This discards them.
        while ($callback = $queue->reserve($queue->queues())) {
            $callback->done();
        }
        $queue->delete(all: true, withoutUndo: true);

        $this->jobPushLog = new PushLog($queue, $this->jobTransactions);

        return $queue->on('job.pushed', function (Event $event): void {
            $this->jobPushLog?->record($event);
        });
    }

    /** Returns the worker that runPendingJobs() uses. Register handlers before the first job runs. */
    protected function jobWorker(): Worker
    {
        $this->jobTransactions?->check();

        return $this->jobRunner()->worker;
    }

    /** Override this method to build a new worker as the application does. */
    protected function createJobWorker(Queue $queue): Worker
    {
        return new Worker($queue, processes: 0);
    }

    /**
     * Runs the ready jobs of all queues, including jobs that they push or call, and returns the number
     * of runs. It stops at the first failure, after the job was scheduled for a retry or became dead.
     *
     * @param int $limit the test fails after more attempts than this, so that a job that keeps pushing itself ends
     * @param bool $throw false only stores failures and continues, as in production
     * @throws \Throwable the exception that a handler threw
     * @throws JobFailed a job failed without an exception, for example because it has no handler
     */
    protected function runPendingJobs(int $limit = 1000, bool $throw = true): int
    {
        if ($this->pushRecorder) {
            PushRecorder::skip('runPendingJobs()');
        }
        $attempts = 0;
        $this->snapshotCommittedJobs();
        foreach ($this->jobRunner()->run($throw) as $attempts) {
            $this->snapshotCommittedJobs();
            if ($attempts > $limit) {
                Assert::fail(
                    "Jobs are still ready after $limit attempts. " .
                        'Raise the limit of runPendingJobs() if that is expected.',
                );
            }
        }

        return $attempts;
    }

    /**
     * Moves the queue's clock forward, so that delays, backoffs, sleeps and signal timeouts elapse and schedules come
     * due. PHP's own clock is not affected.
     */
    protected function advanceTime(\DateInterval|int|float $seconds): void
    {
        // A schedule counts from the time at which it is stored, so that must happen first.
        $this->jobWorker()->storeSchedules();
        QueueInternals::advanceTime($this->jobQueue(), $seconds);
    }

    /**
     * Sends a signal for Job::waitFor() to the matching job. The test fails unless exactly one job matches.
     *
     * @param (callable(JobInfo): bool)|null $where
     */
    protected function signalJob(string|object $job, string $name, mixed $value = null, ?callable $where = null): void
    {
        $this->assertJobPushed($job, $where, times: 1);
        $this->jobQueue()->signal($this->pushedJobs($job, $where)[0]->id, $name, $value);
    }

    /**
     * Returns the matching jobs in push order, even if they have run since. A push that stored no new
     * job, because its unique key was in use, is not included. The members of a flow are included as
     * soon as it is created, but its callbacks and the children of Job::call() are not.
     *
     * @param (callable(JobInfo): bool)|null $where
     * @return list<JobInfo>
     */
    protected function pushedJobs(string|object|null $job = null, ?callable $where = null): array
    {
        $name = $job === null ? null : self::jobName($job);
        $expectedPayload = is_object($job) ? $this->comparablePayload($job) : null;

        return array_values(
            array_filter(
                $this->snapshotCommittedJobs(),
                fn(JobInfo $info): bool => ($name === null || $info->name === $name) &&
                    ($expectedPayload === null || self::comparable($info->payload) === $expectedPayload) &&
                    ($where === null || $where($info)),
            ),
        );
    }

    /**
     * Asserts that a matching job was pushed at least once, or exactly $times times.
     *
     * @param (callable(JobInfo): bool)|null $where
     */
    protected function assertJobPushed(string|object $job, ?callable $where = null, ?int $times = null): void
    {
        $count = count($this->pushedJobs($job, $where));
        Assert::assertTrue(
            $times === null ? $count > 0 : $count === $times,
            sprintf(
                "Expected %s matching \"%s\" job(s), found %d.\n%s",
                $times ?? 'at least 1',
                self::jobName($job),
                $count,
                $this->describePushedJobs(),
            ),
        );
    }

    /**
     * Asserts that no matching job was pushed.
     *
     * @param (callable(JobInfo): bool)|null $where
     */
    protected function assertJobNotPushed(string|object $job, ?callable $where = null): void
    {
        $this->assertJobPushed($job, $where, times: 0);
    }

    /** Asserts that no job was pushed at all. */
    protected function assertNoJobsPushed(): void
    {
        Assert::assertTrue($this->pushedJobs() === [], "Expected no jobs.\n" . $this->describePushedJobs());
    }

    /**
     * Runs before setUp(). PHPUnit 9 reads the annotation, and later versions read the attribute.
     *
     * @before
     */
    #[Before]
    protected function setUpJobs(): void
    {
        $this->jobQueue();
    }

    /**
     * Frees the queue, because PHPUnit keeps test objects until the end.
     *
     * @after
     */
    #[After]
    protected function tearDownJobs(): void
    {
        if (extension_loaded('jobqueue')) {
            QueueInternals::replaceAll(null);
        } else {
            $this->pushRecorder = null;
            PushRecorder::install(null);
        }
        $this->jobRunner = $this->jobQueue = $this->jobTransactions = null;
        $this->jobPushLog = null;
    }

    private function redirectJobQueuesTo(Queue $queue): void
    {
        QueueInternals::replaceAll($queue, $this->runPendingJobs(...), $this->jobTransactions);
    }

    private function jobRunner(): JobRunner
    {
        return $this->jobRunner ??= new JobRunner($this->jobQueue(), $this->createJobWorker($this->jobQueue()));
    }

    /**
     * Saves the newly committed jobs, and returns all pushed jobs that were not rolled back. Call this
     * before a job runs, because the store no longer has it once it has finished.
     *
     * @return array<JobInfo>
     */
    private function snapshotCommittedJobs(): array
    {
        if ($this->pushRecorder) {
            return $this->pushRecorder->jobs();
        }

        return $this->jobPushLog?->snapshotCommittedJobs() ?? [];
    }

    private function describePushedJobs(): string
    {
        $flags =
            JSON_UNESCAPED_SLASHES |
            JSON_UNESCAPED_UNICODE |
            JSON_INVALID_UTF8_SUBSTITUTE |
            JSON_PARTIAL_OUTPUT_ON_ERROR;
        $lines = array_map(
            fn(JobInfo $info): string => "\n  $info->name on $info->queue: " . json_encode($info->payload, $flags),
            $this->pushedJobs(),
        );

        return 'Pushed jobs:' . (implode($lines) ?: ' none');
    }

    private static function jobName(string|object $job): string
    {
        $attributes =
            is_object($job) || class_exists($job) ? (new \ReflectionClass($job))->getAttributes(AsJob::class) : [];
        if ($attributes !== []) {
            return $attributes[0]->newInstance()->name;
        }

        return is_string($job)
            ? $job
            : throw new \ValueError('class ' . $job::class . ' lacks the attribute #[JobQueue\AsJob]');
    }

    /**
     * Returns the payload as it is read back from a queue, in comparable form.
     */
    private function comparablePayload(object $job): string
    {
        if ($this->pushRecorder) {
            return self::comparable(PushRecorder::payloadOf($job));
        }
        // The job is pushed to a scratch queue. Every Queue object is redirected to the test's queue, so that
        // redirection has to change meanwhile.
        $queue = new Queue('memory:');
        QueueInternals::replaceAll($queue);
        try {
            return self::comparable($queue->find($queue->push($job))?->payload);
        } finally {
            $this->redirectJobQueuesTo($this->jobQueue());
        }
    }

    /**
     * Returns a form that compares scalars strictly, and dates by their instant as PHPUnit does.
     */
    private static function comparable(mixed $value): string
    {
        return $value instanceof \DateTimeInterface
            ? $value->format('U.u')
            : serialize(is_array($value) ? array_map(self::comparable(...), $value) : $value);
    }
}
