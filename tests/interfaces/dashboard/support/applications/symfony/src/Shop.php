<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use JobQueue\Symfony\Steps;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Input\InputInterface;
use Symfony\Component\Console\Output\OutputInterface;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\MessageBusInterface;

/** Dispatches and handles the messages. */
#[AsCommand('shop:dispatch')]
final class Shop extends Command
{
    private const LEDGER = __DIR__ . '/../ledger';

    public function __construct(private readonly MessageBusInterface $bus, private readonly Steps $steps)
    {
        parent::__construct();
        $this->addArgument('job')->addArgument('customer');
    }

    protected function execute(InputInterface $input, OutputInterface $output): int
    {
        $class = "App\\{$input->getArgument('job')}";
        $this->bus->dispatch(new $class((int) $input->getArgument('customer')));

        return self::SUCCESS;
    }

    #[AsMessageHandler]
    public function sendInvoice(SendInvoice $message): void
    {
        file_put_contents(self::LEDGER, "invoice $message->customer\n", FILE_APPEND);
        if (!file_exists(__DIR__ . '/../../repaired')) {
            throw new \RuntimeException('the mail server is down');
        }
    }

    #[AsMessageHandler]
    public function shipOrder(ShipOrder $message): void
    {
        $approver = $this->steps->waitFor('approved');
        file_put_contents(self::LEDGER, "approved by $approver\n", FILE_APPEND);
    }
}
