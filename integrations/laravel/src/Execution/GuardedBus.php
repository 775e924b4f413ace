<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Execution;

use Illuminate\Contracts\Bus\Dispatcher;
use JobQueue\Laravel\Database\TransactionGuard;
use JobQueue\Laravel\Job;
use JobQueue\Laravel\Steps\EncryptedStep;
use JobQueue\Laravel\StepValue;

/**
 * Decorates Laravel's command bus for one job, in order to run code between the job's middleware and its handle().
 * Laravel has no hook there: it only calls the bus's dispatchNow().
 *
 * @internal
 */
final class GuardedBus
{
    public function __construct(
        private readonly Dispatcher $bus,
        private readonly TransactionGuard $transactions,
        private readonly Job $job,
    ) {}

    public function dispatchNow(mixed ...$arguments): mixed
    {
        $result = $this->callHandle($arguments);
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
