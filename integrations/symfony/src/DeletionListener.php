<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\JobInfo;
use JobQueue\State;
use JobQueue\Symfony\Steps\DeadJobStamp;
use Symfony\Component\Messenger\Exception\RuntimeException;
use Symfony\Component\Messenger\Transport\Receiver\ListableReceiverInterface;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;

/**
 * Removes the copies of deleted jobs from failure transports of another kind, such as Doctrine's.
 *
 * @internal
 */
final class DeletionListener
{
    public function __construct(
        private readonly FailureRouting $failures,
        private readonly ?PhpSerializer $serializer,
    ) {}

    /** @param list<JobInfo> $jobs */
    public function __invoke(array $jobs): void
    {
        // Finding a copy means reading the whole transport, and only a job that has run can have one.
        $attempted = array_filter($jobs, static fn(JobInfo $job) => $job->history || $job->state === State::Done);
        if (!$attempted) {
            return;
        }
        $problem = null;
        foreach ($this->failures->listableForeignTransports(array_column($attempted, 'queue')) as $name => $receiver) {
            try {
                $this->removeCopies($receiver, array_column($attempted, 'id'));
            } catch (\Throwable $e) {
                $problem ??= "copies of the deleted jobs may remain in the transport \"$name\": {$e->getMessage()}";
            }
        }
        if ($problem !== null) {
            throw new RuntimeException($problem);
        }
    }

    /** @param list<string> $ids */
    private function removeCopies(ListableReceiverInterface $receiver, array $ids): void
    {
        // As in messenger:failed:remove. Otherwise, listing would delete any message whose class is gone.
        $this->serializer?->acceptPhpIncompleteClass();
        try {
            foreach ($receiver->all() as $envelope) {
                if (in_array($envelope->last(DeadJobStamp::class)?->id, $ids, true)) {
                    $receiver->reject($envelope);
                }
            }
        } finally {
            $this->serializer?->rejectPhpIncompleteClass();
        }
    }
}
