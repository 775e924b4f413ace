<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

// Places the orders on standard input.

namespace Shop;

use JobQueue\{Queue, Secret};

require __DIR__ . '/jobs.php';

placeOrders(function (string $kind, int $customer, string $text): string {
    $queue = new Queue(getenv('JOBQUEUE_DSN'));
    $tags = ["customer:$customer"];
    $receipt = new SendReceipt($customer, $text);
    $parcel = fn($name, $queue = 'default') => [new Deliver(mark($customer, $name)), 'queue' => $queue];

    return match ($kind) {
        'invoice' => $queue->push(new SendInvoice($customer, $text)),
        'receipt' => $queue->push($receipt, tags: $tags, track: true),
        'reminder' => $queue->push(
            $receipt,
            tags: $tags,
            delay: 3600,
            unique: mark($customer, 'key'),
            context: ['by' => mark($customer, 'context')],
        ),
        'charge' => $queue->push(new ChargeCard($customer, $text), tags: $tags),
        'sync' => $queue->push(new SyncAccount($customer, $text), tags: $tags),
        'shipment' => $queue->push(new ShipOrder($customer, $text), tags: $tags),
        'booking' => $queue->push(new BookTrip($text)),
        'export' => $queue->push(new ExportData($customer, $text), tags: $tags),
        'note' => $queue->push(new SaveNote(json_decode($text, true))),
        'meeting' => $queue->push(new SaveNote(new \DateTimeImmutable($text))),
        'label' => $queue->push(new PrintLabel($text), tags: [$text, 'shop']),
        'report' => $queue->push(new BuildReport($text)),
        'secret' => $queue->push(new ConnectAccount($customer, Secret::of($text))),
        'sensitive' => $queue->push(new SignIn($customer, $text)),
        'chain' => $queue->chain(
            [[$receipt, 'tags' => $tags], $parcel('member', 'idle'), $parcel('last')],
            catch: $parcel('catch'),
        ),
        'mailing' => $queue->chain(
            [[$receipt, 'tags' => $tags], [$receipt, 'queue' => 'idle'], $receipt],
            catch: $parcel('catch'),
        ),
        'callback' => $queue->batch([[$receipt, 'tags' => $tags]], then: $parcel('callback', 'idle')),
    };
});
