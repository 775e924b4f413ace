<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Internal\JobInternals;
use JobQueue\Job;
use JobQueue\Worker as NativeWorker;
use Psr\Log\LoggerInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\MessageDecodingFailedException;

/**
 * The handler of a polling pool's only job (see PollStore).
 *
 * @internal
 */
final class Poller
{
    public function __construct(
        private readonly ChildProcess $child,
        private readonly NativeWorker $native,
        private readonly SteppedWorker $messenger,
        private readonly LoggerInterface $logger,
        private readonly PoolSettings $settings,
    ) {}

    public function handlePollJob(Job $job): mixed
    {
        $this->child->beginJob($job);
        if ($this->settings->keepalive > 0 && function_exists('pcntl_alarm')) {
            $this->pollWithKeepalive($job);
        } else {
            $this->poll($job);
        }

        return null;
    }

    /** Uses an alarm, as messenger:consume does. Without it, the transport would redeliver a long message. */
    private function pollWithKeepalive(Job $job): void
    {
        pcntl_signal(SIGALRM, function (): void {
            pcntl_alarm($this->settings->keepalive);
            try {
                $this->messenger->keepalive();
            } catch (\Exception $e) {
                // The exception would otherwise appear in the handler, and fail its message.
                $this->logger->warning('Keepalive request failed: {error}', [
                    'error' => $e->getMessage(),
                    'exception' => $e,
                ]);
            }
        });
        pcntl_alarm($this->settings->keepalive);
        try {
            $this->poll($job);
        } finally {
            pcntl_alarm(0);
        }
    }

    /**
     * Polls the transport once, and releases the job to schedule the next poll.
     * Without that release the job is done, which ends a pool with --stop-when-empty.
     */
    private function poll(Job $job): void
    {
        try {
            $this->child->runTurn(function () use ($job): void {
                $received = $this->messenger->poll(static function (Envelope $envelope) use ($job): void {
                    JobInternals::resetTimeout($job); // One poll can return several messages.
                    PollStore::recordMessage($job, $envelope);
                });
                if ($received || !$this->settings->stopWhenEmpty) {
                    $job->release($received ? 0 : $this->settings->sleep);
                }
            });
        } catch (\Throwable $e) {
            $concernsMessage = $this->messenger->hasBegunMessage() || $e instanceof MessageDecodingFailedException;
            if (!$concernsMessage) {
                // The transport may be down, for example.
                $this->child->backOff($e);
                if ($this->settings->stopWhenEmpty) {
                    $this->native->stop(1); // the exit status
                } else {
                    $job->release(0);
                }

                return;
            }
            $this->logger->error('The transport "{name}" failed: {error}', [
                'name' => $this->settings->transports[0],
                'error' => $e->getMessage(),
                'exception' => $e,
            ]);

            throw $e;
        }
    }
}
