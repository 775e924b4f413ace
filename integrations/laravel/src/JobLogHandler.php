<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Monolog\Handler\AbstractHandler;
use Monolog\Handler\AbstractProcessingHandler;
use Monolog\Handler\FilterHandler;
use Monolog\Handler\FingersCrossedHandler;
use Monolog\Handler\FormattableHandlerInterface;
use Monolog\Handler\GroupHandler;
use Monolog\Handler\HandlerInterface;
use Monolog\Handler\NoopHandler;
use Monolog\Handler\NullHandler;
use Monolog\Handler\ProcessableHandlerInterface;
use Monolog\Handler\SamplingHandler;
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

    /** Identifies the attempt that was last told about missing lines. */
    private string $notifiedAttempt = '';

    private function __construct(
        private readonly Logger $channel,
        private readonly JobLog $log,
        private readonly bool $copiesForwarded,
    ) {
        parent::__construct();
    }

    /**
     * Adds a handler at the last position that every record reaches, so that the others keep their positions.
     *
     * @param bool $copiesForwarded whether to copy what a handler such as BufferHandler passes to unknown handlers
     */
    public static function addTo(Logger $channel, JobLog $log, bool $copiesForwarded = false): void
    {
        $handlers = $channel->getHandlers();
        $final = array_filter(
            $handlers,
            static fn($other) => $other instanceof AbstractHandler && !$other->getBubble(),
        );
        $handler = new self($channel, $log, $copiesForwarded);
        array_splice($handlers, array_key_first($final) ?? count($handlers), 0, [$handler]);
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
        if (!$job) {
            return;
        }
        $skipped = null;
        if (($line = $this->format($this->channel->getHandlers(), $record, $skipped)) !== null) {
            $job->log($line);
            self::$lastTime = $record->datetime;
        } elseif ($skipped && $this->notifiedAttempt !== "$job->id $job->fence") {
            $this->notifiedAttempt = "$job->id $job->fence";
            $job->log("Log lines are missing, because $skipped might redact them. See the setting job_log_channels.");
        }
    }

    /**
     * @param array<HandlerInterface> $handlers
     * @param string|null $skipped receives the class of a handler whose output is unknown
     */
    private function format(array $handlers, LogRecord $record, ?string &$skipped): ?string
    {
        foreach ($handlers as $handler) {
            $writesNothing = $handler instanceof NullHandler || $handler instanceof NoopHandler;
            if ($writesNothing || $handler instanceof self || !$handler->isHandling($record)) {
                continue;
            }
            $processed = clone $record;
            foreach (
                $handler instanceof ProcessableHandlerInterface ? self::processorsOf($handler) : []
                as $processor
            ) {
                $processed = $processor($processed);
            }
            if ($handler instanceof GroupHandler) {
                // Monolog has no getter for a group's members.
                /** @var array<HandlerInterface> $members */
                $members = (new \ReflectionProperty($handler, 'handlers'))->getValue($handler);
                $line = $this->format($members, $processed, $skipped);
            } elseif (
                $handler instanceof FingersCrossedHandler ||
                $handler instanceof FilterHandler ||
                $handler instanceof SamplingHandler
            ) {
                $line = $this->format([$handler->getHandler($processed)], $processed, $skipped);
            } elseif (
                $handler instanceof AbstractProcessingHandler ||
                ($this->copiesForwarded && $handler instanceof FormattableHandlerInterface)
            ) {
                $line = $handler->getFormatter()->format(self::withoutTraces($processed));
            } elseif ($this->copiesForwarded) {
                $line = $this->getFormatter()->format(self::withoutTraces($processed));
            } else {
                $skipped = get_debug_type($handler);
                continue;
            }
            if (is_string($line)) {
                return rtrim($line);
            }
        }

        return null;
    }

    /**
     * A handler has no getter for its processors, so this empties their stack and restores it.
     *
     * @return list<callable(LogRecord): LogRecord> in the order in which they run
     */
    private static function processorsOf(ProcessableHandlerInterface $handler): array
    {
        $processors = [];
        while (true) {
            try {
                $processors[] = $handler->popProcessor();
            } catch (\LogicException) {
                break;
            }
        }
        foreach (array_reverse($processors) as $processor) {
            $handler->pushProcessor($processor);
        }

        return $processors;
    }

    /** A stack trace would displace the earlier lines. */
    private static function withoutTraces(LogRecord $record): LogRecord
    {
        $shorten = static fn(mixed $item) => $item instanceof \Throwable ? $item->getMessage() : $item;

        return $record->with(context: array_map($shorten, $record->context));
    }
}
