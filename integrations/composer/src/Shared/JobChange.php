<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\ActionIncomplete;
use JobQueue\Queue;
use Psr\Log\LoggerInterface;

/**
 * An application's request to cancel or reschedule one job (rule F17).
 *
 * @internal
 */
final class JobChange
{
    private function __construct(
        public readonly string $id,
        public readonly bool $isCancellation,
        public readonly \DateInterval|int|float|null $delay = null,
        public readonly ?\DateTimeInterface $at = null,
        public readonly ?int $priority = null,
    ) {}

    public static function cancellation(string $id): self
    {
        return new self($id, isCancellation: true);
    }

    /**
     * The arguments are checked here too, so that a mistake shows in a test that has no store.
     *
     * @param \DateTimeInterface|\DateInterval|int|float|null $delay may be a date, as in Laravel's delay()
     */
    public static function rescheduling(string $id, mixed $delay, ?\DateTimeInterface $at, ?int $priority): self
    {
        if (isset($delay, $at) || ($delay ?? ($at ?? $priority)) === null) {
            throw new \ValueError('reschedule() needs a priority, or one of delay and at');
        }

        return $delay instanceof \DateTimeInterface
            ? new self($id, false, at: $delay, priority: $priority)
            : new self($id, false, $delay, $at, $priority);
    }

    /**
     * Returns false if it is too late for the change.
     *
     * @throws ActionIncomplete the job is waiting, but refuses the change (rule F14)
     */
    public function apply(Queue $store): bool
    {
        return self::unlessGone(
            fn() => $this->isCancellation
                ? $store->cancel($this->id)
                : $store->reschedule($this->id, $this->priority, $this->delay, $this->at),
        );
    }

    /** Returns what apply() would, without writing. */
    public function predict(Queue $store): bool
    {
        return self::unlessGone(
            fn() => $store->cancel($this->id, state: $this->isCancellation ? null : 'waiting', dryRun: true),
        );
    }

    /** Reports that a change which had to wait for a commit has not had its predicted effect. */
    public function logFailure(LoggerInterface $logger): void
    {
        $action = $this->isCancellation ? 'cancelled' : 'rescheduled';
        $logger->error("The job \"$this->id\" was not $action after the commit, because it was no longer waiting.");
    }

    /**
     * Runs an action on one job. Returns false if the job does not exist, or is in another state.
     *
     * @param \Closure(): int $action
     */
    public static function unlessGone(\Closure $action): bool
    {
        try {
            return $action() > 0;
        } catch (ActionIncomplete $e) {
            return array_intersect($e->reasons, ['not_found', 'wrong_state']) ? false : throw $e;
        }
    }
}
