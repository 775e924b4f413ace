<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Failure;

use JobQueue\Internal\JobInternals;
use JobQueue\Job as Native;

/**
 * A copy of an exception for failed_jobs, in which the plain text of the job's secrets (see JobQueue\Secret) is masked.
 *
 * @internal
 */
final class MaskedException extends \RuntimeException
{
    private string $text;

    /** Returns null if the exception quotes no secret. */
    public static function of(\Throwable $original, Native $job): ?self
    {
        $text = JobInternals::mask($job, (string) $original);
        if ($text === (string) $original) {
            return null;
        }
        $masked = new self(JobInternals::mask($job, $original->getMessage()));
        $masked->text = $text;

        return $masked;
    }

    public function __toString(): string
    {
        return $this->text;
    }
}
