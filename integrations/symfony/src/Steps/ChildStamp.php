<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;

/**
 * Marks a message that a handler has passed to Steps::call(), so that ChildMiddleware keeps the bus from sending it.
 *
 * @internal
 */
final class ChildStamp implements NonSendableStampInterface {}
