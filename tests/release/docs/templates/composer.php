<?php
// SPDX-License-Identifier: MIT
// Template for an application's jobqueue.php, which returns its worker.
// tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
namespace App {
    #[\JobQueue\AsJob('invoice.send')]
    final class SendInvoice
    {
        public function __construct(private int $invoice) {}
        public function handle(): void { echo "invoice $this->invoice\n"; }
    }
}

namespace {
    $load = function (): JobQueue\Worker {
        // SAMPLE
    };
    (new JobQueue\Queue())->push(new App\SendInvoice(7));
    exit($load()->run(stopWhenEmpty: true));
}
