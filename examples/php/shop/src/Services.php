<?php

// SPDX-License-Identifier: MIT
// Creates the container for the web page, the worker and each test.

declare(strict_types=1);

namespace Shop;

use DI\Container;
use JobQueue\{FailureLogger, Queue, QueueInterface, Worker};
use Monolog\{Handler\StreamHandler, Logger};
use Psr\Log\LoggerInterface;

final class Services
{
    public static function create(string $dsn = 'sqlite:' . __DIR__ . '/../var/shop.db'): Container
    {
        return new Container([
            \PDO::class => fn() => self::connect($dsn),
            LoggerInterface::class => fn() => new Logger('shop', [new StreamHandler(__DIR__ . '/../var/shop.log')]),
            Mailer::class => \DI\autowire(LogMailer::class),
            Queue::class => fn() => new Queue($dsn),
            QueueInterface::class => \DI\get(Queue::class),
            Worker::class => self::worker(...),
        ]);
    }

    private static function worker(Container $container, Queue $queue, LoggerInterface $logger): Worker
    {
        $worker = new Worker($queue, processes: 2);
        $worker->resolver($container)->register(SendInvoice::class, ReportSales::class);
        $worker->on('child.started', fn() => $worker->addConnection($container->get(\PDO::class)));

        return FailureLogger::attach($worker, $logger);
    }

    private static function connect(string $dsn): \PDO
    {
        $pdo = new \PDO($dsn);
        $pdo->exec('CREATE TABLE IF NOT EXISTS orders (id integer PRIMARY KEY, email text, cents integer)');

        return $pdo;
    }
}
