<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

/**
 * Thrown by Inbox to leave the loop of Messenger's Worker::run(). Unlike Worker::stop(), it dispatches no
 * WorkerStoppedEvent, so the worker can continue later. SteppedWorker catches it.
 *
 * @internal
 */
final class EndOfTurn extends \Exception {}
