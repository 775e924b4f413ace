--TEST--
A worker's declared limit is stored when it runs, and an operator's change stands until it changes (rule U11)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker};

function run_worker(string $dsn, int $concurrency): void
{
    $queue = new Queue($dsn);
    (new Worker($queue, processes: 0, output: 'quiet'))
        ->limit('default', 'shop:*', concurrency: $concurrency)
        ->run(stopWhenEmpty: true);
    foreach ($queue->limits() as $limit) {
        echo "{$limit['group']}: {$limit['concurrency']}\n";
    }
}

$dsn = store();
run_worker($dsn, 2);
(new Queue($dsn))->limit('default', 'shop:*', concurrency: 9);
run_worker($dsn, 2);
run_worker($dsn, 3);

$worker = (new Worker(new Queue($dsn)))->limit('default', name: 'mail', rate: 1, note: 'the quota');
print_exception(fn () => $worker->limit('default', name: 'mail', concurrency: 1));
print_exception(fn () => $worker->limit('default', tag: 'a', rates: 1));
?>
--EXPECT--
shop:*: 2
warning: the limit for shop:* in queue "default" is not as configured, because it was set or removed by hand; use "jobqueue limit" to change it
shop:*: 9
shop:*: 3
ValueError: a limit for these jobs of queue "default" is already declared; give all of its options in one call
ValueError: unknown option "rates", did you mean "rate"?
