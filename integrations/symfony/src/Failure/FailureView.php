<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Failure;

use JobQueue\JobInfo;
use JobQueue\State;
use JobQueue\Symfony\JobStamp;
use JobQueue\Symfony\Steps\DeadJobStamp;
use JobQueue\Symfony\Transport;
use Symfony\Component\ErrorHandler\Exception\FlattenException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ErrorDetailsStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;
use Symfony\Component\Messenger\Transport\Receiver\ListableReceiverInterface;
use Symfony\Component\Messenger\Transport\Receiver\MessageCountAwareInterface;
use Symfony\Component\Messenger\Transport\SetupableTransportInterface;
use Symfony\Component\Messenger\Transport\TransportInterface;

/**
 * A jobqueue transport that is configured as a failure transport, for the commands messenger:failed:*.
 *
 * It stores no copy, and lists the dead jobs of the transports that it serves.
 *
 * It also has an ordinary queue, $own, which receives a copy of a failed message in two cases:
 *
 * - The message comes from a transport that is not jobqueue's, so it has no dead job.
 * - This transport has a failure_transport of its own. Workers are then meant to consume it, and they cannot receive
 *   dead jobs.
 *
 * @internal
 */
final class FailureView implements
    TransportInterface,
    ListableReceiverInterface,
    MessageCountAwareInterface,
    SetupableTransportInterface
{
    /**
     * @var array<string, true> The jobs that this process has retried or skipped. They are not listed again, because
     *     messenger:failed:retry continues until the listing is empty.
     */
    private array $visited = [];

    /**
     * A cache of the ids of each transport's dead jobs, oldest first. messenger:failed:retry starts a new listing for
     * each message, which would otherwise read all dead jobs each time.
     *
     * @var array<string, array<string, string>> [transport name => [id => id]]
     */
    private array $deadIds = [];

    /**
     * @internal use TransportFactory
     * @param \Closure(): array<string, Transport> $sources the transports whose dead jobs it lists, by name
     */
    public function __construct(private readonly Transport $own, private readonly \Closure $sources) {}

    public function send(Envelope $envelope, mixed ...$arguments): Envelope
    {
        $stamp = $envelope->last(JobStamp::class);
        if ($stamp?->dead) {
            // The user has chosen "skip" in messenger:failed:retry. That command sends the message again and then
            // rejects the original, which must not delete the dead job.
            $this->visit($stamp);
        }

        $staysAsDeadJob = $stamp?->dead || $stamp?->deadJobError;

        return $staysAsDeadJob ? $envelope : $this->own->send($envelope);
    }

    /** @return list<Envelope> at most one, and never a dead job */
    public function get(int $fetchSize = 1, mixed ...$arguments): array
    {
        return $this->own->get();
    }

    /** @internal Omits the job from this process's later listings, and makes ack() and reject() leave it as it is. */
    public function visit(JobStamp $stamp): void
    {
        $this->visited[$stamp->id] = true;
        $stamp->settled = true;
    }

    public function ack(Envelope $envelope, mixed ...$arguments): void
    {
        $stamp = Transport::stampOf($envelope);
        // After --redispatch, the job may have failed again already, or may have been refused. It must stay.
        if ($stamp->dead && $envelope->last(DeadJobStamp::class)) {
            $this->visit($stamp);
        }
        $this->reject($envelope);
    }

    /** The JobStamp decides whether the job is deleted or kept. */
    public function reject(Envelope $envelope, mixed ...$arguments): void
    {
        $stamp = Transport::stampOf($envelope);
        $hasFailedAgain = $stamp->deadJobError !== null;
        $stamp->transport->ack($envelope);
        // A message that has failed again is kept, and must not be offered for another retry by the same command.
        if ($hasFailedAgain) {
            $this->visit($stamp);
        }
    }

    /** @return iterable<Envelope> */
    public function all(?int $limit = null, mixed ...$arguments): iterable
    {
        return $limit === 0 ? [] : new \LimitIterator($this->unvisitedEnvelopes(), 0, $limit ?? -1);
    }

    public function find(mixed $id, mixed ...$arguments): ?Envelope
    {
        foreach (($this->sources)() as $name => $source) {
            $info = $source->jobs->find($id);
            if ($info?->state === State::Dead) {
                return self::envelopeOf($name, $source, $info);
            }
        }

        return $this->own->find($id);
    }

    public function getMessageCount(mixed ...$arguments): int
    {
        return $this->own->getMessageCount() +
            array_sum(array_map(static fn(Transport $source) => $source->jobs->stats()->dead, ($this->sources)()));
    }

    public function setup(mixed ...$arguments): void
    {
        $this->own->setup();
    }

    /** @return \Generator<int, Envelope> the copies in this transport's own queue, and then the dead jobs */
    private function unvisitedEnvelopes(): \Generator
    {
        foreach ($this->own->jobs->inState(State::Ready) as $info) {
            if (!isset($this->visited[$info->id])) {
                yield $this->own->inspect($info);
            }
        }
        foreach ($this->deadJobs() as $name => [$source, $info]) {
            yield self::envelopeOf($name, $source, $info);
        }
    }

    /**
     * Yields the unvisited dead jobs. It rereads a transport's ids only if the caller gets past the cached ones.
     *
     * @return \Generator<string, array{Transport, JobInfo}> keyed by transport name
     */
    private function deadJobs(): \Generator
    {
        foreach (($this->sources)() as $name => $source) {
            $cachedIds = $this->deadIds[$name] ?? [];
            yield from $this->loadUnvisited($name, $source, $cachedIds);
            // Jobs may have died since the ids were read.
            $this->deadIds[$name] = self::readDeadIds($source);
            yield from $this->loadUnvisited($name, $source, array_diff_key($this->deadIds[$name], $cachedIds));
        }
    }

    /**
     * Yields those of the jobs that are still dead and unvisited, and removes the others from $deadIds.
     *
     * @param array<string> $ids
     * @return \Generator<string, array{Transport, JobInfo}>
     */
    private function loadUnvisited(string $name, Transport $source, array $ids): \Generator
    {
        foreach ($ids as $id) {
            $info = isset($this->visited[$id]) ? null : $source->jobs->find($id);
            if ($info?->state === State::Dead) {
                yield $name => [$source, $info];
            } else {
                unset($this->deadIds[$name][$id]);
            }
        }
    }

    /**
     * Returns the ids of the dead jobs in the order in which they were sent. The store lists the latest failure first,
     * and retrying in that order would reverse messages that have to run in sequence.
     *
     * @return array<string, string> each id is its own key
     */
    private static function readDeadIds(Transport $source): array
    {
        $jobs = [];
        foreach ($source->jobs->inState(State::Dead) as $info) {
            $jobs[] = ['id' => $info->id, 'sent' => $info->enqueuedAt->format('Uv')];
        }
        // The sort is stable, so among jobs that were sent in the same millisecond, the earliest failure comes first.
        $jobs = array_reverse($jobs);
        usort($jobs, static fn(array $a, array $b) => $a['sent'] <=> $b['sent']);

        return array_column($jobs, 'id', 'id');
    }

    /** Adds the stamps from which Messenger's commands take the transport, the time and the error. */
    private static function envelopeOf(string $name, Transport $source, JobInfo $info): Envelope
    {
        $envelope = $source->inspect($info)->with(new SentToFailureTransportStamp($name));
        if ($info->flowId !== null || $source->jobs->hasSteps($info->id)) {
            $envelope = $envelope->with(ListedJobStamp::of(Transport::stampOf($envelope)));
        }
        // Messenger adds a numbered RedeliveryStamp for each retry, and one with the count 0 for the final failure.
        foreach (array_slice($info->history, 0, -1) as $i => $attempt) {
            $envelope = $envelope->with(new RedeliveryStamp($i + 1, $attempt['ended']));
        }
        $error = self::errorOf($info);

        return $envelope->with(
            new RedeliveryStamp(0, $info->diedAt),
            new ErrorDetailsStamp($error->getClass(), $error->getCode(), $error->getMessage(), $error),
        );
    }

    /**
     * Rebuilds the job's last exception from the text in the store. The stored error has a location ("file:line") but
     * no exception code, which the bundle therefore saves in the text of the job's progress.
     */
    private static function errorOf(JobInfo $info): FlattenException
    {
        preg_match('/^(.*):(\d+)$/', $info->lastError['location'] ?? '', $origin);
        $file = $origin[1] ?? '';
        $line = (int) ($origin[2] ?? 0);
        $message = $info->lastError['message'] ?? (string) $info->reason;

        return FlattenException::createFromThrowable(new \Exception($message))
            ->setClass($info->lastError['class'] ?? (string) $info->reason)
            ->setCode(ProgressNote::errorCode($info->progress['note'] ?? ''))
            ->setFile($file)
            ->setLine($line)
            ->setTrace(self::parseTrace($info->lastError['trace'] ?? ''), $file, $line);
    }

    /**
     * Parses lines such as "#0 /app/Handler.php(12): Mailer->send()", from Throwable::getTraceAsString().
     *
     * @return list<array{file: string, line: int, function: string}>
     */
    private static function parseTrace(string $trace): array
    {
        preg_match_all('/^#\d+ (.+?)\((\d+)\): ([^(\n]+)/m', $trace, $frames, PREG_SET_ORDER);

        return array_map(
            static fn(array $frame) => ['file' => $frame[1], 'line' => (int) $frame[2], 'function' => $frame[3]],
            $frames,
        );
    }
}
