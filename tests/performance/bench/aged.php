<?php

/* SPDX-License-Identifier: MIT
 *
 * Compares the speed of single operations on a small store and on an aged one: a store with many old jobs in every
 * state and many queues. Both are filled through the public API, so this does not depend on any schema.
 */
use JobQueue\{Job, Queue, Worker};

final class AgedStore
{
    public const ROUNDS = 100;
    private const DAY = 86_400;
    private Queue $queue;
    /** @var array<string, list<string>> for each state, ROUNDS ids spread evenly over the measured queue */
    private array $ids = [];

    /* The measured queue gets 80% of the jobs. There is one other queue for every 200 jobs. */
    public function __construct(string $dsn, int $jobs)
    {
        $this->queue = new Queue($dsn, ['readTimeout' => 60]);
        $tenth = intdiv($jobs, 10);
        $dead = max(self::ROUNDS, intdiv($jobs, 50));
        $this->fill('done', 2 * $tenth - $dead, fn() => ['track' => true]);
        $this->fill('dead', $dead, fn() => []);
        ini_set('error_log', '/dev/null'); /* the worker logs every dead job */
        (new Worker($this->queue, output: 'quiet', stopWhenEmpty: true, keepDone: self::DAY))
            /* The child reads each dead job from the store to report it. Unless the application has
             * opened the connection, as queues() does, the child reconnects every time. */
            ->on('child.started', fn() => $this->queue->queues())
            ->handle('done', fn() => null)
            ->handle('dead', fn(Job $job) => $job->fail('aged'))
            ->run([QUEUE]);
        ini_restore('error_log');
        $this->fill('ready', 3 * $tenth, fn() => []);
        $this->fill('delayed', 3 * $tenth, fn(int $i) => ['delay' => self::DAY + $i]);
        $this->fill(
            'other',
            2 * $tenth,
            fn(int $i) => ['queue' => 'tenant' . intdiv($i, 40), 'delay' => ($i % 2) * self::DAY],
        );
    }

    private function fill(string $state, int $count, callable $options): void
    {
        $jobs = (function () use ($state, $count, $options) {
            for ($i = 0; $i < $count; $i++) {
                yield [$state, payload($i)] + $options($i) + ['queue' => QUEUE];
            }
        })();
        $pushed = 0;
        $this->queue->pushMany($jobs, function (array $ids) use ($state, $count, &$pushed): void {
            foreach ($ids as $id) {
                if ($id instanceof Throwable) {
                    throw $id;
                }
                if (++$pushed % intdiv($count, self::ROUNDS) === 0) {
                    $this->ids[$state][] = $id;
                }
            }
        });
    }

    /** @return array<string, callable> the operations of one round, in order; each returns a true value if it worked */
    public function operations(int $round): array
    {
        $queue = $this->queue;
        $old = array_map(fn(array $ids) => $ids[$round], $this->ids);
        $reserved = new stdClass();
        return [
            'push' => fn() => $queue->push('new', payload($round), queue: QUEUE),
            'push_id' => fn() => $queue->push('new', payload($round), queue: QUEUE, id: "id$round"),
            'push_unique' => fn() => $queue->push('new', payload($round), queue: QUEUE, unique: "key$round"),
            'find' => fn() => $queue->find($old['ready']) && $queue->find($old['other']),
            'find_missing' => fn() => $queue->find("missing$round") === null,
            'wait' => fn() => $queue->wait($old['done'], 1) === null,
            'cancel' => fn() => $queue->cancel($old['ready']) && $queue->cancel($old['delayed']),
            'reserve' => fn() => ($reserved->job = $queue->reserve(QUEUE)),
            'settle' => fn() => $reserved->job->done() === null,
            ...$round % 2
                ? ['retry' => fn() => $queue->retry($old['dead'])]
                : ['delete' => fn() => $queue->delete($old['dead'])],
        ];
    }
}

/* Returns the milliseconds of every operation. The stores alternate, so that changing load affects both. */
function compare_aged(string $smallDsn, string $agedDsn, string $jobs): array
{
    $stores = ['small' => new AgedStore($smallDsn, 1_000), 'aged' => new AgedStore($agedDsn, (int) $jobs)];
    $times = [];
    for ($round = 0; $round < AgedStore::ROUNDS; $round++) {
        foreach ($stores as $size => $store) {
            foreach ($store->operations($round) as $name => $operation) {
                $start = hrtime(true);
                if (!$operation()) {
                    throw new RuntimeException("$name gave a wrong result on the $size store");
                }
                $times["{$size}_$name"][] = (hrtime(true) - $start) / 1e6;
            }
        }
    }
    return $times;
}
