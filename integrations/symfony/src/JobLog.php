<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Monolog\Handler\FingersCrossedHandler;
use Monolog\Handler\FormattableHandlerInterface;
use Monolog\Handler\ProcessableHandlerInterface;
use Monolog\LogRecord;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;

/**
 * Copies what Monolog's handlers receive during a job to the job's log. Each handler gets a last processor, because a
 * handler of our own would bypass the processors and formatters that redact secrets.
 *
 * @internal
 */
final class JobLog
{
    /** @var \WeakReference<JobStamp>|null */
    private ?\WeakReference $stamp = null;

    /** Identifies the record that was copied last, which may reach several handlers. */
    private ?object $lastTime = null;

    public function __construct(object $logger)
    {
        foreach ($logger instanceof \Monolog\Logger ? $logger->getHandlers() : [] as $handler) {
            if ($handler instanceof ProcessableHandlerInterface && $handler instanceof FormattableHandlerInterface) {
                $nested = $handler instanceof FingersCrossedHandler ? $handler->getHandler() : null;
                $later = $nested instanceof ProcessableHandlerInterface ? self::appendProcessors($nested) : [];
                self::appendProcessors($handler, fn(LogRecord $record) => $this->copy($record, $later, $handler));
            }
        }
    }

    public function __invoke(WorkerMessageReceivedEvent $event): void
    {
        $this->stamp = ($stamp = $event->getEnvelope()->last(JobStamp::class)) ? \WeakReference::create($stamp) : null;
    }

    /**
     * @param callable(LogRecord): LogRecord ...$last
     * @return list<callable(LogRecord): LogRecord> the handler's other processors
     */
    private static function appendProcessors(ProcessableHandlerInterface $handler, callable ...$last): array
    {
        $processors = [];
        try {
            for (;;) {
                $processors[] = $handler->popProcessor();
            }
        } catch (\LogicException) {
            array_map($handler->pushProcessor(...), array_reverse([...$processors, ...$last]));
        }

        return $processors;
    }

    /** @param list<callable(LogRecord): LogRecord> $processors those that run only once a buffered record is written */
    private function copy(LogRecord $record, array $processors, FormattableHandlerInterface $handler): LogRecord
    {
        // Messenger reports the job's outcome, which is stored anyway.
        if ($record->datetime !== $this->lastTime && !in_array($record->channel, ['messenger', 'event'], true)) {
            try {
                $copy = array_reduce($processors, static fn(LogRecord $copy, $next) => $next($copy), clone $record);
                // A stack trace would displace the earlier lines.
                $shorten = static fn($item) => $item instanceof \Throwable ? $item->getMessage() : $item;
                $line = $handler->getFormatter()->format($copy->with(context: array_map($shorten, $copy->context)));
                is_string($line) && $this->stamp?->get()?->job?->log(rtrim($line));
                $this->lastTime = $record->datetime;
            } catch (\Throwable) {
                // The copy must not fail a job whose record the application would never have written.
            }
        }

        return $record;
    }
}
