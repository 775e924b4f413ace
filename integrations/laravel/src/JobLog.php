<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Log\LogManager;
use JobQueue\Job as Native;
use Monolog\Logger;
use Monolog\LogRecord;

/**
 * Copies the default log channel, and those in `job_log_channels`, to the log of the running job.
 *
 * @internal
 */
final class JobLog
{
    /** @var \WeakReference<Job>|null */
    private ?\WeakReference $job = null;

    public function begin(Job $job): void
    {
        if (!$this->job) {
            $this->tapChannels();
        }
        $this->job = \WeakReference::create($job);
    }

    /** Returns the job whose log receives the record, if any. */
    public function jobOf(LogRecord $record): ?Native
    {
        $job = $this->job?->get();
        if (!$job || Payload::isHidden($job->payload())) {
            return null;
        }

        // The job's own exception is stored anyway.
        return $job->thrown === ($record->context['exception'] ?? false) ? null : $job->native();
    }

    /** Laravel calls a tap whenever it creates the channel. */
    public function __invoke(object $channel, string $name): void
    {
        if ($channel->getLogger() instanceof Logger) {
            $isListedDefault =
                $name === config('logging.default') &&
                in_array($name, (array) config('jobqueue.job_log_channels'), true);
            JobLogHandler::addTo($channel->getLogger(), $this, copiesForwarded: $isListedDefault);
        }
    }

    private function tapChannels(): void
    {
        // A test may have replaced the manager with a mock.
        $existing = app('log')::class === LogManager::class ? app('log')->getChannels() : [];
        $names = [(string) config('logging.default'), ...(array) config('jobqueue.job_log_channels')];
        foreach (array_unique($names) as $name) {
            if (config()->has("logging.channels.$name")) {
                config()->push("logging.channels.$name.tap", self::class . ":$name");
            }
            if (isset($existing[$name])) {
                $this($existing[$name], $name);
            }
        }
    }
}
