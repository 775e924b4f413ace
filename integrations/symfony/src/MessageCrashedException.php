<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;

/**
 * The error of a message whose process has crashed `max_crashes` times. Messenger's failure transport and event
 * listeners see it.
 */
final class MessageCrashedException extends UnrecoverableMessageHandlingException {}
