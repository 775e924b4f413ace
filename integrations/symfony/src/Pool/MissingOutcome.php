<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

/**
 * The stored error of a message that a batch handler has left without an outcome. Messenger sees it at the next
 * delivery, as an AttemptAbortedException.
 *
 * @internal
 */
final class MissingOutcome extends \RuntimeException {}
