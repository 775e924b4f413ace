<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

use JobQueue\Symfony\Monitoring\JobLog;
use Monolog\Formatter\LineFormatter;
use Monolog\Handler\FingersCrossedHandler;
use Monolog\Handler\TestHandler;
use Monolog\Logger;
use Monolog\Processor\PsrLogMessageProcessor;
use Symfony\Component\EventDispatcher\EventDispatcherInterface;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;

/** A logger like the one of MonologBundle's recipe for production. The other tests read Symfony's own logger. */
final class Logging
{
    public static Logger $logger;

    /** Another channel with the same handlers. */
    public static Logger $audit;

    public static function install(EventDispatcherInterface $events): void
    {
        $nested = new TestHandler();
        $nested->pushProcessor(new PsrLogMessageProcessor());
        $nested->setFormatter(new LineFormatter("%level_name% %message%\n"));
        self::$logger = new Logger('app', [new FingersCrossedHandler($nested, 'error'), new TestHandler()]);
        self::$audit = new Logger('audit', self::$logger->getHandlers());
        $events->addListener(WorkerMessageReceivedEvent::class, new JobLog(self::$logger));
    }
}
