<?php
/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Job;
use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;

/** Links a received envelope to its job in the store. Middleware and event listeners can read it. */
final class JobStamp implements NonSendableStampInterface
{
    /** @internal whether the transport has acknowledged or rejected the message */
    public bool $settled = false;

    /** @internal the error with which a rejected message becomes a dead job (see FailureListener) */
    public ?\Throwable $failure = null;

    /** @internal the id that the failure transport has given to its copy of the message */
    public mixed $copyId = null;

    /**
     * @param Job|null $job for progress(), isCancelled() and the like; do not call its release(), delete() or fail().
     *     It is null if the envelope comes from all() or find(), which do not reserve the job.
     * @param bool $tracing the transport's option of that name
     */
    public function __construct(public readonly string $id, public readonly ?Job $job = null, public readonly bool $tracing = false)
    {
    }
}
