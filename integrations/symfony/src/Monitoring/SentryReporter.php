<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Monitoring;

use JobQueue\Symfony\JobOptions;
use JobQueue\Symfony\JobStamp;
use Sentry\State\Scope;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;

/**
 * Adds the job's name and tags to the failures that Sentry's bundle reports. It also reports exceptions inside
 * Steps::step(), which are retried without an event that the bundle could see. Registered only if Sentry is installed.
 *
 * @internal
 */
final class SentryReporter implements EventSubscriberInterface
{
    /** @param bool $captureSoftFails whether a failure is reported if a retry follows */
    public function __construct(private readonly bool $captureSoftFails) {}

    public static function getSubscribedEvents(mixed ...$arguments): array
    {
        // Sentry's bundle reports the failure at priority 50, between these two listeners.
        return [WorkerMessageFailedEvent::class => [['addTags', 99], ['removeTags', -99]]];
    }

    public function addTags(WorkerMessageFailedEvent $event): void
    {
        if ($event->getEnvelope()->last(JobStamp::class)) {
            \Sentry\configureScope(static fn(Scope $scope) => $scope->setTags(self::tagsOf($event->getEnvelope())));
        }
    }

    public function removeTags(): void
    {
        \Sentry\configureScope(static fn(Scope $scope) => $scope->removeTag('job.name')->removeTag('job.tags'));
    }

    public function reportStep(Envelope $envelope, \Throwable $error, bool $willRetry): void
    {
        if ($this->captureSoftFails || !$willRetry) {
            \Sentry\withScope(static function (Scope $scope) use ($envelope, $error): void {
                $scope->setTags(self::tagsOf($envelope));
                \Sentry\captureException($error);
            });
        }
    }

    /** @return array<string, string> */
    private static function tagsOf(Envelope $envelope): array
    {
        return [
            'job.name' => $envelope->getMessage()::class,
            'job.tags' => implode(',', JobOptions::of($envelope)->tags) ?: '-',
        ];
    }
}
