<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\JobInfo;
use JobQueue\State;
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
 * jobqueue keeps a permanently failed message in its original queue, as a "dead" job. This class therefore stores no
 * copy, and lists the dead jobs of the transports that it serves.
 *
 * Messages from other kinds of transport have no dead job, so they wait in this transport's own queue. So do all failed
 * messages if this transport has the setting failure_transport itself.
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
     * @var array<string, true> The jobs that this process has retried or skipped. If it listed them again, retrying all
     *     would never end.
     */
    private array $visited = [];

    /**
     * @var array<string, array<string, string>> For each transport, the ids of the dead jobs that are still to be
     *     listed, oldest first. messenger:failed:retry starts a new listing for each message.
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
            // This is the choice "skip" of messenger:failed:retry, which goes on to reject the message.
            $this->visit($stamp);
        }

        $staysAsDeadJob = $stamp?->dead || $stamp?->failure;

        return $staysAsDeadJob ? $envelope : $this->own->send($envelope);
    }

    /** @return list<Envelope> at most one, and never a dead job */
    public function get(int $fetchSize = 1, mixed ...$arguments): array
    {
        return $this->own->get();
    }

    /** @internal Leaves the job as it is, and omits it from this process's later listings. */
    public function visit(JobStamp $stamp): void
    {
        $stamp->settled = $this->visited[$stamp->id] = true;
    }

    public function ack(Envelope $envelope, mixed ...$arguments): void
    {
        $stamp = Transport::stampOf($envelope);
        $stamp->transport->ack($envelope);
        if ($stamp->failure) {
            $this->visit($stamp);
        }
    }

    public function reject(Envelope $envelope, mixed ...$arguments): void
    {
        $this->ack($envelope);
    }

    /** @return iterable<Envelope> */
    public function all(?int $limit = null, mixed ...$arguments): iterable
    {
        $envelopes = function (): \Generator {
            foreach ($this->own->jobs(State::Ready) as $info) {
                if (!isset($this->visited[$info->id])) {
                    yield $this->own->inspect($info);
                }
            }
            foreach ($this->deadJobs() as $name => [$source, $info]) {
                yield self::envelopeOf($name, $source, $info);
            }
        };

        return $limit === 0 ? [] : new \LimitIterator($envelopes(), 0, $limit ?? -1);
    }

    public function find(mixed $id, mixed ...$arguments): ?Envelope
    {
        foreach (($this->sources)() as $name => $source) {
            $info = $source->info($id);
            if ($info?->state === State::Dead) {
                return self::envelopeOf($name, $source, $info);
            }
        }

        return $this->own->find($id);
    }

    public function getMessageCount(mixed ...$arguments): int
    {
        return $this->own->getMessageCount() +
            array_sum(array_map(static fn(Transport $source) => $source->stats()->dead, ($this->sources)()));
    }

    public function setup(mixed ...$arguments): void
    {
        $this->own->setup();
    }

    /** @return \Generator<string, array{Transport, JobInfo}> keyed by transport name */
    private function deadJobs(): \Generator
    {
        foreach (($this->sources)() as $name => $source) {
            $known = $this->deadIds[$name] ?? [];
            yield from $this->load($name, $source, $known);
            // Jobs may have died since the ids were read.
            $this->deadIds[$name] = self::readDeadIds($source);
            yield from $this->load($name, $source, array_diff_key($this->deadIds[$name], $known));
        }
    }

    /**
     * @param array<string> $ids
     * @return \Generator<string, array{Transport, JobInfo}>
     */
    private function load(string $name, Transport $source, array $ids): \Generator
    {
        foreach ($ids as $id) {
            $info = isset($this->visited[$id]) ? null : $source->info($id);
            if ($info?->state === State::Dead) {
                yield $name => [$source, $info];
            } else {
                unset($this->deadIds[$name][$id]);
            }
        }
    }

    /**
     * The store lists the latest failure first. Retrying in that order would reverse an ordered group.
     *
     * @return array<string, string> each id is its own key
     */
    private static function readDeadIds(Transport $source): array
    {
        $jobs = [];
        foreach ($source->jobs(State::Dead) as $info) {
            $jobs[] = ['id' => $info->id, 'sent' => $info->enqueuedAt->format('Uv')];
        }
        $jobs = array_reverse($jobs); // for those that were sent in the same millisecond
        usort($jobs, static fn(array $a, array $b) => $a['sent'] <=> $b['sent']);

        return array_column($jobs, 'id', 'id');
    }

    /** Adds the stamps from which Messenger's commands take the transport, the time and the error. */
    private static function envelopeOf(string $name, Transport $source, JobInfo $info): Envelope
    {
        $envelope = $source->inspect($info)->with(new SentToFailureTransportStamp($name));
        foreach (array_slice($info->history, 0, -1) as $i => $attempt) {
            $envelope = $envelope->with(new RedeliveryStamp($i + 1, $attempt['ended']));
        }
        $error = self::errorOf($info);

        return $envelope->with(
            new RedeliveryStamp(0, $info->diedAt),
            new ErrorDetailsStamp($error->getClass(), $error->getCode(), $error->getMessage(), $error),
        );
    }

    /** The store has the stack trace in the format of Throwable::getTraceAsString(). */
    private static function errorOf(JobInfo $info): FlattenException
    {
        preg_match('/^(.*):(\d+)$/', $info->lastError['location'] ?? '', $origin);
        $file = $origin[1] ?? '';
        $line = (int) ($origin[2] ?? 0);
        preg_match_all('/^#\d+ (.+?)\((\d+)\): ([^(\n]+)/m', $info->lastError['trace'] ?? '', $frames, PREG_SET_ORDER);
        $code = preg_match('/^' . Transport::ERROR_CODE . '(.+)/', $info->progress['note'] ?? '', $match)
            ? json_decode($match[1])
            : 0;

        return FlattenException::createFromThrowable(
            new \Exception($info->lastError['message'] ?? (string) $info->reason),
        )
            ->setClass($info->lastError['class'] ?? (string) $info->reason)
            ->setCode(is_int($code) || is_string($code) ? $code : 0)
            ->setFile($file)
            ->setLine($line)
            ->setTrace(
                array_map(
                    static fn(array $frame) => [
                        'file' => $frame[1],
                        'line' => (int) $frame[2],
                        'function' => $frame[3],
                    ],
                    $frames,
                ),
                $file,
                $line,
            );
    }
}
