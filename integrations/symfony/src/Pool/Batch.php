<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Internal\JobInternals;
use JobQueue\Job;
use JobQueue\JobTimeout;
use JobQueue\Symfony\AttemptAbortedException;
use JobQueue\Symfony\JobStamp;
use JobQueue\Symfony\Transport;
use Psr\Log\LoggerInterface;

/**
 * Supports Messenger's batch handlers (BatchHandlerInterface) under jobqueue:work.
 *
 * Such a handler holds messages back until it has enough. But the pool gives a child process one job at a time, and
 * waits for its outcome. When a handler holds that message, complete() therefore does the following:
 *
 * 1. It reserves and handles further messages itself, as messenger:consume does, until no handler holds any.
 * 2. If no more arrive in time, it makes the handlers flush.
 * 3. It fails the attempt of each message that still has no outcome.
 *
 * @internal
 */
final class Batch
{
    /** The longest time for collecting one batch, during which the pool cannot replace or pause this process. */
    private const MAX_SECONDS = 10;

    /** A message that has crashed this often ends its batch. */
    private const REPEATED_CRASHES = 2;

    private const POLL_MICROSECONDS = 100_000;

    /** @var list<JobStamp> the messages that have no outcome yet */
    private array $pending = [];

    /** @param array<string, Transport> $transports by name, highest priority first */
    public function __construct(
        private readonly array $transports,
        private readonly SteppedWorker $messenger,
        private readonly PoolSettings $settings,
        private readonly LoggerInterface $logger,
    ) {}

    /**
     * Fills and flushes the batch. Every message has an outcome afterwards, even if a transport throws.
     *
     * @param Job $job the job that the pool has delivered. Its timeout restarts for each message and for the flush.
     * @param JobStamp $first the stamp of that job's message, which a batch handler holds
     */
    public function complete(Job $job, JobStamp $first): void
    {
        $this->pending = [$first];
        try {
            try {
                $this->collect($job);
            } finally {
                if ($this->pending && !$this->messenger->stopped) {
                    JobInternals::resetTimeout($job);
                    $this->messenger->idle(); // An idle worker flushes its batch handlers.
                }
            }
        } finally {
            $this->releaseAllPending(
                $this->pending,
                new MissingOutcome('The batch ended without an outcome for the message.'),
            );
        }
    }

    /**
     * Returns the messages to their queues before the process is killed. After a timeout, the attempt fails for those
     * that were being handled: the whole batch, or only the latest message if an ordinary handler was running for it.
     */
    public function interrupt(bool $timedOut): void
    {
        if (!$timedOut) {
            foreach (array_filter($this->pending, static fn($stamp) => !$stamp->settled) as $stamp) {
                $this->logger->error('Message {id} of an interrupted batch will run again.', ['id' => $stamp->id]);
            }
        }
        $last = end($this->pending);
        $inOrdinaryHandler = $last && $last->handler && !$last->handler->getBatchHandler();
        $running = $inOrdinaryHandler ? [$last] : $this->pending;
        $this->releaseAllPending($timedOut ? $running : [], new JobTimeout(AttemptAbortedException::TIMED_OUT));
    }

    private function collect(Job $job): void
    {
        $start = microtime(true);
        // Under messenger:consume, messages accumulate for --sleep seconds. To get batches of a similar size, this
        // waits for more until the first message is that old.
        $waitSeconds = $this->settings->stopWhenEmpty ? 0 : $this->settings->sleep - $job->age();
        $remaining = ($this->settings->limit ?: PHP_INT_MAX) - 1; // The first message counts towards --limit.
        while ($remaining && $this->canGrow($job) && microtime(true) - $start < self::MAX_SECONDS) {
            JobInternals::resetTimeout($job);
            if ($this->handleNext()) {
                $remaining--;
            } elseif (microtime(true) - $start < $waitSeconds) {
                usleep(self::POLL_MICROSECONDS);
            } else {
                return;
            }
        }
    }

    /**
     * A crash counts against every message in a batch, so one bad message could make all fail permanently. Nothing is
     * therefore added after a message that has crashed repeatedly.
     */
    private function canGrow(Job $job): bool
    {
        return $this->pending &&
            end($this->pending)->job?->crashes < self::REPEATED_CRASHES &&
            !$this->messenger->stopped &&
            !$job->isStopping();
    }

    /** Reserves one message and passes it to Messenger's worker. Returns false if none is ready. */
    private function handleNext(): bool
    {
        foreach ($this->transports as $name => $transport) {
            // With --weights, the pool chooses between the transports, so a batch stays with that of its first message.
            if ($this->settings->weights && $transport !== $this->pending[0]->transport) {
                continue;
            }
            foreach ($transport->get() as $envelope) {
                $this->pending[] = Transport::stampOf($envelope);
                $this->messenger->handle($name, $envelope);
                $this->pending = array_values(array_filter($this->pending, static fn($stamp) => !$stamp->settled));

                return true;
            }
        }

        return false;
    }

    /**
     * Returns every pending message to its queue.
     *
     * @param list<JobStamp> $failed those of the pending messages whose attempt fails with $cause
     */
    private function releaseAllPending(array $failed, \Throwable $cause): void
    {
        foreach (array_splice($this->pending, 0) as $stamp) {
            $error = !$stamp->settled && in_array($stamp, $failed, true) ? $cause : null;
            $stamp->transport->release($stamp, 0, $error);
            if ($error) {
                $this->logger->error('Message {id} failed: {error}', [
                    'id' => $stamp->id,
                    'error' => $error->getMessage(),
                ]);
            }
        }
    }
}
