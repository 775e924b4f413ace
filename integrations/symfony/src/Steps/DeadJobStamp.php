<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use Symfony\Component\Messenger\Stamp\StampInterface;

/**
 * Links the copy of a message in a failure transport of another kind to the dead job that has its steps. Handling the
 * copy requeues that job.
 *
 * @internal
 */
final class DeadJobStamp implements StampInterface
{
    public function __construct(public readonly string $transportName, public readonly string $id) {}
}
