<?php

// SPDX-License-Identifier: MIT
// Runs the application's jobs with its own container and worker.

declare(strict_types=1);

use JobQueue\{Queue, Testing\InteractsWithJobs, Worker};
use Monolog\{Handler\TestHandler, Logger};
use Shop\{Checkout, Mailer, SendInvoice, Services};

final class ShopTest extends PHPUnit\Framework\TestCase
{
    use InteractsWithJobs;

    private DI\Container $container;
    private TestHandler $log;

    protected function setUp(): void
    {
        $this->log = new TestHandler();
        $this->container = Services::create('sqlite::memory:');
        $this->container->set(Psr\Log\LoggerInterface::class, new Logger('test', [$this->log]));
    }

    protected function createJobWorker(Queue $queue): Worker
    {
        return $this->container->get(Worker::class);
    }

    public function testAnOrderGetsAnInvoice(): void
    {
        $order = $this->container->get(Checkout::class)->place('ann@example.com', 1250);
        $this->assertJobPushed(new SendInvoice($order));

        $this->runPendingJobs();
        $this->assertTrue($this->log->hasInfo("Mail to ann@example.com: Invoice $order: 1250 cents"));
    }

    public function testAnInvoiceGoesByPostAfterTwoFailures(): void
    {
        $mailer = $this->createMock(Mailer::class);
        $mailer->expects($this->exactly(2))->method('send')->willThrowException(new RuntimeException('no server'));
        $this->container->set(Mailer::class, $mailer);
        $order = $this->container->get(Checkout::class)->place('ann@example.com', 1250);

        $this->runPendingJobs(throw: false);
        $this->advanceTime(120);
        $this->runPendingJobs(throw: false);
        $this->assertTrue($this->log->hasAlert("Send invoice $order by post"));
    }

    public function testSalesAreReportedDaily(): void
    {
        $this->advanceTime(25 * 3600); // the longest day, when daylight saving time ends
        $this->runPendingJobs();
        $this->assertTrue($this->log->hasInfo('Mail to owner@example.com: Sales so far: 0 cents'));
    }
}
