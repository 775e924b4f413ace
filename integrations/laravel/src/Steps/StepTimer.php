<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Steps;

/**
 * Tracks whether a step is executing, and gives each step a fresh timeout.
 *
 * queue:work sets one alarm (SIGALRM) for the whole job. This class restarts that alarm, so that a job with a timeout
 * of 60 seconds can run three steps of 50 seconds each. Under jobqueue:work, the extension does that itself.
 *
 * @internal
 */
final class StepTimer
{
    private bool $inStep = false;

    /** The timeout that queue:work has set for the job, or 0 for none. It is null until restartAlarm() needs it. */
    private ?int $jobTimeoutSeconds = null;

    /** The timeout of the executing step in seconds, if it has its own. */
    private int|float|null $stepTimeout = null;

    /**
     * @param int $reservedAtNs the hrtime() at which the worker took the job
     * @param bool $inPool whether the worker is jobqueue:work
     */
    public function __construct(private readonly int $reservedAtNs, private readonly bool $inPool) {}

    public function isInStep(): bool
    {
        return $this->inStep;
    }

    public function beginStep(int|float|null $timeout): void
    {
        $this->inStep = true;
        $this->stepTimeout = $timeout;
        $this->restartAlarm();
    }

    public function endStep(): void
    {
        $this->inStep = false;
        $this->stepTimeout = null;
        $this->restartAlarm();
    }

    public function restartAlarm(): void
    {
        if (!$this->inPool && function_exists('pcntl_alarm') && is_callable(pcntl_signal_get_handler(SIGALRM))) {
            $remaining = pcntl_alarm(0);
            // The first call works out the job's timeout: what remains of Laravel's alarm, plus the time elapsed.
            $this->jobTimeoutSeconds ??= $remaining
                ? $remaining + (int) round((hrtime(true) - $this->reservedAtNs) / 1e9)
                : 0;
            pcntl_alarm((int) ceil($this->stepTimeout ?? $this->jobTimeoutSeconds));
        }
    }
}
