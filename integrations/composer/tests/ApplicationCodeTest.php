<?php

// SPDX-License-Identifier: MIT
// Tests that the PHPUnit trait runs application code as the guides write it. tests/release/tools/phpunit.bats runs this
// file.

declare(strict_types=1);

namespace JobQueue\Tests;

use JobQueue\{Job, Queue, QueueInterface, StepFailed, WaitTimeout, Worker};
use JobQueue\Testing\InteractsWithJobs;
use PHPUnit\Framework\TestCase;

final class ApplicationCodeTest extends TestCase
{
    use InteractsWithJobs;

    private const PRODUCTION = 'sqlite:/nonexistent/queue.db';

    private static Queue $oldQueue;
    private static Worker $oldWorker;

    public static function setUpBeforeClass(): void
    {
        self::$oldWorker = new Worker((self::$oldQueue = new Queue(self::PRODUCTION)));
    }

    protected function createJobWorker(Queue $queue): Worker
    {
        return (new Worker(new Queue(self::PRODUCTION), processes: 4, maxProcesses: 8, backoff: 0, longWait: 300))
            ->pools(['mail' => ['queues' => ['mail', 'default'], 'weights' => [3, 1]]])
            ->handle('double', fn(int $n) => 2 * $n);
    }

    private function useDatabase(): \PDO
    {
        $this->useJobStore($dsn = 'sqlite:' . tempnam('.', 'shop'));

        return new \PDO($dsn);
    }

    public function testEveryQueueIsTheQueueOfTheTest(): void
    {
        foreach ([self::$oldQueue, new Queue(), new Queue('sqlite::memory:')] as $queue) {
            $queue->push('double', 1);
        }

        $this->assertJobPushed('double', times: 3);
        $this->assertSame(3, $this->runPendingJobs());
        $this->assertFileDoesNotExist('jobqueue.db');
    }

    public function testQueuesHaveTheirOwnStoreAfterTheTest(): void
    {
        $this->tearDownJobs();

        $this->expectExceptionMessage('/nonexistent');
        self::$oldQueue->push('double', 1);
    }

    public function testAWorkerOfAnotherStoreIsRefused(): void
    {
        $this->expectExceptionMessage('create a new one in each test');
        self::$oldWorker->runNext();
    }

    public function testWaitRunsTheJob(): void
    {
        $this->assertSame(42, self::$oldQueue->wait(self::$oldQueue->push('double', 21, track: true), 86400));
    }

    public function testWaitForADelayedJobTimesOutAtOnce(): void
    {
        $this->expectException(WaitTimeout::class);
        self::$oldQueue->wait(self::$oldQueue->push('double', 21, delay: 3600, track: true), 86400);
    }

    public function testAJobThatOtherCodeHasReleasedIsNotAFailure(): void
    {
        self::$oldQueue->push('double', 1);
        self::$oldQueue->reserve()->release(60);

        $this->assertSame(0, $this->runPendingJobs());
    }

    public function testFailuresCanBeStoredInsteadOfThrown(): void
    {
        $this->jobWorker()->handle(
            'order',
            function (Job $job, QueueInterface $queue): void {
                try {
                    $job->step('ship', fn() => throw new \RuntimeException('no courier'));
                } catch (StepFailed $failure) {
                    $job->step('refund', fn() => $queue->push('double', 1));
                    throw $failure;
                }
            },
            failed: fn(QueueInterface $queue) => $queue->push('double', 2, queue: 'alerts'),
        );
        $this->jobQueue()->push('order');
        $this->runPendingJobs(throw: false);

        $this->assertJobPushed('double', times: 2);
        $this->assertSame(0, $this->runPendingJobs());
    }

    public function testTransactionalCodeRunsInMemory(): void
    {
        $this->jobWorker()
            ->addConnection($pdo = new \PDO('sqlite::memory:'))
            ->handle('book', function (Job $job) use ($pdo): void {
                $pdo->beginTransaction();
                self::$oldQueue->using($pdo)->push('double', 1);
                [$sql, $parameters] = $job->doneStatement(result: 'receipt');
                $pdo->prepare($sql)->execute($parameters);
                $pdo->commit();
            });

        $this->assertSame('receipt', $this->jobQueue()->wait($this->jobQueue()->push('book', track: true), 1));
        $this->assertJobPushed('double');
    }

    public function testOnlyCommittedPushesCountInADatabase(): void
    {
        $pdo = $this->useDatabase();
        foreach (['rollBack', 'commit'] as $n => $end) {
            $pdo->beginTransaction();
            $pdo->exec('CREATE TABLE orders (id integer)');
            self::$oldQueue->using($pdo)->push('double', $n);
            self::$oldQueue->using($pdo)->push('double', $n, unique: 'key');
            self::$oldQueue->using($pdo)->chain([['double', $n], ['double', $n]]);
            $pdo->$end();
        }

        $this->assertSame(4, $this->runPendingJobs());
        $this->assertSame([1, 1, 1, 1], array_column($this->pushedJobs(), 'payload'));
    }

    public function testJobsOfAnEarlierTestAreDeleted(): void
    {
        $this->useJobStore($dsn = 'sqlite:' . tempnam('.', 'shop'))->chain(
            [['double', 1], ['double', 2]],
            catch: ['double', 3],
        );
        $this->jobQueue()->push('double', 1, queue: 'mail');
        $this->useJobStore($dsn);

        $this->assertSame(0, $this->runPendingJobs());
    }

    public function testTheInterfaceCanBeMocked(): void
    {
        $queue = $this->createMock(QueueInterface::class);
        $queue->expects($this->once())->method('push')->with('double', 1, 'mail')->willReturn('id');

        $this->assertSame('id', $queue->push('double', 1, queue: 'mail', track: true));
    }
}
