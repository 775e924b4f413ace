<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;

/**
 * A step was used where that is not allowed. This is a bug, so unlike its parent class it starts no undos.
 *
 * @internal
 */
final class StepMisuseException extends UnrecoverableMessageHandlingException {}
