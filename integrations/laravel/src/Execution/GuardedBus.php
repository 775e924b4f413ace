<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Execution;

use Illuminate\Contracts\Bus\Dispatcher;
use JobQueue\Laravel\Database\TransactionGuard;
use JobQueue\Laravel\Job;
use JobQueue\Laravel\Steps\EncryptedStep;
use JobQueue\Laravel\Steps\OverlapLocks;
use JobQueue\Laravel\StepValue;

/**
 * Decorates Laravel's command bus for one job, in order to run code between the job's middleware and its handle().
 * Laravel has no hook there: it only calls the bus's dispatchNow().
 *
 * @internal
 */
final class GuardedBus
{
    /** @param OverlapLocks|null $locks the job's WithoutOverlapping locks, if it must recover them after a crash */
    public function __construct(
        private readonly Dispatcher $bus,
        private readonly TransactionGuard $transactions,
        private readonly Job $job,
        private readonly ?OverlapLocks $locks,
    ) {}

    public function dispatchNow(mixed ...$arguments): mixed
    {
        $result = $this->locks
            ? $this->locks->whileHeld(fn() => $this->callHandle($arguments))
            : $this->callHandle($arguments);
        $this->keepResultForParent($result);

        return $result;
    }

    /** @param array<mixed> $arguments */
    public function __call(string $method, array $arguments): mixed
    {
        return $this->bus->$method(...$arguments);
    }

    /**
     * If the job is suspended, this returns null, and the middleware sees a job that has returned after a release().
     *
     * @param array<mixed> $arguments
     */
    private function callHandle(array $arguments): mixed
    {
        $handle = fn() => $this->bus->dispatchNow(...$arguments);

        return $this->transactions->aroundHandle(fn() => $this->job->untilSuspended($handle));
    }

    private function keepResultForParent(mixed $result): void
    {
        $isChild = $this->job->native()->flowId !== null;
        $packed = $isChild ? StepValue::pack($result) : null;
        $this->job->result = Job::isEncrypted($this->job->payload()) ? EncryptedStep::encrypt($packed) : $packed;
    }
}
