<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Monitoring;

use JobQueue\Job;
use JobQueue\Shared\JobLogHandler;
use JobQueue\Symfony\JobStamp;
use Monolog\Logger;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;

/**
 * Copies what a handler logs on the default channel, and on those in `job_log_channels`, to the log of its job.
 *
 * @internal
 */
final class JobLog
{
    /** @var \WeakReference<JobStamp>|null that of the current message; weak, so that it ends with the envelope */
    private ?\WeakReference $stamp = null;

    /**
     * @param array<object> $others the loggers of the other channels
     * @param bool $isDefaultListed whether `job_log_channels` also names the default channel. Its records are then
     *     copied even if Monolog forwards them to nested handlers that might redact them.
     */
    public function __construct(object $default, array $others = [], bool $isDefaultListed = false)
    {
        foreach ([$default, ...$others] as $channel) {
            if ($channel instanceof Logger) {
                JobLogHandler::addTo(
                    $channel,
                    $this->runningJob(...),
                    copiesForwarded: $isDefaultListed && $channel === $default,
                );
            }
        }
    }

    public function __invoke(WorkerMessageReceivedEvent $event): void
    {
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        $this->stamp = $stamp ? \WeakReference::create($stamp) : null;
    }

    /** Returns null between messages, and for a message from another kind of transport. */
    private function runningJob(): ?Job
    {
        return $this->stamp?->get()?->job;
    }
}
