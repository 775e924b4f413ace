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
 * Completes a job whose message a batch handler holds. The pool gives a child one job at a time, so the child reserves
 * the following messages itself, as messenger:consume does, until no handler holds any.
 *
 * @internal
 */
final class Batch
{
    /** The pool cannot replace or pause a child while it collects messages. */
    private const MAX_SECONDS = 10;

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

    /** Every message has an outcome afterwards, even if a transport throws. */
    public function complete(Job $job, JobStamp $first): void
    {
        $this->pending = [$first];
        try {
            try {
                $this->collect($job);
            } finally {
                if ($this->pending && !$this->messenger->stopped) {
                    JobInternals::resetTimeout($job);
                    $this->messenger->idle();
                }
            }
        } finally {
            $this->release($this->pending, new MissingOutcome('The batch ended without an outcome for the message.'));
        }
    }

    /** Returns the messages to their queues before the process is killed. */
    public function interrupt(bool $timedOut): void
    {
        $last = end($this->pending);
        $running = $last && $last->handler && !$last->handler->getBatchHandler() ? [$last] : $this->pending;
        $this->release($timedOut ? $running : [], new JobTimeout(AttemptAbortedException::TIMED_OUT));
    }

    private function collect(Job $job): void
    {
        $start = microtime(true);
        // Messages accumulate while messenger:consume sleeps, whereas the pool delivers the first one at once.
        $wait = $this->settings->stopWhenEmpty ? 0 : $this->settings->sleep - $job->age();
        $remaining = ($this->settings->limit ?: PHP_INT_MAX) - 1;
        while ($remaining && $this->canGrow() && !$job->isStopping() && microtime(true) - $start < self::MAX_SECONDS) {
            JobInternals::resetTimeout($job);
            if ($this->handleNext()) {
                $remaining--;
            } elseif (microtime(true) - $start < $wait) {
                usleep(self::POLL_MICROSECONDS);
            } else {
                return;
            }
        }
    }

    /** A crash counts for every message, so those that have crashed repeatedly must not be together again. */
    private function canGrow(): bool
    {
        return $this->pending && end($this->pending)->job?->crashes < 2 && !$this->messenger->stopped;
    }

    /** Returns false if no message is ready. */
    private function handleNext(): bool
    {
        foreach ($this->transports as $name => $transport) {
            // Only the pool can keep the ratio of weights.
            $skip = $this->settings->weights && $transport !== $this->pending[0]->transport;
            foreach ($skip ? [] : $transport->get() as $envelope) {
                $this->pending[] = Transport::stampOf($envelope);
                $this->messenger->handle($name, $envelope);
                $this->pending = array_values(array_filter($this->pending, static fn($stamp) => !$stamp->settled));

                return true;
            }
        }

        return false;
    }

    /** @param list<JobStamp> $failed those of the pending messages whose attempt fails with $cause */
    private function release(array $failed, \Throwable $cause): void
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
