<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use Symfony\Component\Messenger\Stamp\StampInterface;

/**
 * Links the copy of a failed message in a failure transport, such as Doctrine's, to its original job.
 *
 * The original stays in jobqueue as a dead job, because it has the stored results of the handler's steps. When the copy
 * is retried, StepMiddleware requeues the original instead, so that those steps do not run again. The copy is stored
 * with the name of this class.
 *
 * @internal
 */
final class DeadJobStamp implements StampInterface
{
    public function __construct(public readonly string $transportName, public readonly string $id) {}
}
