<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Failure;

use JobQueue\Symfony\JobStamp;
use Symfony\Component\Messenger\Stamp\StampInterface;

/**
 * Links an envelope that a FailureView lists to its dead job, if that job has steps or a parent.
 *
 * Symfony 8.2's FailedMessageRepository::redispatch() removes the non-sendable stamps, dispatches the envelope, and
 * then deletes the original. The new job would repeat the finished steps. This stamp passes as sendable, so that
 * StepMiddleware can requeue the dead job instead. It is empty when stored, because its job may then be deleted.
 *
 * @internal
 */
final class ListedJobStamp implements StampInterface
{
    private ?JobStamp $listed = null;

    public static function of(JobStamp $listed): self
    {
        $stamp = new self();
        $stamp->listed = $listed;

        return $stamp;
    }

    /** Returns false if this stamp has been stored, and so has no job. */
    public function requeue(DeadJobRetries $retries): bool
    {
        if (!$this->listed) {
            return false;
        }
        $retries->retry($this->listed->transport, $this->listed->id);
        // The caller's ack() must not delete the job, which may have been refused or have failed again.
        $this->listed->settled = true;

        return true;
    }

    /** @return array{} */
    public function __serialize(): array
    {
        return [];
    }
}
