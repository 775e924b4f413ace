<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace Shop;

use JobQueue\Symfony\Steps;
use Psr\Log\LoggerInterface;
use Symfony\Component\EventDispatcher\Attribute\AsEventListener;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\{WorkerMessageFailedEvent, WorkerRunningEvent};
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** The shop in Symfony. */
final class Handlers
{
    public function __construct(
        private Steps $steps,
        private LoggerInterface $logger,
        private LoggerInterface $auditLogger,
        private LoggerInterface $paymentsLogger,
    ) {}

    #[AsEventListener]
    public function noteFailure(WorkerMessageFailedEvent $event): void
    {
        if (!$event->willRetry()) {
            record('failure hook');
        }
    }

    /** messenger:consume has no --stop-when-empty. */
    #[AsEventListener]
    public function stopWhenEmpty(WorkerRunningEvent $event): void
    {
        if ($event->isWorkerIdle() && in_array('messenger:consume', $_SERVER['argv'], true)) {
            $event->getWorker()->stop();
        }
    }

    #[AsMessageHandler]
    public function sendInvoice(SendInvoice $message): void
    {
        record("invoice $message->customer");
    }

    #[AsMessageHandler]
    public function sendReceipt(SendReceipt $message): void {}

    #[AsMessageHandler]
    public function saveNote(SaveNote $message): void
    {
        saveNote($message->value);
    }

    #[AsMessageHandler]
    public function chargeCard(ChargeCard $message): void
    {
        $this->auditLogger->warning('line of the audit log');
        $this->paymentsLogger->warning('line of the payments log');
        charge($this->logger->warning(...), $message->customer);
    }

    #[AsMessageHandler]
    public function syncAccount(SyncAccount $message): void
    {
        callSupplier($this->logger->warning(...), $message->customer);
    }

    #[AsMessageHandler]
    public function importPages(ImportPages $message): void
    {
        callSupplier($this->logger->warning(...), $message->customer, $message->page++);
    }

    #[AsMessageHandler]
    public function deliver(Deliver $message): string
    {
        return deliver($message->parcel);
    }

    #[AsMessageHandler]
    public function shipOrder(ShipOrder $message): void
    {
        $this->steps->step('address', fn() => mark($message->customer, 'step'));
        $this->steps->callAll('parcels', [
            new Deliver(mark($message->customer, 'delivered')),
            new Deliver(mark($message->customer, 'refused')),
            new Envelope(new Deliver(mark($message->customer, 'child')), [new TransportNamesStamp('idle')]),
        ]);
    }

    #[AsMessageHandler]
    public function bookTrip(BookTrip $message): void
    {
        book($this->steps->step(...), $this->steps->fail(...), $message->ending);
    }

    #[AsMessageHandler]
    public function exportData(ExportData $message): void
    {
        export();
    }

    #[AsMessageHandler]
    public function buildReport(BuildReport $message): void
    {
        buildReport($message->fault);
    }

    #[AsMessageHandler]
    public function connectAccount(ConnectAccount $message): void
    {
        connect($this->logger->warning(...), $message->token->reveal());
    }

    #[AsMessageHandler]
    public function signIn(SignIn $message): void
    {
        signIn($message->customer, $message->password);
    }
}
