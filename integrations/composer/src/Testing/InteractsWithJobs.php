<?php

// SPDX-License-Identifier: MIT
// The PHPUnit trait for testing code that pushes or handles jobs.

declare(strict_types=1);

namespace JobQueue\Testing;

use JobQueue\AsJob;
use JobQueue\Event;
use JobQueue\JobInfo;
use JobQueue\Queue;
use JobQueue\Worker;
use PHPUnit\Framework\Assert;
use PHPUnit\Framework\Attributes\After;

/**
 * Gives each test an empty in-memory queue, assertions on the jobs pushed to it, and a worker that
 * runs them in the test's process.
 *
 * Methods with a $job parameter select pushed jobs. $job is a job name, the name of a job class, or
 * a job object, which also compares the arguments. $where receives each candidate as it was pushed
 * and returns whether it matches.
 */
trait InteractsWithJobs
{
    private ?Queue $jobQueue = null;
    private ?JobRunner $jobRunner = null;
    /** @var list<JobInfo> */
    private array $pushedJobs = [];

    /** Returns the test's queue. Pass it to the code under test: other Queue objects do not share its jobs. */
    protected function jobQueue(): Queue
    {
        return $this->jobQueue ??= (new Queue('memory:'))->on('job.pushed', function (Event $event): void {
            assert(is_string($event->data['id']));
            // A member of a flow cannot be found while it waits for other members.
            $job = $this->jobQueue()->find($event->data['id']) ?? $event->data['info'];
            assert($job instanceof JobInfo);
            $this->pushedJobs[] = $job;
        });
    }

    /** Returns the worker that runPendingJobs() uses. Register handlers before the first job runs. */
    protected function jobWorker(): Worker
    {
        return $this->jobRunner()->worker;
    }

    /** Override this method to build the worker as the application does. It must use $queue. */
    protected function createJobWorker(Queue $queue): Worker
    {
        return new Worker($queue, processes: 0);
    }

    /**
     * Runs the ready jobs of all queues, including jobs that they push or call, and returns the number
     * of runs. It stops at the first failure, after the job was scheduled for a retry or became dead.
     *
     * @param int $limit the test fails after more attempts than this, so that a job that keeps pushing itself ends
     * @throws \Throwable the exception that a handler threw
     * @throws JobFailed a job failed without an exception, for example because it has no handler
     */
    protected function runPendingJobs(int $limit = 1000): int
    {
        $attempts = 0;
        while ($this->jobRunner()->runNext()) {
            if (++$attempts > $limit) {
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
    protected function advanceTime(int|float $seconds): void
    {
        $this->jobWorker()->storeSchedules();
        $this->jobQueue()->advanceTime($seconds);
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
        $payload = is_object($job) ? self::serializedPayload($job) : null;

        return array_values(
            array_filter(
                $this->pushedJobs,
                fn(JobInfo $info): bool => ($name === null || $info->name === $name) &&
                    ($payload === null || serialize($info->payload) === $payload) &&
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
        Assert::assertTrue($this->pushedJobs === [], "Expected no jobs.\n" . $this->describePushedJobs());
    }

    /**
     * Frees the queue, because PHPUnit keeps test objects until the end. PHPUnit 9 reads the
     * annotation, and later versions read the attribute.
     *
     * @after
     */
    #[After]
    protected function tearDownJobs(): void
    {
        $this->jobRunner = $this->jobQueue = null;
        $this->pushedJobs = [];
    }

    private function jobRunner(): JobRunner
    {
        return $this->jobRunner ??= new JobRunner($this->jobQueue(), $this->createJobWorker($this->jobQueue()));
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
            $this->pushedJobs,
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
     * Returns the payload as it is read back from a queue, in a form that compares dates by value and scalars strictly.
     */
    private static function serializedPayload(object $job): string
    {
        $queue = new Queue('memory:');

        return serialize($queue->find($queue->push($job))?->payload);
    }
}
