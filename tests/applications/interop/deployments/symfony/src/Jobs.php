<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use Symfony\Component\Console\Attribute\Argument;
use Symfony\Component\Console\Attribute\AsCommand;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\MessageBusInterface;

#[AsCommand('app:push')]
final class Jobs
{
    public function __construct(private MessageBusInterface $bus) {}

    public function __invoke(#[Argument] string $name): int
    {
        $this->bus->dispatch((object) ['name' => $name]);

        return 0;
    }

    #[AsMessageHandler]
    public function handle(\stdClass $message): void
    {
        run_job($message->name);
    }
}
