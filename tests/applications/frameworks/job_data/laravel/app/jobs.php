<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

// The shop in Laravel.

namespace Shop;

use Illuminate\Contracts\Queue\{ShouldBeEncrypted, ShouldQueue};
use Illuminate\Foundation\Auth\User;
use Illuminate\Foundation\Queue\Queueable;
use Illuminate\Support\Facades\Log;
use JobQueue\Laravel\Attributes\Unique;
use JobQueue\Laravel\HasSteps;
use JobQueue\Secret;

abstract class ShopJob implements ShouldQueue
{
    use Queueable;

    public function failed(): void
    {
        record('failure hook');
    }
}

abstract class CustomerJob extends ShopJob
{
    public function __construct(public int $customer, public string $email) {}

    public function tags(): array
    {
        return ["customer:$this->customer"];
    }
}

final class SendInvoice extends ShopJob
{
    public function __construct(public User $customer, protected string $email) {}

    public function handle(): void
    {
        record("invoice {$this->customer->id}");
    }
}

final class SendReceipt extends CustomerJob
{
    public function handle(): void {}
}

final class ChargeCard extends CustomerJob
{
    public function handle(): void
    {
        Log::channel('audit')->warning('line of the audit log');
        Log::channel('payments')->warning('line of the payments log');
        charge(Log::warning(...), $this->customer);
    }
}

final class SyncAccount extends CustomerJob
{
    public $tries = 3;
    public $backoff = 3600;

    public function handle(): void
    {
        callSupplier(Log::warning(...), $this->customer);
    }
}

final class Deliver extends ShopJob
{
    public function __construct(public string $parcel) {}

    public function handle(): string
    {
        return deliver($this->parcel);
    }
}

final class ShipOrder extends CustomerJob
{
    use HasSteps;

    public function handle(): void
    {
        $this->step('address', fn() => mark($this->customer, 'step'));
        $this->callAll('parcels', [
            new Deliver(mark($this->customer, 'delivered')),
            new Deliver(mark($this->customer, 'refused')),
            (new Deliver(mark($this->customer, 'child')))->onQueue('idle'),
        ]);
    }
}

final class BookTrip extends ShopJob
{
    use HasSteps;

    public $tries = 2; // A job with steps does not take the worker's.

    public function __construct(public string $ending) {}

    public function handle(): void
    {
        book($this->step(...), $this->fail(...), $this->ending);
    }
}

final class ExportData extends CustomerJob
{
    public function handle(): void
    {
        export();
    }
}

final class BuildReport extends ShopJob
{
    public function __construct(public string $fault) {}

    public function handle(): void
    {
        buildReport($this->fault);
    }
}

final class ConnectAccount extends ShopJob
{
    public function __construct(public int $customer, public Secret $token) {}

    public function handle(): void
    {
        connect(Log::warning(...), $this->token->reveal());
    }
}

final class SignIn extends ShopJob
{
    public function __construct(public int $customer, #[\SensitiveParameter] public string $password) {}

    public function handle(): void
    {
        signIn($this->customer, $this->password);
    }
}

final class EncryptedSignIn extends ShopJob implements ShouldBeEncrypted
{
    public function __construct(public int $customer, public string $password) {}

    public function handle(): void
    {
        Log::warning("signing in with $this->password");
        signIn($this->customer, $this->password);
    }
}

final class SaveNote extends ShopJob
{
    public function __construct(public mixed $value) {}

    public function handle(): void
    {
        saveNote($this->value);
    }
}

#[Unique]
final class PrintLabel extends ShopJob
{
    public function __construct(public string $text) {}

    public function tags(): array
    {
        return [$this->text, 'shop'];
    }

    public function uniqueId(): string
    {
        return $this->text;
    }

    public function handle(): void {}
}
