<?php

// SPDX-License-Identifier: MIT
// Tests that give the same result with and without the extension. tests/release/tools/phpunit.bats runs them both ways.

declare(strict_types=1);

namespace JobQueue\Tests;

use JobQueue\{AsJob, Bytes, DuplicateJob, JobInfo, Queue, QueueInterface, State, Worker};
use JobQueue\Testing\InteractsWithJobs;
use PHPUnit\Framework\TestCase;

#[AsJob('shop.sync', queue: 'shops', priority: 2, delay: 60, unique: 'shop', group: 'shop')]
final class SyncRecordedShop
{
    public function __construct(private int $shop, private State $state = State::Done) {}

    public function handle(): void {}
}

#[AsJob('page.index', track: true, debounce: 5, tags: ['search', 'page:{page}', 'user:{user}'], cost: 'words')]
final class IndexRecordedPage
{
    public function __construct(private int $page, private int $words, private ?int $user = null) {}
}

final class RecordedPushesTest extends TestCase
{
    use InteractsWithJobs;

    public function testAJobObjectHasTheOptionsOfItsAttribute(): void
    {
        (new Worker(($queue = new Queue('sqlite:/nonexistent/queue.db'))))->register(SyncRecordedShop::class);
        $job = $queue->find($queue->push(new SyncRecordedShop(7), priority: 3));

        $this->assertJobPushed(new SyncRecordedShop(7), times: 1);
        $this->assertJobNotPushed(new SyncRecordedShop(8));
        $this->assertSame(
            ['shops', 3, State::Delayed, ['shop' => 7, 'state' => 'done']],
            [$job->queue, $job->priority, $job->state, $job->payload],
        );
    }

    public function testAJobObjectHasItsCostAndDebounce(): void
    {
        $this->jobQueue()->pushMany([
            [new IndexRecordedPage(3, 200), 'tags' => ['own']],
            new IndexRecordedPage(4, 200),
        ]);
        [$first] = $this->pushedJobs();

        $this->assertEquals(['track' => true, 'tags' => ['own'], 'cost' => 200], $first->options);
        $this->assertSame(State::Delayed, $first->state);
    }

    public function testNamedJobsAndMembersOfFlows(): void
    {
        $this->jobQueue()->push('a', [new Bytes('b')], tries: 3, tags: 'eu');
        $this->jobQueue()->pushMany([['b', 2, 'queue' => 'mail']]);
        $flow = $this->jobQueue()->chain([['c', 3], 'd'], then: 'callback');

        $this->assertSame(
            ['a' => ['b'], 'b' => 2, 'c' => 3, 'd' => null],
            array_column($this->pushedJobs(), 'payload', 'name'),
        );
        $this->assertSame(['tries' => 3, 'tags' => ['eu']], $this->pushedJobs('a')[0]->options);
        $this->assertJobPushed('b', fn(JobInfo $job) => $job->queue === 'mail');
        $this->assertJobPushed('d', fn(JobInfo $job) => $job->flowId === $flow);
    }

    public function testARollbackUndoesAPush(): void
    {
        $pdo = new \PDO(($dsn = 'sqlite:' . tempnam('.', 'shop')));
        if (extension_loaded('jobqueue')) {
            $this->useJobStore($dsn);
        }
        foreach (['rollBack', 'commit'] as $end) {
            $pdo->beginTransaction();
            $this->jobQueue()->using($pdo)->push($end);
            $pdo->$end();
        }

        $this->assertSame(['commit'], array_column($this->pushedJobs(), 'name'));
    }

    public function testAMockCanThrowTheExceptionsOfTheQueue(): void
    {
        $queue = $this->createMock(QueueInterface::class);
        $queue->method('push')->willThrowException(new DuplicateJob());

        $this->expectException(DuplicateJob::class);
        $queue->push('a', track: true);
    }

    public function testDuplicatesNeedTheExtension(): void
    {
        $this->jobQueue()->pushMany([new SyncRecordedShop(7), new SyncRecordedShop(7)]);

        $this->assertJobPushed('shop.sync', times: 1);
    }

    public function testADuplicateOfADerivedKeyNeedsTheExtension(): void
    {
        $this->jobQueue()->pushMany([
            new SyncRecordedShop(7),
            ['shop.sync', 'queue' => 'shops', 'unique' => 'shop.sync:7'],
        ]);

        $this->assertJobPushed('shop.sync', times: 1);
    }

    public function testADerivedGroupNeedsTheExtension(): void
    {
        $this->jobQueue()->push(new SyncRecordedShop(7));

        $this->assertJobPushed('shop.sync', fn(JobInfo $job) => $job->group === 'shop:7');
    }

    public function testDerivedTagsNeedTheExtension(): void
    {
        $this->jobQueue()->push(new IndexRecordedPage(3, 200));

        $this->assertSame(['search', 'page:3'], $this->pushedJobs()[0]->options['tags'] ?? null);
    }

    public function testRunningJobsNeedsTheExtension(): void
    {
        $this->assertSame(0, $this->runPendingJobs());
    }
}
