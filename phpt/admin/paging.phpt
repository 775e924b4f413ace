--TEST--
Pagination continues after the job at the cursor has been removed (rules N1, F4)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, State};

// Completes all jobs up to $last, like a worker that drains the queue while it is being listed.
function complete_until(Queue $queue, string $queueName, string $last): void
{
    while (($job = $queue->reserve($queueName)) && $job->id !== $last) {
        $job->done();
    }
    $job->done();
}

foreach ([store(), 'memory:'] as $dsn) {
    $queue = new Queue($dsn);
    $push = fn (int $from, int $to, string $name) => $queue->pushMany(array_map(fn ($i) => ['n', null, 'queue' => $name, 'id' => sprintf('%s%02d', $name, $i)], range($from, $to)));
    $push(1, 50, 'ready');
    $seen = [];
    for ($after = null; $page = $queue->jobs('ready', State::Ready, 10, $after); $after = end($page)->cursor) {
        $seen[] = $page[0]->id . '-' . end($page)->id . ' ' . count($page);
        complete_until($queue, 'ready', end($page)->id);
    }
    echo implode(', ', $seen), "\n";
    // The last page's cursor finds jobs that were pushed later.
    $push(51, 52, 'ready');
    echo implode(' ', array_map(fn ($info) => $info->id, $queue->jobs('ready', State::Ready, 10, $after))), "\n";

    $push(1, 50, 'dead');
    while ($job = $queue->reserve('dead')) {
        $job->fail('x');
    }
    $seen = [];
    for ($after = null; $page = $queue->jobs('dead', 'dead', limit: 10, after: $after); $after = end($page)->cursor) {
        $seen[] = $page[0]->id . '-' . end($page)->id . ' ' . count($page);
        echo 'deleted: ', $queue->delete([end($page)->id, end($page)->id]), "\n"; // a repeated id counts once
    }
    echo implode(', ', $seen), "\n";
    show('dead', $queue->stats('dead')->dead);
    print_exception(fn () => (new Queue($dsn))->jobs('dead', 'dead', after: 'dead01'));
    print_exception(fn () => $queue->jobs('dead', 'dead', after: 'never'));
    print_exception(fn () => $queue->delete(['never', 'never']));
}
?>
--EXPECT--
ready01-ready10 10, ready11-ready20 10, ready21-ready30 10, ready31-ready40 10, ready41-ready50 10
ready51 ready52
deleted: 1
deleted: 1
deleted: 1
deleted: 1
deleted: 1
dead50-dead41 10, dead40-dead31 10, dead30-dead21 10, dead20-dead11 10, dead10-dead01 10
dead: 45
ValueError: after: invalid cursor (use the cursor of a listed job, not its id)
ValueError: after: invalid cursor (use the cursor of a listed job, not its id)
JobQueue\ActionIncomplete: 0 deleted, 1 skipped: cannot delete job "never": it does not exist
ready01-ready10 10, ready11-ready20 10, ready21-ready30 10, ready31-ready40 10, ready41-ready50 10
ready51 ready52
deleted: 1
deleted: 1
deleted: 1
deleted: 1
deleted: 1
dead50-dead41 10, dead40-dead31 10, dead30-dead21 10, dead20-dead11 10, dead10-dead01 10
dead: 45
ValueError: after: invalid cursor (use the cursor of a listed job, not its id)
ValueError: after: invalid cursor (use the cursor of a listed job, not its id)
JobQueue\ActionIncomplete: 0 deleted, 1 skipped: cannot delete job "never": it does not exist
