<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use Doctrine\ORM\EntityManagerInterface;
use JobQueue\Symfony\Steps;
use Symfony\Component\EventDispatcher\Attribute\AsEventListener;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;

/** Runs tests/support/saga/saga.php with Doctrine ORM. */
final class Books
{
    public function __construct(private readonly EntityManagerInterface $entities, private readonly Steps $steps) {}

    #[AsMessageHandler]
    public function placeOrder(PlaceOrder $message): void
    {
        (new \Saga($this->steps->job(), $this->book(...)))->placeOrder($this->steps, $message->order);
    }

    #[AsMessageHandler]
    public function checkOrder(CheckOrder $message): void
    {
        (new \Saga($this->steps->job(), $this->book(...)))->checkOrder($message->order);
    }

    #[AsEventListener]
    public function reportFailure(WorkerMessageFailedEvent $event): void
    {
        $message = $event->getEnvelope()->getMessage();
        if ($message instanceof PlaceOrder && !$event->willRetry()) {
            \Saga::reportFailure($message->order, $event->getThrowable());
        }
    }

    /** A fault leaves either a closed entity manager, or an entity that the next flush would store. */
    private function book(string $row, \Closure $fault): void
    {
        $this->entities->persist(new Entry($row));
        if (preg_match('/ (charge|refund) /', $row)) {
            $this->entities->wrapInTransaction(function () use ($fault): void {
                $this->entities->flush();
                $fault();
            });
        } else {
            $fault();
            $this->entities->flush();
        }
    }
}
