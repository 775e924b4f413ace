<?php

/* SPDX-License-Identifier: MIT
 *
 * The trial's producer in the Symfony suite's application, whose messages carry the code of their handler.
 */

namespace Trial;

use App\Run;
use Doctrine\DBAL\Connection;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\DelayStamp;

require __DIR__ . '/workload.php';

function produce_messages(MessageBusInterface $bus, Connection $database, array $names): void
{
    produce($names, function (string $name) use ($bus, $database): void {
        $database->close(); /* as the end of a request does */
        $message = new Run("Trial\\perform('$name')");
        match (kind_of($name)) {
            'delayed' => $bus->dispatch($message, [new DelayStamp(DELAY_SECONDS * 1000)]),
            'committed', 'rolledback' => in_transaction($name, $database, function () use (
                $name,
                $database,
                $bus,
                $message,
            ) {
                $database->insert('orders', ['name' => $name]);
                $bus->dispatch($message);
            }),
            default => $bus->dispatch($message),
        };
    });
}
