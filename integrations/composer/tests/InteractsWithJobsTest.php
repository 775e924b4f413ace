<?php

// SPDX-License-Identifier: MIT
// Tests the PHPUnit trait by using it. tests/release/tools/phpunit.bats runs this file.

declare(strict_types=1);

namespace JobQueue\Tests;

use JobQueue\{AsJob, Job, JobInfo, PayloadException, SignalTimedOut};
use JobQueue\Testing\{InteractsWithJobs, JobFailed};
use PHPUnit\Framework\{AssertionFailedError, TestCase};

#[AsJob('remind', queue: 'mail')]
final class Remind
{
    public function __construct(
        public int|string $invoice,
        public \DateTimeImmutable $due = new \DateTimeImmutable('2026-01-01'),
    ) {}

    public function handle(): void {}
}

final class InteractsWithJobsTest extends TestCase
{
    use InteractsWithJobs;

    private function thrownBy(callable $action): ?\Throwable
    {
        try {
            $action();
        } catch (\Throwable $thrown) {
            return $thrown;
        }

        return null;
    }

    public function testSelectsJobsByNameClassObjectAndCallback(): void
    {
        $this->assertNoJobsPushed();
        $this->jobQueue()->push(new Remind(1));
        $this->jobQueue()->pushMany([new Remind(2), ['other', null]]);

        $this->assertJobPushed('remind', times: 2);
        $this->assertJobPushed(Remind::class, times: 2);
        $this->assertJobPushed(new Remind(2), times: 1);
        $this->assertJobPushed('remind', fn(JobInfo $job) => $job->payload['invoice'] === 1, times: 1);
        $this->assertJobNotPushed(new Remind('2'));
        $inTokyo = (new \DateTimeImmutable('2026-01-01'))->setTimezone(new \DateTimeZone('Asia/Tokyo'));
        $this->assertJobPushed(new Remind(2, $inTokyo));
        $this->assertJobNotPushed(new Remind(2, new \DateTimeImmutable('2026-01-02')));
        $this->assertSame(['remind', 'remind', 'other'], array_column($this->pushedJobs(), 'name'));
    }

    public function testMembersOfFlowsCountAsPushedButCallbacksDoNot(): void
    {
        $id = $this->jobQueue()->chain([new Remind(1), new Remind(2), 'other'], catch: 'alert');
        $this->jobQueue()->batch(array_fill(0, 600, 'many'));
        $this->jobQueue()->graph(['a' => 'first', 'b' => ['second', 'after' => 'a']]);

        $this->assertJobPushed(
            new Remind(2),
            fn(JobInfo $job) => $job->queue === 'mail' && $job->flowId === $id,
            times: 1,
        );
        $this->assertJobPushed('many', times: 600);
        $this->assertJobPushed('second', times: 1);
        $this->assertJobNotPushed('alert');
        $this->assertCount(605, $this->pushedJobs());
    }

    public function testRunsAJobWithStepsSleepsSignalsAndChildren(): void
    {
        $this->jobWorker()->handle('double', fn(Job $job, int $n) => 2 * $n);
        $this->jobWorker()->handle('order', function (Job $job): array {
            $job->sleep('cool-off', 3600);

            return $job->callAll('children', [['double', $job->waitFor('amount'), 'queue' => 'other'], ['double', 1]]);
        });
        $id = $this->jobQueue()->push('order', track: true);

        $this->assertSame(1, $this->runPendingJobs());
        $this->advanceTime(3600);
        $this->assertSame(1, $this->runPendingJobs());
        $this->signalJob('order', 'amount', 21);
        $this->assertSame(4, $this->runPendingJobs());
        $this->assertSame([42, 2], $this->jobQueue()->wait($id, 0));
    }

    public function testAFailedTryOfAStepIsThrown(): void
    {
        $error = new \RuntimeException('reset');
        $this->jobWorker()->handle('order', fn(Job $job) => $job->step('charge', fn() => throw $error, tries: 2));
        $this->jobQueue()->push('order');

        $this->assertSame($error, $this->thrownBy($this->runPendingJobs(...)));
    }

    public function testASignalTimesOutWhenTheTimeIsAdvanced(): void
    {
        $this->jobWorker()->handle('order', fn(Job $job) => $job->waitFor('approved', timeout: 86400));
        $this->jobQueue()->push('order');
        $this->runPendingJobs();
        $this->advanceTime(86400);

        $this->assertInstanceOf(SignalTimedOut::class, $this->thrownBy($this->runPendingJobs(...)));
    }

