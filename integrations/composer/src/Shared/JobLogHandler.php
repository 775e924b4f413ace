<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\Job;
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
 * A Monolog handler that copies a channel's records to the log of the running job, which the dashboard shows.
 *
 * The copy must not show what the application redacts. It therefore uses the level, processors and formatter of the
 * channel's first other handler that accepts the record.
 *
 * It extends AbstractProcessingHandler because applications call setFormatter() or pushProcessor() on all of their
 * handlers.
 *
 * @internal
 */
final class JobLogHandler extends AbstractProcessingHandler
{
    /**
     * Prevents a second copy of a record if a stack of channels has several of these handlers. Monolog clones records,
     * but the clones share one datetime object, so its identity identifies the record.
     */
    private static ?object $lastCopiedDatetime = null;

    /** The id and fence of the attempt whose log last got the notice about missing lines. */
    private string $notifiedAttempt = '';

    /** @param \Closure(LogRecord): ?Job $jobOf */
    private function __construct(
        private readonly Logger $channel,
        private readonly \Closure $jobOf,
        private readonly bool $copiesForwarded,
    ) {
        parent::__construct();
    }

    /**
     * Adds a handler at the last position that every record reaches, so that the others keep their positions.
     *
     * @param \Closure(LogRecord): ?Job $jobOf returns the job whose log receives the record, if any
     * @param bool $copiesForwarded whether to copy a record even if a handler such as BufferHandler forwards it to
     *     handlers that cannot be inspected, and that might redact it
     */
    public static function addTo(Logger $channel, \Closure $jobOf, bool $copiesForwarded = false): void
    {
        $handlers = $channel->getHandlers();
        $nonBubbling = array_filter(
            $handlers,
            static fn($other) => $other instanceof AbstractHandler && !$other->getBubble(),
        );
        $handler = new self($channel, $jobOf, $copiesForwarded);
        array_splice($handlers, array_key_first($nonBubbling) ?? count($handlers), 0, [$handler]);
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
            // A processor or formatter has thrown. That must not fail the job, because without this copy it might
            // never have been called.
        }

        return false; // The record goes on to the other handlers.
    }

    protected function write(LogRecord $record, mixed ...$arguments): void
    {
        $job = $record->datetime === self::$lastCopiedDatetime ? null : ($this->jobOf)($record);
        if (!$job) {
            return;
        }
        $opaqueHandler = null;
        $line = $this->format($this->channel->getHandlers(), $record, $opaqueHandler);
        if ($line !== null) {
            $job->log($line);
            self::$lastCopiedDatetime = $record->datetime;
        } elseif ($opaqueHandler && $this->notifiedAttempt !== "$job->id $job->fence") {
            $this->notifiedAttempt = "$job->id $job->fence";
            $job->log(
                "Log lines are missing, because $opaqueHandler might redact them. See the setting job_log_channels.",
            );
        }
    }

    /**
     * Returns the record as the first of the handlers would write it, or null if none is known to write it.
     *
     * An AbstractProcessingHandler writes what its formatter returns, and a known wrapper is searched recursively. Any
     * other handler is opaque: it may forward the record to one that redacts it, so it counts only if $copiesForwarded.
     *
     * @param array<HandlerInterface> $handlers
     * @param string|null $opaqueHandler receives the class of a handler whose output is unknown
     */
    private function format(array $handlers, LogRecord $record, ?string &$opaqueHandler): ?string
    {
        foreach ($handlers as $handler) {
            $writesNothing = $handler instanceof NullHandler || $handler instanceof NoopHandler;
            if ($writesNothing || $handler instanceof self || !$handler->isHandling($record)) {
                continue;
            }
            $processed = clone $record;
            if ($handler instanceof ProcessableHandlerInterface) {
                foreach (self::processorsOf($handler) as $processor) {
                    $processed = $processor($processed);
                }
            }
            $innerHandlers = self::handlersInside($handler, $processed);
            if ($innerHandlers !== null) {
                $line = $this->format($innerHandlers, $processed, $opaqueHandler);
            } elseif (
                $handler instanceof AbstractProcessingHandler ||
                ($this->copiesForwarded && $handler instanceof FormattableHandlerInterface)
            ) {
                $line = $handler->getFormatter()->format(self::withoutTraces($processed));
            } elseif ($this->copiesForwarded) {
                $line = $this->getFormatter()->format(self::withoutTraces($processed));
            } else {
                $opaqueHandler = get_debug_type($handler);
                continue;
            }
            if (is_string($line)) {
                return rtrim($line);
            }
        }

        return null;
    }

    /** @return array<HandlerInterface>|null those to which a known wrapper passes the record, or else null */
    private static function handlersInside(HandlerInterface $handler, LogRecord $record): ?array
    {
        if ($handler instanceof GroupHandler) {
            // Monolog has no getter for a group's members.
            /** @var array<HandlerInterface> $members */
            $members = (new \ReflectionProperty($handler, 'handlers'))->getValue($handler);

            return $members;
        }
        if (
            $handler instanceof FingersCrossedHandler ||
            $handler instanceof FilterHandler ||
            $handler instanceof SamplingHandler
        ) {
            return [$handler->getHandler($record)];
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

    /**
     * Replaces each exception in the record's context by its message. A job's log has a size limit, so a stack trace
     * would displace the earlier lines.
     */
    private static function withoutTraces(LogRecord $record): LogRecord
    {
        $shorten = static fn(mixed $item) => $item instanceof \Throwable ? $item->getMessage() : $item;

        return $record->with(context: array_map($shorten, $record->context));
    }
}
