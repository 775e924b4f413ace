<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\Internal\QueueInternals;
use JobQueue\JobStop;
use JobQueue\JobTimeout;
use JobQueue\OutcomeUnknown;
use JobQueue\Queue;
use JobQueue\State;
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
 *     maxWait?: int|float|null,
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

    private const VALUES_PER_HOLD = 4;

    /** @var array<array-key, list<string|int>> by queue, the argument of QueueInternals::releaseHolds() */
    private array $holds = [];

    /**
     * By queue and unique key: a push, the time at which it is due, its job, and whether that job makes a repetition
     * unnecessary if it has not started.
     *
     * @var array<string, array{Message, float, string, bool}>
     */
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
        $this->noteResult($message, $held, $id);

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
                    $unique[$i] = [$message, $held];
                }
                yield $held;
            }
        };
        $results = $pushMany($holdEach());
        foreach ($unique as $i => [$message, $held]) {
            if (is_string($results[$i])) {
                $this->noteResult($message, $held, $results[$i]);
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
        // If the release fails, the job must still have time to run before its deadline.
        $deadline = (int) ($message['context']['$deadline'] ?? PHP_INT_MAX);
        $hold = min(self::HOLD_SECONDS, intdiv($deadline - time(), 2));
        if ($hold <= ($message['delay'] ?? 0)) {
            return $message;
        }
        $this->noteHold($message['id'], $hold, $message);
        $message['maxWait'] = null; // It would cut the hold short, so the release applies it.
        $message['delay'] = $hold;

        return $message;
    }

    /** @param Message $message */
    private function noteHold(string $id, int|float $hold, array $message): void
    {
        $this->holds[$message['queue']][] = $id;
        foreach ([$hold, $message['delay'] ?? 0, $message['maxWait'] ?? 0] as $seconds) {
            $this->holds[$message['queue']][] = (int) ceil($seconds * 1000);
        }
        $this->bytes += self::BYTES_PER_HOLD;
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
     * Notes a push that may have to be repeated, because its job can start before the commit. That is so if it was
     * merged into another job, and for a debounced job, which other processes can move at any time.
     *
     * @param Message $message
     * @param Message $held the result of hold()
     */
    private function noteResult(array $message, array $held, string $id): void
    {
        if (!isset($message['unique'])) {
            return;
        }
        $key = "{$message['queue']}\0{$message['unique']}";
        $earlier = $this->repetitions[$key][0] ?? null;
        $delay = $message['delay'] ?? 0;
        $dueAt = microtime(true) + $delay;
        if (($message['onDuplicate'] ?? null) === 'replace') {
            if ($id !== $held['id'] && ($held['delay'] ?? 0) > $delay) {
                $this->noteHold($id, $held['delay'] ?? 0, $message); // The job that it has replaced is held instead.
            }
            // A release would give the job the delay of an earlier push, so only a repetition can set another one.
            $hasNewDelay = $earlier && (($earlier['delay'] ?? 0) !== $delay || !$this->repetitions[$key][3]);
            $this->repetitions[$key] = [$message, $dueAt, $id, !$hasNewDelay];
        } elseif ($id !== $held['id'] && ($this->repetitions[$key][2] ?? null) !== $id) {
            $this->repetitions[$key] = [$message, $dueAt, $id, false];
        }
        if (!$earlier && isset($this->repetitions[$key])) {
            $this->bytes += self::sizeOf($message);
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

    /**
     * Keeps release() from undoing a change. The store cannot tell a job's hold from a new time that happens to be
     * the same.
     */
    public function noteRescheduling(JobChange $change): void
    {
        $hasNewTime = ($change->delay ?? $change->at) !== null;
        foreach ($this->repetitions as $key => [, , $id]) {
            if ($id === $change->id && $hasNewTime) {
                unset($this->repetitions[$key]);
            } elseif ($id === $change->id) {
                $this->repetitions[$key][0]['priority'] = $change->priority;
            }
        }
        foreach ($hasNewTime ? $this->holds : [] as $queue => $values) {
            foreach (array_reverse(array_keys($values, $change->id, strict: true)) as $position) {
                array_splice($this->holds[$queue], $position, self::VALUES_PER_HOLD);
            }
        }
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
    private function repeat(array $message, float $dueAt, string $id, bool $sufficesIfWaiting): void
    {
        $job = $this->store->find($id);
        if ($job?->cancel || $job?->reason === 'cancelled') {
            return; // The cancellation came after the push, so it applies to that too.
        }
        // A job that has yet to start will see the committed data. Repeating the push could overwrite a newer one.
        $isWaiting = $job?->deliveries === 0 && in_array($job->state, [State::Delayed, State::Ready, State::Blocked]);
        if ($sufficesIfWaiting && $isWaiting) {
            return;
        }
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
