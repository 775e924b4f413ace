<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\Internal\QueueInternals;
use JobQueue\JobStop;
use JobQueue\JobTimeout;
use JobQueue\OutcomeUnknown;
use JobQueue\Queue;
use JobQueue\StoreException;
use Psr\Log\LoggerInterface;

/**
 * The jobs that were pushed to one Redis store during the application's transaction (rule B15).
 *
 * Each is stored at once, so that an outage fails the dispatch and a kill loses nothing. A delay, its "hold", keeps it
 * from starting before its data is committed. The adapter calls release() when the transaction has ended in any way.
 *
 * @internal
 * @phpstan-type Message array{
 *     job: string,
 *     payload: mixed,
 *     queue: string,
 *     id: ?string,
 *     delay?: int|float|null,
 *     unique?: ?string,
 *     onDuplicate?: ?string,
 *     context?: array<string, string>,
 *     ...<string, mixed>
 * }
 */
final class HeldJobs
{
    private const HOLD_SECONDS = 300;

    /** Beyond this size, the jobs are released early. It is enough for about 50,000. */
    private const MAX_BYTES = 8 << 20;

    /** About how much memory it takes to note a hold, and a repetition besides its texts. */
    private const BYTES_PER_HOLD = 160;
    private const BYTES_PER_REPETITION = 2048;

    private const VALUES_PER_HOLD = 3;

    /** @var array<array-key, list<string|int>> by queue, the argument of QueueInternals::releaseHolds() */
    private array $holds = [];

    /** @var array<string, array{Message, float}> by queue and unique key, a push and the time at which it is due */
    private array $repetitions = [];

    private int $bytes = 0;

    /** @param \Closure(Message): string $push pushes a job to $store, and returns its id */
    public function __construct(
        private readonly Queue $store,
        private readonly \Closure $push,
        private readonly LoggerInterface $logger,
    ) {}

    /** @param Message $message the arguments of Queue::push(), by name */
    public function push(array $message): string
    {
        $this->releaseIfLarge();
        $held = $this->hold($message);
        try {
            $id = ($this->push)($held);
        } catch (StoreException $e) {
            // Nothing was stored. Trying to release the job would only make the caller wait for the outage again.
            $this->forgetLastHold($held);
            throw $e;
        }
        $this->noteResult($message, $held['id'], $id);

        return $id;
    }

    /**
     * @param iterable<int, Message> $messages
     * @param \Closure(iterable<Message>): list<string|\Throwable> $pushMany returns an id or an error for each job
     * @return list<string|\Throwable>
     */
    public function pushMany(iterable $messages, \Closure $pushMany): array
    {
        $this->releaseIfLarge();
        $unique = [];
        $holdEach = function () use ($messages, &$unique): \Generator {
            foreach ($messages as $i => $message) {
                $held = $this->hold($message);
                if (isset($message['unique'])) {
                    $unique[$i] = [$message, $held['id']];
                }
                yield $held;
            }
        };
        $results = $pushMany($holdEach());
        foreach ($unique as $i => [$message, $ownId]) {
            if (is_string($results[$i])) {
                $this->noteResult($message, $ownId, $results[$i]);
            }
        }

        return $results;
    }

    /**
     * Returns the message with an id and its hold. The job is noted before its push, so that it is also released if
     * the push stores it and then throws.
     *
     * @param Message $message
     * @return Message
     */
    private function hold(array $message): array
    {
        $message['id'] ??= QueueInternals::newJobId($this->store, $message['queue']);
        $delay = $message['delay'] ?? 0;
        // If the release fails, the job must still have time to run before its deadline.
        $deadline = (int) ($message['context']['$deadline'] ?? PHP_INT_MAX);
        $hold = min(self::HOLD_SECONDS, intdiv($deadline - time(), 2));
        if ($hold > $delay) {
            $message['delay'] = $hold;
            $this->holds[$message['queue']] ??= [];
            array_push($this->holds[$message['queue']], $message['id'], $hold * 1000, (int) ceil($delay * 1000));
            $this->bytes += self::BYTES_PER_HOLD;
        }

        return $message;
    }

    /** @param Message $held */
    private function forgetLastHold(array $held): void
    {
        $holds = $this->holds[$held['queue']] ?? [];
        if (($holds[count($holds) - self::VALUES_PER_HOLD] ?? null) === $held['id']) {
            $this->holds[$held['queue']] = array_slice($holds, 0, -self::VALUES_PER_HOLD);
        }
    }

    /**
     * Notes a push that has to be repeated. One that was merged into another job must be, because that job can start
     * before the commit. So must a debounced push, whose job other processes can move at any time.
     *
     * @param Message $message
     */
    private function noteResult(array $message, ?string $ownId, string $returnedId): void
    {
        if (!isset($message['unique'])) {
            return;
        }
        $key = "{$message['queue']}\0{$message['unique']}";
        $isDebounced = ($message['onDuplicate'] ?? null) === 'replace';
        $isNew = !isset($this->repetitions[$key]);
        // Of several pushes with one key, the last debounced one counts, and otherwise the first.
        if ($isDebounced || ($isNew && $returnedId !== $ownId)) {
            $this->repetitions[$key] = [$message, microtime(true) + ($message['delay'] ?? 0)];
            $this->bytes += $isNew ? self::sizeOf($message) : 0;
        }
    }

    /** @param Message $message */
    private static function sizeOf(array $message): int
    {
        $bytes = self::BYTES_PER_REPETITION;
        array_walk_recursive($message, static function (mixed $value) use (&$bytes): void {
            $bytes += is_string($value) ? strlen($value) : 0;
        });

        return $bytes;
    }

    private function releaseIfLarge(): void
    {
        if ($this->bytes > self::MAX_BYTES) {
            $this->release();
        }
    }

    /** Lets the jobs start. A failure is only logged: the transaction is over, and the jobs are stored. */
    public function release(): void
    {
        $repetitions = $this->repetitions;
        $holds = array_filter($this->holds);
        $this->repetitions = $this->holds = [];
        $this->bytes = 0;

        // These come first, so that the duplicate of a job that is held here is merged into it again.
        $this->tryEach(
            $repetitions,
            fn(array $repetition) => $this->repeat(...$repetition),
            'Cannot repeat the unique or debounced dispatches of a database transaction, so their jobs may have ' .
                'started before its end, or may start late',
        );
        $this->tryEach(
            $holds,
            fn(array $values, int|string $queue) => QueueInternals::releaseHolds($this->store, "$queue", $values),
            'Cannot release the jobs that were held for a database transaction, so they start up to five minutes late',
        );
    }

    /** @param Message $message */
    private function repeat(array $message, float $dueAt): void
    {
        $message['id'] = null; // The first push may have used it.
        $message['delay'] = max(0, $dueAt - microtime(true));
        ($this->push)($message);
    }

    /**
     * @template T
     * @param array<T> $items
     * @param \Closure(T, array-key): mixed $write
     */
    private function tryEach(array $items, \Closure $write, string $consequence): void
    {
        $error = null;
        foreach ($items as $key => $item) {
            try {
                $write($item, $key);
            } catch (JobTimeout | JobStop $e) {
                throw $e; // The worker is interrupting the job that has ended the transaction.
            } catch (StoreException | OutcomeUnknown $error) {
                break; // Each further write could take as long as the connection's timeout.
            } catch (\Throwable $error) {
                continue;
            }
        }
        if ($error) {
            try {
                $this->logger->error("$consequence: {$error->getMessage()}", ['exception' => $error]);
            } catch (\Throwable) {
                // The log may be in the same Redis. An exception would make a committed transaction look failed.
            }
        }
    }
}
