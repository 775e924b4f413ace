<?php

/* SPDX-License-Identifier: MIT
 *
 * The extension's types that jobs use when they run without a worker. Composer loads this file only if the extension is
 * missing. The Laravel and Symfony packages are installed separately, so both have it. tools/check-version checks that
 * they are equal.
 */
declare(strict_types=1);

namespace JobQueue;

interface ExceptionInterface extends \Throwable {}

interface NotRetryable {}

class QueueException extends \RuntimeException implements ExceptionInterface {}

final class InvalidStepValue extends QueueException implements NotRetryable {}

final class SignalTimedOut extends QueueException implements NotRetryable {}

final class StepFailed extends QueueException implements NotRetryable
{
    public readonly string $errorClass;

    public function __construct(public readonly string $step, \Throwable $original)
    {
        [$this->errorClass, $this->message, $this->code] = [
            $original::class,
            $original->getMessage(),
            $original->getCode(),
        ];
    }
}

final class ChildFailed extends QueueException implements NotRetryable
{
    public string $id = '';
    public string $reason = '';
    public array $results = [];
    public array $errors = [];
}

final class Step
{
    public mixed $cursor = null;
    public int $failures = 0;

    public function __construct(public readonly string $name) {}

    public function checkpoint(mixed $cursor): void
    {
        $this->cursor = $cursor;
    }
}
