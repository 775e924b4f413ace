<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Internal\QueueInternals;
use JobQueue\Queue;
use JobQueue\Symfony\Steps\DeadJobStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\RuntimeException;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;
use Symfony\Component\Messenger\Transport\Receiver\ListableReceiverInterface;

/**
 * Symfony's part of an erasure, in which `jobqueue forget` deletes all jobs with one person's data. See "Erase one
 * person's jobs" in doc/operations/runbook.md.
 *
 * The library deletes the jobs in its own store, and then calls erase() for the failure transports that keep their
 * messages elsewhere, such as Doctrine's.
 *
 * @internal
 */
final class FailedMessageEraser
{
    public const FRAMEWORK = 'symfony';

    private const NOTICE =
        'Symfony keeps failed messages in a failure transport that this program cannot reach; ' .
        'repeat this with "bin/console jobqueue forget"';

    public function __construct(private readonly Transports $transports, private readonly Transport $transport) {}

    /**
     * Records in the store that failed messages exist outside it. The standalone jobqueue program cannot delete those,
     * so its erasures then fail with NOTICE.
     */
    public function noteFailure(): void
    {
        if ($this->transports->failures->transportsOutside($this->transport)) {
            QueueInternals::noteExternalRecords($this->transport->store, self::FRAMEWORK, self::NOTICE);
        }
    }

    /**
     * Deletes the failed messages that match $filter, or that are copies of erased jobs. $dryRun only counts them.
     *
     * @param array<string, string> $filter named arguments of Queue::jobs()
     * @param array<true> $erased its keys are the ids of the jobs that the library has erased
     * @return array{int, string} the number of deleted messages, and a description of what remains, or ""
     */
    public function erase(array $filter, array $erased, bool $dryRun): array
    {
        $scratch = new Queue('memory:', ['maxPayload' => TransportFactory::MAX_PAYLOAD_BYTES]);
        $count = $kept = 0;
        foreach ($this->transports->failures->transportsOutside($this->transport) as $name => $receiver) {
            if (!($receiver instanceof ListableReceiverInterface)) {
                throw new RuntimeException("the failure transport \"$name\" cannot list its messages");
            }
            foreach ($receiver->all() as $envelope) {
                $jobId = $envelope->last(DeadJobStamp::class)->id ?? '';
                if (!isset($erased[$jobId]) && !$this->matches($envelope, $filter, $scratch)) {
                    $kept++;
                    continue;
                }
                $count++;
                if (!$dryRun) {
                    $receiver->reject($envelope);
                }
            }
        }
        if (!$dryRun && $kept === 0) {
            // No failed message remains outside the store, so the record of noteFailure() is removed.
            QueueInternals::noteExternalRecords($this->transport->store, self::FRAMEWORK, null);
        }

        $others = implode(', ', $this->optionsForOtherStores($filter, $erased));

        return [$count, $others ? "other stores may have matching jobs, so repeat this with: $others" : ''];
    }

    /**
     * Finds the application's other stores in which the user has to repeat the erasure.
     *
     * @param array<string, string> $filter
     * @param array<true> $erased
     * @return list<string> "--transport=NAME" for each store that has matching jobs or cannot be read
     */
    private function optionsForOtherStores(array $filter, array $erased): array
    {
        $options = [];
        foreach (array_diff_key($this->transports->namesByLocation(), [$this->transport->location => true]) as $name) {
            try {
                $job = $this->transports->get($name)->store->jobs(...$filter + ['state' => 'any'])[0] ?? null;
                // A job that this erasure covers shows that the "other" store is the same one under a different DSN.
                if ($job && !isset($erased[$job->id])) {
                    $options[] = "--transport=$name";
                }
            } catch (\Exception $e) {
                $options[] = "--transport=$name ({$e->getMessage()})";
            }
        }

        return $options;
    }

    /**
     * Returns whether the message matches the filter. Only the library can evaluate a filter, so the message is briefly
     * pushed to $scratch, an empty store in memory. describeChild() serves here to encode it without sending it.
     *
     * @param array<string, string> $filter
     */
    private function matches(Envelope $envelope, array $filter, Queue $scratch): bool
    {
        $origin = $envelope->last(SentToFailureTransportStamp::class)?->getOriginalReceiverName() ?? '';
        /** @var array{string, mixed} $item the arguments of a push: name, payload and named options */
        $item = ($this->transports->find($origin) ?? $this->transport)->describeChild($envelope);
        $id = $scratch->push(...$item);
        $matches = $scratch->jobs(...$filter) !== [];
        $scratch->forget($id, state: 'waiting');

        return $matches;
    }
}