    public function testFailedAssertionsListThePushedJobs(): void
    {
        $this->jobQueue()->push('a', ['n' => 1]);
        foreach (
            [
                fn() => $this->assertJobPushed('b'),
                fn() => $this->assertJobPushed('a', times: 2),
                fn() => $this->assertJobNotPushed('a'),
                fn() => $this->assertNoJobsPushed(),
            ]
            as $assertion
        ) {
            $failure = $this->thrownBy($assertion);
            $this->assertInstanceOf(AssertionFailedError::class, $failure);
            $this->assertStringContainsString('a on default: {"n":1}', $failure->getMessage());
        }
    }

    public function testRunsAllQueuesAndJobsPushedByJobs(): void
    {
        $this->jobWorker()->register(Remind::class)->handle('first', fn() => $this->jobQueue()->push(new Remind(1)));
        $this->assertSame(0, $this->runPendingJobs());
        $this->jobQueue()->push('first');

        $this->assertSame(2, $this->runPendingJobs());
        $this->assertJobPushed(new Remind(1));
    }

    public function testRethrowsTheExceptionAndRetriesAfterTheBackoff(): void
    {
        $error = new \DomainException('declined');
        $this->jobWorker()->handle(
            'charge',
            fn(Job $job) => $job->attempt === 1 ? throw $error : null,
            tries: 2,
            backoff: 3600,
        );
        $this->jobQueue()->push('charge');

        $this->assertSame($error, $this->thrownBy($this->runPendingJobs(...)));
        $this->assertSame(0, $this->runPendingJobs());
        $this->advanceTime(7200);
        $this->assertSame(1, $this->runPendingJobs());
    }

    public function testADelayedJobRunsWhenItIsDue(): void
    {
        $this->jobWorker()->register(Remind::class);
        $this->jobQueue()->push(new Remind(1), delay: 86400);

        $this->advanceTime(80000);
        $this->assertSame(0, $this->runPendingJobs());
        $this->advanceTime(6400);
        $this->assertSame(1, $this->runPendingJobs());
    }

    public function testAReleasedJobIsNotAFailure(): void
    {
        $this->jobWorker()->handle('poll', fn(Job $job) => $job->releases === 0 ? $job->release(600) : null);
        $this->jobQueue()->push('poll');

        $this->assertSame(1, $this->runPendingJobs());
        $this->advanceTime(600);
        $this->assertSame(1, $this->runPendingJobs());
    }

    public function testRethrowsAnArgumentMismatch(): void
    {
        $this->jobWorker()->register(Remind::class);
        $this->jobQueue()->push('remind', ['invoice' => 1.5]);

        $this->expectException(PayloadException::class);
        $this->runPendingJobs();
    }

    public function testReportsAJobWithoutAHandler(): void
    {
        $this->jobWorker()->register(Remind::class);
        $this->jobQueue()->push('unregistered');

        $this->expectException(JobFailed::class);
        $this->expectExceptionMessage('job unregistered failed: the worker has no handler');
        $this->runPendingJobs();
    }

    public function testReportsFailAndRunsTheFailureHookAfterwards(): void
    {
        $hooks = 0;
        $this->jobWorker()->handle(
            'refund',
            fn(Job $job) => $job->fail('no such order'),
            failed: function () use (&$hooks) {
                $hooks++;
            },
        );
        $this->jobQueue()->push('refund');

        $this->assertSame(
            'job refund failed: failed_by_handler: no such order',
            $this->thrownBy($this->runPendingJobs(...))?->getMessage(),
        );
        $this->runPendingJobs();
        $this->assertSame(1, $hooks);
    }

    public function testReportsAFailedCleanup(): void
    {
        $this->jobWorker()->handle(
            'export',
            fn(Job $job) => $job->defer(fn() => throw new \LogicException('locked')),
            tries: 2,
            backoff: 0,
        );
        $this->jobQueue()->push('export');

        $this->expectExceptionMessage('locked');
        $this->runPendingJobs();
    }

    public function testStopsAJobThatKeepsPushingItself(): void
    {
        $this->jobWorker()->handle('again', fn() => $this->jobQueue()->push('again'));
        $this->jobQueue()->push('again');

        $this->assertInstanceOf(AssertionFailedError::class, $this->thrownBy(fn() => $this->runPendingJobs(limit: 5)));
    }
}
