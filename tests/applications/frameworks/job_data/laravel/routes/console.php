<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace Shop;

use Illuminate\Foundation\Auth\User;
use Illuminate\Support\Facades\{Artisan, Bus};
use JobQueue\Secret;

function findUser(int $id): User
{
    return User::find($id) ?? User::forceCreate(['id' => $id, 'name' => '', 'email' => $id, 'password' => '']);
}

function place(string $kind, int $customer, string $text): string
{
    if ($kind === 'chain' || $kind === 'mailing') {
        $parcel = mark($customer, 'catch');
        $later = fn($name) => $kind === 'chain'
            ? new Deliver(mark($customer, $name))
            : new SendReceipt($customer, $text);
        $members = [new SendReceipt($customer, $text), $later('member')->onQueue('idle'), $later('last')];

        return Bus::chain($members)->catch(fn() => record("deliver $parcel"))->dispatch();
    }

    return Bus::dispatch(
        match ($kind) {
            'invoice' => new SendInvoice(findUser($customer), $text),
            'receipt' => new SendReceipt($customer, $text),
            'reminder' => (new SendReceipt($customer, $text))->delay(3600),
            'charge' => new ChargeCard($customer, $text),
            'sync' => new SyncAccount($customer, $text),
            'shipment' => new ShipOrder($customer, $text),
            'booking' => new BookTrip($text),
            'export' => new ExportData($customer, $text),
            'note' => new SaveNote(json_decode($text, true)),
            'meeting' => new SaveNote(new \DateTimeImmutable($text)),
            'label' => new PrintLabel($text),
            'report' => new BuildReport($text),
            'secret' => new ConnectAccount($customer, Secret::of($text)),
            'sensitive' => new SignIn($customer, $text),
            'encrypted' => new EncryptedSignIn($customer, $text),
        },
    );
}

Artisan::command('order', fn() => placeOrders(place(...)))->purpose('Place the orders on standard input');
