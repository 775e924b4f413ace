<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Monolog\Handler\FormattableHandlerInterface;
use Monolog\Handler\ProcessableHandlerInterface;
use Monolog\LogRecord;

/**
 * Copies what the application's log channels write during a job to the job's log. Each Monolog handler gets a last
 * processor, because the event MessageLogged would bypass the processors and formatters that redact secrets.
 *
 * @internal
 */
final class JobLog
{
    private ?\WeakReference $job = null;

    /** Identifies the record that was copied last, which may reach several handlers. */
    private ?object $lastTime = null;

    public function begin(Job $job): void
    {
        if (!$this->job) {
            foreach (config('logging.channels', []) as $name => $channel) {
                ($channel['driver'] ?? 'stack') === 'stack' ||
                    config()->push("logging.channels.$name.tap", self::class);
            }
            // A test may have replaced the manager with a mock.
            app('log')::class === \Illuminate\Log\LogManager::class && array_map($this, app('log')->getChannels());
        }
        $this->job = \WeakReference::create($job);
    }

    /** Laravel calls this for each channel that it creates. A stack has the handlers of its channels. */
    public function __invoke(object $channel): void
    {
        foreach ($channel->getLogger() instanceof \Monolog\Logger ? $channel->getHandlers() : [] as $handler) {
            if ($handler instanceof ProcessableHandlerInterface && $handler instanceof FormattableHandlerInterface) {
                $processors = [];
                while ($processor = rescue($handler->popProcessor(...), report: false)) {
                    $processors[] = $processor;
                }
                $processors[] = fn(LogRecord $record) => rescue(fn() => $this->copy($record, $handler), $record, false);
                array_map($handler->pushProcessor(...), array_reverse($processors));
            }
        }
    }

    private function copy(LogRecord $record, FormattableHandlerInterface $handler): LogRecord
    {
        $job = $record->datetime === $this->lastTime ? null : $this->job->get();
        // The job's own exception is stored anyway, and the stack trace of another would displace the earlier lines.
        if ($job && $job->thrown !== ($record->context['exception'] ?? false)) {
            $shorten = static fn($item) => $item instanceof \Throwable ? $item->getMessage() : $item;
            $short = $record->with(context: array_map($shorten, $record->context));
            $job->native()->log(rtrim($handler->getFormatter()->format($short)));
            $this->lastTime = $record->datetime;
        }

        return $record;
    }
}
