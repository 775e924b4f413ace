<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use Symfony\Component\EventDispatcher\Attribute\AsEventListener;
use Symfony\Component\Messenger\Event;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;

/** Reports notes and Messenger's events to the test, through a file with one JSON array per line. */
final class Ledger
{
    public static function write(string $kind, mixed $value): void
    {
        file_put_contents(
            getenv('TEST_DIRECTORY') . '/ledger',
            json_encode([$kind, $value]) . "\n",
            FILE_APPEND | LOCK_EX,
        );
    }

    #[AsEventListener(Event\WorkerStartedEvent::class)]
    #[AsEventListener(Event\WorkerStoppedEvent::class)]
    #[AsEventListener(Event\WorkerRunningEvent::class)]
    #[AsEventListener(Event\WorkerMessageReceivedEvent::class)]
    #[AsEventListener(Event\WorkerMessageHandledEvent::class)]
    #[AsEventListener(Event\WorkerMessageFailedEvent::class)]
    #[AsEventListener(Event\WorkerMessageRetriedEvent::class)]
    #[AsEventListener(Event\WorkerRateLimitedEvent::class)]
    public function onEvent(object $event): void
    {
        $entry = [preg_replace('/.*\\\\Worker(?:Message)?(\w+)Event/', '$1', $event::class)];
        if ($event instanceof Event\AbstractWorkerMessageEvent) {
            array_push(
                $entry,
                $event->getReceiverName(),
                RedeliveryStamp::getRetryCountFromEnvelope($event->getEnvelope()),
            );
        }
        if ($event instanceof Event\WorkerMessageFailedEvent) {
            array_push($entry, $event->willRetry(), $event->getThrowable()->getMessage());
        }
        self::write($event instanceof Event\WorkerRunningEvent && $event->isWorkerIdle() ? 'idle' : 'event', $entry);
    }
}
