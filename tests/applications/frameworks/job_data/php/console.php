<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

// The shop's jobqueue command.

namespace Shop;

use JobQueue\{Console, Queue, Worker};

require __DIR__ . '/jobs.php';

$worker = new Worker(new Queue());
$classes = [
    SendInvoice::class,
    SendReceipt::class,
    SaveNote::class,
    ChargeCard::class,
    SyncAccount::class,
    Deliver::class,
    ShipOrder::class,
    BookTrip::class,
    ExportData::class,
    BuildReport::class,
    ConnectAccount::class,
    SignIn::class,
];
foreach ($classes as $class) {
    $worker->register($class);
}

exit(Console::run($argv, $worker));
