<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Support\Str;

/**
 * Durable steps for a queued job that uses InteractsWithQueue, as the trait Queueable does.
 *
 * Every run calls handle() from the top, and a step that has finished returns its stored outcome. sleep(), waitFor() and call()
 * suspend the job, which frees the process and uses no attempt. JobQueue\Job describes the methods in detail.
 */
trait HasSteps
{
    protected ?string $jobqueueId = null;
    protected bool $jobqueueIdIsUsed = false;

    /** The id for Queue::signal(): that of this object's latest dispatch, or before the first dispatch, the id that it will have. */
    public function jobId(): string
    {
        return ($this->job ?? null) instanceof Job ? $this->job->getJobId() : $this->jobqueueId ??= (string) Str::uuid();
    }

    /**
     * Records a dispatch and returns its id.
     *
     * @internal
     * @param string|null $storedId the id that the store has reported, which is that of another job if this one was a duplicate
     */
    public function assignJobId(?string $storedId = null): string
    {
        $this->jobqueueId = $storedId ?? ($this->jobqueueIdIsUsed ? null : $this->jobqueueId) ?? (string) Str::uuid();
        $this->jobqueueIdIsUsed = true;

        return $this->jobqueueId;
    }

    /**
     * Runs $function once, and returns its stored result in this and every later run.
     *
     * @param callable $function receives a JobQueue\Step, which holds a cursor, if it has a required parameter
     */
    public function step(string $name, callable $function): mixed
    {
        return Job::of($this)->forSteps()->step($name, $function);
    }

    /** Suspends the job for a number of seconds or an interval, counted from the first run that got here, or until a time. */
    public function sleep(string $name, \DateTimeInterface|\DateInterval|int|float $duration): void
    {
        Job::of($this)->forSteps()->sleep($name, Job::toSeconds($duration));
    }

    /**
     * Returns the value of the next signal of this name, and suspends the job until there is one.
     *
     * @throws \JobQueue\SignalTimedOut which fails the job without a retry, unless it is caught
     */
    public function waitFor(string $name, \DateTimeInterface|\DateInterval|int|float|null $timeout = null): mixed
    {
        return Job::of($this)->forSteps()->waitFor($name, $timeout === null ? null : Job::toSeconds($timeout));
    }

    /**
     * Dispatches a child job once, suspends this job until the child has ended, and returns the child's result.
     *
     * @param object|string $job a queued job, whose handle() returns the result, or the name of a job outside Laravel
     * @param mixed $payload only for a named job
     * @param mixed $options push options of a named job, which must include `queue`
     * @throws \JobQueue\ChildFailed
     */
    public function call(string $name, object|string $job, mixed $payload = null, mixed ...$options): mixed
    {
        if (is_object($job) && ($payload !== null || $options)) {
            throw new \InvalidArgumentException("Step [$name]: only a named job takes a payload and options. Set them on the " . $job::class . ' object.');
        }
        $parent = Job::of($this);
        $child = $parent->child($name, is_object($job) ? $job : [$job, $payload, ...$options]);

        return $parent->forSteps()->call($name, ...$child);
    }

    /**
     * Like call(), for children that run at the same time. Returns their results under the keys of $jobs.
     *
     * @param iterable<object|array<mixed>> $jobs queued jobs, or named jobs as [name, payload, 'queue' => …]
     * @throws \JobQueue\ChildFailed
     */
    public function callAll(string $name, iterable $jobs): array
    {
        $parent = Job::of($this);
        $children = static function () use ($parent, $name, $jobs) {
            foreach ($jobs as $key => $job) {
                yield $key => $parent->child($name, $job);
            }
        };

        return $parent->forSteps()->callAll($name, $children());
    }
}
