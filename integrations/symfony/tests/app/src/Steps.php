<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use Doctrine\DBAL\Connection;
use Doctrine\DBAL\Exception;
use Doctrine\DBAL\Platforms\PostgreSQLPlatform;
use Doctrine\ORM\EntityManagerInterface;
use Symfony\Component\EventDispatcher\Attribute\AsEventListener;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

/** Runs the jobs of tests/support/isolation/misbehaving_jobs.py. */
final class Steps implements MiddlewareInterface
{
    public function __construct(private readonly Connection $db, private readonly EntityManagerInterface $entities) {}

    #[AsMessageHandler]
    public function __invoke(Misbehaving $job): void
    {
        Ledger::write('note', $job->label);
        $this->run($job, 'steps');
    }

    public function handle(Envelope $envelope, StackInterface $stack): Envelope
    {
        $envelope = $stack->next()->handle($envelope, $stack);
        $envelope->last(ReceivedStamp::class) && $this->run($envelope->getMessage(), 'cleanup');

        return $envelope;
    }

    #[AsEventListener]
    public function onHandled(WorkerMessageHandledEvent $event): void
    {
        $this->run($event->getEnvelope()->getMessage(), 'listener');
    }

    #[AsEventListener]
    public function onFailed(WorkerMessageFailedEvent $event): void
    {
        $event->willRetry() || $this->run($event->getEnvelope()->getMessage(), 'on_failure');
    }

    private function run(object $job, string $part): void
    {
        foreach ($job instanceof Misbehaving ? array_filter(explode(' ', $job->parts[$part])) : [] as $step) {
            match ($step) {
                'write' => $this->write($job->label),
                'insert' => $this->db->insert('entries', ['id' => uniqid('', true), 'label' => $job->label]),
                'select' => $this->db->fetchAllAssociative('SELECT * FROM entries'),
                'begin' => $this->db->beginTransaction(),
                // Without auto-commit, a transaction is open already, and only Doctrine can nest another in it.
                'raw_begin' => $this->db->isAutoCommit()
                    ? $this->db->executeStatement('BEGIN')
                    : $this->db->beginTransaction(),
                'native_begin' => ($this->db->isAutoCommit()
                    ? $this->db->getNativeConnection()
                    : $this->db
                )->beginTransaction(),
                'caught_error' => $this->ignoringErrors("INSERT INTO entries (id, label) VALUES ('x', NULL)"),
                'add' => $this->entities->persist(new Entry($job->label)),
                'failed_flush' => $this->write($job->label, id: 'taken'),
                'kill_session' => $this->ignoringErrors(
                    $this->db->getDatabasePlatform() instanceof PostgreSQLPlatform
                        ? 'SELECT pg_terminate_backend(pg_backend_pid())'
                        : 'KILL CONNECTION_ID()',
                ),
                'alarm' => pcntl_alarm(1),
                'pause' => time_nanosleep(1, 200_000_000) === true || throw new \RuntimeException('woken early'),
                'throw' => throw new \RuntimeException('boom'),
                'fail' => throw new UnrecoverableMessageHandlingException('boom'),
            };
        }
    }

    private function write(string $label, string $id = ''): void
    {
        $this->entities->persist(new Entry($label, $id));
        $this->entities->flush();
        $this->db->isAutoCommit() || $this->db->commit();
    }

    private function ignoringErrors(string $sql): void
    {
        try {
            $this->db->executeStatement($sql);
        } catch (Exception) {
        }
    }
}
