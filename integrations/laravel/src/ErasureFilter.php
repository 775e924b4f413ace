<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Support\Arr;
use JobQueue\ActionIncomplete;
use JobQueue\Internal\QueueInternals;
use JobQueue\Queue as Native;

/**
 * Tests whether a job outside the store, such as a row of failed_jobs, matches the filter with which `jobqueue forget`
 * is erasing a person's jobs (see Eraser).
 *
 * Only the library knows the rules for matching. This class therefore pushes a copy of the job to an empty store in
 * memory, runs the same erasure there, and checks whether it has deleted the copy.
 *
 * @internal
 */
final class ErasureFilter
{
    private readonly Native $scratch;

    /** @param array<string, string> $criteria named arguments of JobQueue\Queue::jobs() */
    public function __construct(public readonly array $criteria, private readonly Eraser $eraser)
    {
        $this->scratch = new Native('memory:', ['maxPayload' => Connector::MAX_PAYLOAD_BYTES]);
        // An erasure calls two callbacks. The first would delete rows of failed_jobs, so here it only reports 0 rows
        // and no problem. The second lists the chained jobs inside a payload, so that they are tested too.
        QueueInternals::setEraser(
            $this->scratch,
            Eraser::FRAMEWORK,
            static fn() => [0, ''],
            $eraser->listEmbedded(...),
        );
    }

    /**
     * @param string|null $queue null if it is unknown
     * @param string|array $envelope Laravel's payload, which may be decoded already
     * @throws ActionIncomplete only some jobs of its chain match
     */
    public function matches(?string $queue, string|array $envelope, string $exception = ''): bool
    {
        // The copy is pushed without its queue, so that criterion is tested here. An unknown queue passes.
        if ($queue !== null && ($this->criteria['queue'] ?? $queue) !== $queue) {
            return false;
        }
        $fields = is_array($envelope) ? $envelope : (array) (json_decode($envelope, true) ?? $envelope);
        $message = $this->eraser->messageOf($fields);
        // A search for text also covers the error of a failed job.
        $message['payload']['exception'] = $exception;
        $id = $this->scratch->push(...Arr::only($message, ['job', 'payload', 'sensitive', 'tags', 'group', 'context']));
        try {
            return $this->scratch->forget(...Arr::except($this->criteria, 'queue') + ['state' => 'any']) > 0;
        } finally {
            if ($this->scratch->find($id)) {
                $this->scratch->forget($id, state: 'waiting');
            }
        }
    }
}
