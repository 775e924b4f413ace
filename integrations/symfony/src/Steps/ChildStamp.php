<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;

/**
 * Marks the child message of Steps::call().
 *
 * @internal
 */
final class ChildStamp implements NonSendableStampInterface {}
