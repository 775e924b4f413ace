<?php

/* SPDX-License-Identifier: MIT
 *
 * The PHP half of ./dev demo: demo.php push DSN | work DSN LEDGER | remaining DSN | flow DSN | flow-work DSN |
 * flow-result DSN ID | order DSN | order-work DSN LEDGER | order-result DSN ID. LEDGER is a file that gets a line for
 * each job or step that succeeded.
 */
use JobQueue\{Job, Queue, Step, Worker};

[, $command, $dsn] = $argv;
$queue = new Queue($dsn);

/* Sleeps briefly, so that both processes receive jobs. */
function greet(string $ledger, Job $job, array $payload): void
{
    if ($payload['to'] === 'a flaky service' && $job->attempt === 1) {
        throw new RuntimeException('the service did not respond');
    }
    usleep(30_000);
    printf("  PHP process %d says hello to %s (attempt %d)\n", getmypid(), $payload['to'], $job->attempt);
    file_put_contents($ledger, $job->id . "\n", FILE_APPEND);
}

function ship(string $ledger, Job $job, int $order): string
{
    printf("  PHP process %d runs the handler from the top (run %d)\n", getmypid(), $job->deliveries);
    $job->step('charge', function () use ($ledger): string {
        echo "    charges the card\n";
        file_put_contents($ledger, "charge\n", FILE_APPEND);
        return 'ch_1';
    });
    $job->step('pack', function (Step $step) use ($job, $ledger): void {
        for ($item = ($step->cursor ?? 0) + 1; $item <= 4; $item++) {
            if ($item === 3 && $job->deliveries === 1) {
                echo "    is killed with SIGKILL\n";
                exec('kill -KILL ' . getmypid());
            }
            echo "    packs item $item of 4\n";
            file_put_contents($ledger, "pack-$item\n", FILE_APPEND);
            $step->checkpoint($item);
        }
    });
    $label = $job->call('label', 'label.print', ['order' => $order], queue: 'python');
    echo "    has $label from Python\n";
    $customer = $job->waitFor('collected', timeout: 86400);
    echo "    gives the package to $customer\n";
    return "$customer collected $label";
}

switch ($command) {
    case 'push':
        echo '  ', $queue->push('greeting', ['to' => 'Ada']), "\n";
        echo '  ', $queue->push('greeting', ['to' => 'Grace'], delay: 0.5), " in half a second\n";
        echo '  ', $queue->push('greeting', ['to' => 'a flaky service'], backoff: 0.5), "\n";
        $ids = $queue->pushMany(array_map(fn($name) => ['greeting', ['to' => $name]], ['Alan', 'Edsger', 'Barbara']));
        echo '  ', implode("\n  ", $ids), " (bulk push)\n";
        break;

    case 'work':
        $worker = new Worker($queue, processes: 2);
        $worker->handle('greeting', fn(Job $job, array $payload) => greet($argv[3], $job, $payload));
        exit($worker->run(stopWhenEmptyFor: 1.5));

    case 'flow':
        $id = $queue->graph(
            [
                'first' => ['words.count', ['text' => 'to be or not to be'], 'queue' => 'python'],
                'second' => ['words.count', ['text' => 'that is the question'], 'queue' => 'python'],
                'sum' => ['words.add', 'queue' => 'php', 'after' => ['first', 'second']],
            ],
            then: ['words.report', 'queue' => 'python'],
        );
        echo "$id\n";
        break;

    case 'flow-work':
        $worker = new Worker($queue, output: 'quiet');
        $worker->handle('words.add', function (Job $job): int {
            [$first, $second] = [$job->resultOf('first'), $job->resultOf('second')];
            echo "  PHP adds the results $first and $second\n";
            return $first + $second;
        });
        exit($worker->run('php', stopWhenEmpty: true));

    case 'flow-result':
        echo $queue->wait($argv[3], 0)->state, ' ', $queue->flowResult($argv[3], 'sum'), "\n";
        break;

    case 'order':
        echo $queue->push('order.ship', 42, queue: 'php', backoff: 0, track: true), "\n";
        break;

    case 'order-work':
        $worker = new Worker($queue, output: 'quiet');
        $worker->handle('order.ship', fn(Job $job, int $order) => ship($argv[3], $job, $order));
        exit($worker->run('php', stopWhenEmpty: true));

    case 'order-result':
        echo $queue->wait($argv[3], 0), "\n";
        break;

    case 'remaining':
        $stats = $queue->stats('default');
        echo $stats->ready + $stats->delayed + $stats->reserved + $stats->dead, "\n";
        break;
}
