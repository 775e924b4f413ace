<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Job;
use JobQueue\JobInfo;
use JobQueue\LeaseLost;

/**
 * What a retry of a dead job has to know about the last attempt. It is kept in the job's progress note, which is the only data that an
 * attempt can add to a job. The store keeps 1 KiB of it, so a handler whose name does not fit runs again.
 *
 * @internal
 */
final class FailureNote
{
    private const COPY_PREFIX = 'In the failure transport with the id ';
    private const HANDLER_PREFIX = 'Handled by ';

    /**
     * @param mixed $copyId the id of the message in the failure transport, or null
     * @param list<string> $handlers the names of the handlers that have succeeded
     */
    public function __construct(public readonly mixed $copyId, public readonly array $handlers)
    {
    }

    public static function of(?JobInfo $job): self
    {
        $copyId = null;
        $handlers = [];
        foreach (explode("\n", $job->progress['note'] ?? '') as $line) {
            if (str_starts_with($line, self::COPY_PREFIX)) {
                $copyId = json_decode(substr($line, strlen(self::COPY_PREFIX)));
            } elseif (str_starts_with($line, self::HANDLER_PREFIX)) {
                $handlers[] = substr($line, strlen(self::HANDLER_PREFIX));
            }
        }

        return new self($copyId, $handlers);
    }

    public function addTo(Job $job): void
    {
        $lines = $this->copyId === null ? [] : [self::COPY_PREFIX.json_encode($this->copyId)];
        foreach ($this->handlers as $name) {
            $lines[] = self::HANDLER_PREFIX.$name;
        }
        try {
            if ($lines) {
                $job->progress(0, implode("\n", $lines));
            }
        } catch (LeaseLost) {
            // Another worker has the job now, and the transport logs that when it rejects the message.
        }
    }
}
