<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

// The shop in plain PHP.

namespace Shop;

use JobQueue\{AsJob, Job, Secret};

require __DIR__ . '/vendor/autoload.php';
require __DIR__ . '/services.php';

abstract class ShopJob
{
    public function failed(): void
    {
        record('failure hook');
    }
}

abstract class CustomerJob extends ShopJob
{
    public function __construct(protected int $customer, protected string $email) {}
}

#[AsJob('invoice.send')]
final class SendInvoice extends CustomerJob
{
    public function handle(): void
    {
        record("invoice $this->customer");
    }
}

#[AsJob('receipt.send')]
final class SendReceipt extends CustomerJob
{
    public function handle(): string
    {
        return mark($this->customer, 'result');
    }
}

#[AsJob('card.charge')]
final class ChargeCard extends CustomerJob
{
    public function handle(Job $job): void
    {
        charge($job->log(...), $this->customer);
    }
}

#[AsJob('account.sync', tries: 3, backoff: 3600)]
final class SyncAccount extends CustomerJob
{
    public function handle(Job $job): void
    {
        callSupplier($job->log(...), $this->customer);
    }
}

#[AsJob('parcel.deliver')]
final class Deliver extends ShopJob
{
    public function __construct(private string $parcel) {}

    public function handle(): string
    {
        return deliver($this->parcel);
    }
}

#[AsJob('order.ship')]
final class ShipOrder extends CustomerJob
{
    public function handle(Job $job): void
    {
        $job->step('address', fn() => mark($this->customer, 'step'));
        $job->callAll('parcels', [
            new Deliver(mark($this->customer, 'delivered')),
            new Deliver(mark($this->customer, 'refused')),
            [new Deliver(mark($this->customer, 'child')), 'queue' => 'idle'],
        ]);
    }
}

#[AsJob('trip.book', backoff: 0)]
final class BookTrip extends ShopJob
{
    public function __construct(private string $ending) {}

    public function handle(Job $job): void
    {
        book($job->step(...), $job->fail(...), $this->ending);
    }
}

#[AsJob('data.export')]
final class ExportData extends CustomerJob
{
    public function handle(): void
    {
        export();
    }
}

#[AsJob('report.build')]
final class BuildReport extends ShopJob
{
    public function __construct(private string $fault) {}

    public function handle(): void
    {
        buildReport($this->fault);
    }
}

#[AsJob('account.connect')]
final class ConnectAccount extends ShopJob
{
    public function __construct(private int $customer, private Secret $token) {}

    public function handle(Job $job): void
    {
        connect($job->log(...), $this->token->reveal());
    }
}

#[AsJob('account.sign-in')]
final class SignIn extends ShopJob
{
    public function __construct(private int $customer, #[\SensitiveParameter] private string $password) {}

    public function handle(): void
    {
        signIn($this->customer, $this->password);
    }
}

#[AsJob('note.save')]
final class SaveNote extends ShopJob
{
    public function __construct(public mixed $value) {}

    public function handle(): void
    {
        saveNote($this->value);
    }
}

#[AsJob('label.print', unique: 'text')]
final class PrintLabel extends ShopJob
{
    public function __construct(public string $text) {}

    public function handle(): void {}
}
