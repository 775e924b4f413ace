<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Symfony\Component\Messenger\Exception\RuntimeException;

/**
 * The error of an attempt that exceeded the --timeout of jobqueue:work or called exit(), or that a batch handler left
 * without an outcome. The handler never sees it. Messenger's retry strategy, failure transport and event listeners do.
 */
final class AttemptAbortedException extends RuntimeException
{
    /** @internal */
    public const TIMED_OUT = 'The handler exceeded the timeout of jobqueue:work.';
}
