<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use Doctrine\DBAL\Connection;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Handler\Acknowledger;
use Symfony\Component\Messenger\Handler\BatchHandlerInterface;
use Symfony\Component\Messenger\Handler\BatchHandlerTrait;

/** Records the note of each message, in batches. Some notes make it fail. */
#[AsMessageHandler]
final class BatchHandler implements BatchHandlerInterface
{
    use BatchHandlerTrait;

    public function __construct(private readonly Connection $db) {}

    public function __invoke(Batched $message, ?Acknowledger $ack = null): mixed
    {
        return $this->handle($message, $ack);
    }

    private function process(array $jobs): void
    {
        Ledger::write('batch', array_column(array_column($jobs, 0), 'note'));
        foreach ($jobs as [$message, $ack]) {
            if ($message->leavesTransactionOpen) {
                $this->db->beginTransaction();
                $this->db->insert('entries', ['id' => $message->note, 'label' => $message->note]);
            }
            Ledger::write('note', $message->note);
            match ($message->note) {
                'nack' => $ack->nack(new \RuntimeException('rejected')),
                'throw' => throw new \RuntimeException('thrown'),
                'hang' => sleep(3600),
                'crash' => posix_kill(getmypid(), SIGKILL),
                default => $ack->ack(),
            };
        }
    }
}
