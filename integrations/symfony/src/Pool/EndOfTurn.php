<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

/**
 * Leaves the loop of Messenger's worker without stopping that worker. See SteppedWorker.
 *
 * @internal
 */
final class EndOfTurn extends \Exception {}
