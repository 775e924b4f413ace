<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use Symfony\Component\Console\ConsoleEvents;
use Symfony\Component\EventDispatcher\Attribute\AsEventListener;

/** Collects events and sends them at console.terminate. The container creates it only when that event needs it. */
final class Buffer
{
    /** @var list<mixed> */
    public static array $events = [];

    #[AsEventListener(ConsoleEvents::TERMINATE)]
    public function send(): void
    {
        // The events stay, so that a second call shows.
        foreach (self::$events as $event) {
            Ledger::write('note', $event);
        }
    }
}
