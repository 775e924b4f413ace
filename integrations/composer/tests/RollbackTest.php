<?php

// SPDX-License-Identifier: MIT
// Tests that a rollback undoes a push under the PHPUnit trait (rule B8). tests/release/tools/phpunit.bats runs this
// file.

declare(strict_types=1);

namespace JobQueue\Tests;

use JobQueue\{Job, Queue};
use JobQueue\Testing\InteractsWithJobs;
use PHPUnit\Framework\TestCase;

final class RollbackTest extends TestCase
{
    use InteractsWithJobs;

    private array $ran = [];

    protected function setUp(): void
    {
        $this->jobWorker()->handle('note', fn(string $text) => ($this->ran[] = $text));
    }

    public static function databases(): iterable
    {
        yield 'sqlite' => ['sqlite::memory:'];
        foreach (['pgsql' => 'POSTGRES', 'mysql' => 'MARIADB'] as $driver => $server) {
            if (isset(($url = parse_url((string) getenv("JOBQUEUE_TEST_$server")))['host'])) {
                $name = ltrim($url['path'], '/');
                yield $driver => ["$driver:host=$url[host];port=$url[port];user=$url[user];dbname=$name"];
            }
        }
    }

    private function assertOnly(string ...$texts): void
    {
        $this->runPendingJobs();
        $this->assertSame($texts, array_column($this->pushedJobs('note'), 'payload'));
        $this->assertSame($texts, $this->ran);
    }

    /** @dataProvider databases */
    public function testEveryKindOfPushRollsBack(string $dsn): void
    {
        $view = (new Queue('sqlite:/nonexistent/queue.db'))->using($pdo = new \PDO($dsn));
        foreach (['rollBack', 'commit', 'rollBack'] as $end) {
            $pdo->beginTransaction();
            $view->push('note', $end, unique: 'key', group: 'shop');
            $view->pushMany([['note', $end]]);
            $view->chain([['note', $end], ['note', $end]], catch: ['note', 'callback']);
            $view->batch([['note', $end], ['note', $end, 'queue' => 'mail']]);
            $pdo->$end();
        }

        $this->assertCount(2, $this->jobQueue()->flows());
        $this->assertOnly(...array_fill(0, 6, 'commit'));
    }

    /** @dataProvider databases */
    public function testASavepointRollsBackInsideTheTransactionOfATest(string $dsn): void
    {
        ($pdo = new \PDO($dsn))->exec('BEGIN');
        $query = fn(string $sql, array $parameters) => $pdo->query($sql)->fetchAll(\PDO::FETCH_NUM);
        foreach (['ROLLBACK TO', 'RELEASE', 'ROLLBACK TO'] as $end) {
            $pdo->exec('SAVEPOINT a');
            $this->jobQueue()->using($pdo)->push('note', $end);
            $this->jobQueue()->using($query)->push('note', $end);
            $pdo->exec("$end SAVEPOINT a");
        }

        $this->assertOnly('RELEASE', 'RELEASE');
    }

    public function testPushesWithoutTheConnectionStay(): void
    {
        $queue = $this->jobQueue();
        $queue->push('note', 'before', unique: 'a');
        ($pdo = new \PDO('sqlite::memory:'))->beginTransaction();
        $queue->using($pdo)->push('note', 'replacement', unique: 'a', onDuplicate: 'replace');
        $queue->using($pdo)->push('note', 'lost', unique: 'b');
        $queue->push('note', 'during');
        $pdo->rollBack();
        $queue->push('note', 'after', unique: 'b');

        $this->assertOnly('before', 'during', 'after');
    }

    public function testASignalRollsBack(): void
    {
        $this->jobWorker()->handle('wait', fn(Job $job) => ($this->ran[] = $job->waitFor('go')));
        $id = $this->jobQueue()->push('wait');
        $this->runPendingJobs();
        foreach (['rollBack' => 0, 'commit' => 1] as $end => $runs) {
            ($pdo = new \PDO('sqlite::memory:'))->beginTransaction();
            $this->jobQueue()->using($pdo)->signal($id, 'go', $end, key: 'once');
            $pdo->$end();
            $this->assertSame($runs, $this->runPendingJobs());
        }

        $this->assertSame(['commit'], $this->ran);
    }

    /** @dataProvider databases */
    public function testTheWorkersRollbackUndoesThePushOfAFailedStep(string $dsn): void
    {
        $this->jobQueue()->limit('default', concurrency: 1);
        $this->jobWorker()
            ->addConnection($pdo = new \PDO($dsn))
            ->handle(
                'book',
                fn(Job $job) => $job->step('book', function () use ($pdo): void {
                    $pdo->beginTransaction();
                    $this->jobQueue()->using($pdo)->push('note', 'lost');
                    $pdo->exec('invalid');
                }),
            );
        $this->jobQueue()->push('book', tries: 1);
        $this->runPendingJobs(throw: false);
        $this->jobQueue()->push('note', 'next');

        $this->assertOnly('next');
    }

    /** @dataProvider databases */
    public function testAConnectionThatIsDroppedWithoutACommitRollsBack(string $dsn): void
    {
        ($pdo = new \PDO($dsn))->beginTransaction();
        $this->jobQueue()->using($pdo)->push('note', 'lost');
        $this->assertJobPushed('note');
        unset($pdo);

        $this->assertOnly();
    }

    public function testAPushThroughAStubCounts(): void
    {
        $this->jobQueue()->using(fn() => [])->push('note', 'a');
        $this->jobQueue()->using($this->createMock(\PDO::class))->push('note', 'b');

        $this->assertOnly('a', 'b');
    }
}
