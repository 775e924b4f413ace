<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace Shop;

use JobQueue\Secret;
use JobQueue\Symfony\JobOptions;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Messenger\Stamp\{DelayStamp, TransportMessageIdStamp};
use Symfony\Component\Messenger\{Envelope, MessageBusInterface};

#[AsCommand('order', 'Place the orders on standard input')]
final class OrderCommand
{
    public function __construct(private MessageBusInterface $bus) {}

    public function __invoke(): int
    {
        placeOrders($this->place(...));

        return 0;
    }

    private function place(string $kind, int $customer, string $text): string
    {
        $message = match ($kind) {
            'invoice' => new SendInvoice($customer, $text),
            'receipt' => new SendReceipt($customer, $text),
            'reminder' => new Envelope(new SendReceipt($customer, $text), [
                new DelayStamp(3_600_000),
                new JobOptions(unique: mark($customer, 'key')),
            ]),
            'charge' => new ChargeCard($customer, $text),
            'sync' => new SyncAccount($customer, $text),
            'import' => new ImportPages($customer, $text),
            'shipment' => new ShipOrder($customer, $text),
            'booking' => new BookTrip($text),
            'export' => new ExportData($customer, $text),
            'note' => new SaveNote(json_decode($text, true)),
            'meeting' => new SaveNote(new \DateTimeImmutable($text)),
            'label' => new PrintLabel($text),
            'report' => new BuildReport($text),
            'secret' => new ConnectAccount($customer, Secret::of($text)),
            'sensitive' => new SignIn($customer, $text),
        };

        return (string) $this->bus->dispatch($message)->last(TransportMessageIdStamp::class)->getId();
    }
}
