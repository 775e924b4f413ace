<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Job;
use Monolog\Logger;
use Monolog\LogRecord;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;

/**
 * Copies Monolog's default channel, and those in `job_log_channels`, to the log of the running job.
 *
 * @internal
 */
final class JobLog
{
    /** @var \WeakReference<JobStamp>|null */
    private ?\WeakReference $stamp = null;

    /** @param array<object> $others */
    public function __construct(object $default, array $others = [], bool $isDefaultListed = false)
    {
        foreach ([$default, ...$others] as $channel) {
            if ($channel instanceof Logger) {
                JobLogHandler::addTo($channel, $this, copiesForwarded: $isDefaultListed && $channel === $default);
            }
        }
    }

    public function __invoke(WorkerMessageReceivedEvent $event): void
    {
        $stamp = $event->getEnvelope()->last(JobStamp::class);
        $this->stamp = $stamp ? \WeakReference::create($stamp) : null;
    }

    /** Returns the job whose log receives the record, if any. */
    public function jobOf(LogRecord $record): ?Job
    {
        return $this->stamp?->get()?->job;
    }
}
