<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Shared;

use JobQueue\ExceptionInterface;
use JobQueue\NotRetryable;
use JobQueue\StepException;

/**
 * Tells the exceptions that start a job's undos from bugs (rule S17). It also works without the extension.
 *
 * @internal
 */
final class GivingUp
{
    public static function isDeliberate(\Throwable $error): bool
    {
        for ($cause = $error; $cause; $cause = $cause->getPrevious()) {
            if ($cause instanceof StepException) {
                return true;
            }
        }

        // Our other exceptions, such as InvalidStepValue, report a bug.
        return $error instanceof NotRetryable && !($error instanceof ExceptionInterface);
    }
}
