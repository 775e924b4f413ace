<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace Shop;

use JobQueue\Secret;
use JobQueue\Symfony\JobOptions;
use Symfony\Component\Messenger\Attribute\AsMessage;

#[JobOptions(tags: ['customer:{customer}'])]
abstract class CustomerMessage
{
    public function __construct(public int $customer, public string $email) {}
}

#[AsMessage('default')]
final class SendInvoice
{
    public function __construct(public readonly int $customer, private string $email) {}
}

#[AsMessage('default')]
final class SendReceipt extends CustomerMessage {}

#[AsMessage('default')]
final class ChargeCard extends CustomerMessage {}

#[AsMessage('supplier')]
final class SyncAccount extends CustomerMessage {}

#[AsMessage('supplier')]
final class ImportPages extends CustomerMessage
{
    public int $page = 1;
}

#[AsMessage('default')]
final class Deliver
{
    public function __construct(public string $parcel) {}
}

#[AsMessage('default')]
final class ShipOrder extends CustomerMessage {}

#[AsMessage('default')]
final class BookTrip
{
    public function __construct(public string $ending) {}
}

#[AsMessage('default')]
final class ExportData extends CustomerMessage {}

#[AsMessage('default')]
final class BuildReport
{
    public function __construct(public string $fault) {}
}

#[AsMessage('default')]
final class ConnectAccount
{
    public function __construct(public int $customer, public Secret $token) {}
}

#[AsMessage('default')]
final class SignIn
{
    public function __construct(public int $customer, #[\SensitiveParameter] public string $password) {}
}

#[AsMessage('default')]
final class SaveNote
{
    public function __construct(public mixed $value) {}
}

#[AsMessage('default')]
#[JobOptions(unique: '{text}', tags: ['{text}', 'shop'])]
final class PrintLabel
{
    public function __construct(public string $text) {}
}
