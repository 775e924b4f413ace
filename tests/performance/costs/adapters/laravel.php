<?php

/* SPDX-License-Identifier: MIT
 *
 * Usage: laravel.php APPLICATION DSN PUSHES (see ./run)
 */
require "$argv[1]/vendor/autoload.php";

final class SendInvoice implements Illuminate\Contracts\Queue\ShouldQueue
{
    use Illuminate\Foundation\Queue\Queueable;

    public function __construct(public int $id, private string $email, private float $amount) {}
}

$app = require "$argv[1]/bootstrap/app.php";
$app->make(Illuminate\Contracts\Console\Kernel::class)->bootstrap();
config(['queue.default' => 'measured', 'queue.connections.measured' => ['driver' => 'jobqueue', 'dsn' => $argv[2]]]);
foreach (['warm-up', 'measured'] as $round) {
    for ($i = 0; $i < $argv[3]; $i++) {
        SendInvoice::dispatch($i, 'user@example.com', 3.14);
    }
    sys_getloadavg();
}
