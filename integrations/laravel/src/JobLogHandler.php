<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Monolog\Handler\AbstractHandler;
use Monolog\Handler\AbstractProcessingHandler;
use Monolog\Handler\FilterHandler;
use Monolog\Handler\FingersCrossedHandler;
use Monolog\Handler\GroupHandler;
use Monolog\Handler\HandlerInterface;
use Monolog\Handler\ProcessableHandlerInterface;
use Monolog\Logger;
use Monolog\LogRecord;

/**
 * Writes a record to the job's log as the first of a channel's handlers that accepts it does. It borrows that handler's
 * level, processors and formatter, so that what they hide stays hidden.
 *
 * It has the usual base class because applications call setFormatter() or pushProcessor() on all of their handlers.
 *
 * @internal
 */
final class JobLogHandler extends AbstractProcessingHandler
{
    /** Identifies the record that was copied last. A stack of channels can have several of these handlers. */
    private static ?object $lastTime = null;

    private function __construct(private readonly Logger $channel, private readonly JobLog $log)
    {
        parent::__construct();
    }

    /** Adds a handler at the last position that every record reaches, so that the others keep their positions. */
    public static function addTo(Logger $channel, JobLog $log): void
    {
        $handlers = $channel->getHandlers();
        $final = array_filter(
            $handlers,
            static fn($other) => $other instanceof AbstractHandler && !$other->getBubble(),
        );
        array_splice($handlers, array_key_first($final) ?? count($handlers), 0, [new self($channel, $log)]);
        $channel->setHandlers($handlers);
    }

    /** The other handlers decide which levels the channel handles. */
    public function isHandling(LogRecord $record, mixed ...$arguments): bool
    {
        foreach ($this->channel->getHandlers() as $other) {
            if (!($other instanceof self) && $other->isHandling($record)) {
                return true;
            }
        }

        return false;
    }

    public function handle(LogRecord $record, mixed ...$arguments): bool
    {
        try {
            $this->write($record);
        } catch (\Throwable) {
            // The copy must not fail a job, whose record a buffering handler might never have formatted.
        }

        return false;
    }

    protected function write(LogRecord $record, mixed ...$arguments): void
    {
        $job = $record->datetime === self::$lastTime ? null : $this->log->jobOf($record);
        if ($job && ($line = self::format($this->channel->getHandlers(), $record)) !== null) {
            $job->log($line);
            self::$lastTime = $record->datetime;
        }
    }

    /** @param array<HandlerInterface> $handlers */
    private static function format(array $handlers, LogRecord $record): ?string
    {
        foreach ($handlers as $handler) {
            if ($handler instanceof self || !$handler->isHandling($record)) {
                continue;
            }
            // Monolog has no getters for a handler's processors or a group's members.
            $processed = clone $record;
            if ($handler instanceof ProcessableHandlerInterface) {
                /** @var LogRecord $processed */
                $processed = (new \ReflectionMethod($handler, 'processRecord'))->invoke($handler, $processed);
            }
            if ($handler instanceof GroupHandler) {
                /** @var array<HandlerInterface> $members */
                $members = (new \ReflectionProperty($handler, 'handlers'))->getValue($handler);
                $line = self::format($members, $processed);
            } elseif ($handler instanceof FingersCrossedHandler || $handler instanceof FilterHandler) {
                $line = self::format([$handler->getHandler($processed)], $processed);
            } elseif ($handler instanceof AbstractProcessingHandler) {
                $line = $handler->getFormatter()->format(self::withoutTraces($processed));
            } else {
                continue; // It may pass the record to unknown handlers that redact it.
            }
            if (is_string($line)) {
                return rtrim($line);
            }
        }

        return null;
    }

    /** A stack trace would displace the earlier lines. */
    private static function withoutTraces(LogRecord $record): LogRecord
    {
        $shorten = static fn(mixed $item) => $item instanceof \Throwable ? $item->getMessage() : $item;

        return $record->with(context: array_map($shorten, $record->context));
    }
}
