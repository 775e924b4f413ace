<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Failure;

use JobQueue\ActionIncomplete;
use JobQueue\Symfony\Steps\DeadJobStamp;
use JobQueue\Symfony\Transport;
use JobQueue\Symfony\Transport\Transports;
use Psr\Log\LoggerInterface;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Event\ConsoleTerminateEvent;
use Symfony\Component\Console\Style\SymfonyStyle;

/**
 * Returns dead jobs to their queues for messenger:failed:retry.
 *
 * Jobs that cannot be retried are collected and reported when the command ends. Throwing at once would keep it from
 * retrying the other messages. The number of requeued jobs is reported too, because the command claims that it has
 * handled them.
 *
 * @internal
 */
final class DeadJobRetries
{
    /** @var array<string, string> the reasons, by job id */
    private array $skipped = [];

    private int $requeuedCount = 0;

    public function __construct(private readonly Transports $transports, private readonly LoggerInterface $logger) {}

    public function retry(Transport $transport, string $id): void
    {
        try {
            $wasRequeued = $transport->jobs->requeue($id);
            $this->requeuedCount += (int) $wasRequeued;
            $this->logger->warning(
                $wasRequeued
                    ? 'Message {id} is back in the queue "{queue}", where a worker will handle it.'
                    : 'Message {id} of the queue "{queue}" has been retried or deleted already.',
                ['id' => $id, 'queue' => $transport->queue],
            );
        } catch (ActionIncomplete $e) {
            $this->skip($id, $e->getMessage());
        }
    }

    /** Retries the dead job to which a copy in a failure transport refers. */
    public function retryOriginal(DeadJobStamp $dead): void
    {
        $transport = $this->transports->find($dead->transportName);
        if (!$transport) {
            $this->skip($dead->id, "\"$dead->transportName\" is no longer a jobqueue transport");
        } elseif ($transport->jobs->isCancelled($dead->id)) {
            $this->skip($dead->id, "it was cancelled; to run it, use \"jobqueue retry $dead->id\"");
        } else {
            $this->retry($transport, $dead->id);
        }
    }

    private function skip(string $id, string $reason): void
    {
        $this->skipped[$id] = $reason;
        $this->logger->error('Message {id} was not retried: {error}', ['id' => $id, 'error' => $reason]);
    }

    public function __invoke(ConsoleTerminateEvent $event): void
    {
        $skipped = $this->skipped;
        $requeuedCount = $this->requeuedCount;
        $this->skipped = [];
        $this->requeuedCount = 0;
        if ($event->getCommand()?->getName() !== 'messenger:failed:retry') {
            return;
        }
        $style = (new SymfonyStyle($event->getInput(), $event->getOutput()))->getErrorStyle();
        if ($requeuedCount > 0) {
            $style->writeln("$requeuedCount message(s) went back to their queue, and wait for a worker.");
        }
        foreach ($skipped as $id => $reason) {
            $style->error("Message $id was not retried: $reason");
            $event->setExitCode($event->getExitCode() ?: Command::FAILURE);
        }
    }
}
