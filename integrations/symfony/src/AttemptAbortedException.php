<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Symfony\Component\Messenger\Exception\RuntimeException;

/**
 * The error of an attempt that exceeded the --timeout of jobqueue:work or called exit(). The handler never sees it,
 * because its process has ended. Messenger's retry strategy, failure transport and event listeners do.
 */
final class AttemptAbortedException extends RuntimeException {}
