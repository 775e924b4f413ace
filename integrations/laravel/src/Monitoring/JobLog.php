<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Monitoring;

use Illuminate\Log\Logger as Channel;
use Illuminate\Log\LogManager;
use JobQueue\Job as Native;
use JobQueue\Laravel\Job;
use JobQueue\Laravel\Payload\Payload;
use JobQueue\Shared\JobLogHandler;
use Monolog\Logger;
use Monolog\LogRecord;

/**
 * Copies what a job logs on the default channel, and on those in `job_log_channels`, to its log in the store.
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

    private function jobOf(LogRecord $record): ?Native
    {
        $job = $this->job?->get();
        // The log of an encrypted job could reveal its data.
        if (!$job || Payload::isHidden($job->payload())) {
            return null;
        }
        // The exception that has failed the job is stored as its error already.
        if ($job->thrown && $job->thrown === ($record->context['exception'] ?? null)) {
            return null;
        }

        return $job->native();
    }

    /**
     * Laravel calls this when it creates a channel whose `tap` lists this class.
     *
     * @param Channel $channel
     */
    public function __invoke(object $channel, string $name): void
    {
        $logger = $channel->getLogger();
        if (!($logger instanceof Logger)) {
            return;
        }

        // A buffering or custom handler might redact a record later, and a copy would reveal the original. Such records
        // are therefore copied only from the default channel, and only if `job_log_channels` lists it explicitly.
        $isDefault = $name === config('logging.default');
        $isListed = in_array($name, (array) config('jobqueue.job_log_channels'), true);
        JobLogHandler::addTo($logger, $this->jobOf(...), copiesForwarded: $isDefault && $isListed);
    }

    /** Applies __invoke() to the channels that exist, and to those that Laravel creates later. */
    private function tapChannels(): void
    {
        // A test may have replaced the manager with a mock.
        /** @var array<Channel> $existing */
        $existing = app('log')::class === LogManager::class ? app('log')->getChannels() : [];
        /** @var array<string> $names */
        $names = [config('logging.default') ?? '', ...(array) config('jobqueue.job_log_channels')];
        foreach (array_unique($names) as $name) {
            if (config()->has("logging.channels.$name")) {
                config()->push("logging.channels.$name.tap", self::class . ":$name");
            }
            if (isset($existing[$name])) {
                $this->__invoke($existing[$name], $name);
            }
        }
    }
}
