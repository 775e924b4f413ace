<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Job;
use Symfony\Component\Messenger\Handler\HandlerDescriptor;
use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;

/**
 * Links a received envelope to its job in the store. Middleware and event listeners can read it.
 *
 * The internal properties are the state of one delivery, which the bundle's transport, middleware and listeners share.
 * Those about steps and undos (the functions that reverse steps) concern handlers that use the service Steps.
 *
 * A dead job has failed permanently, and is kept in the store so that it can be inspected and retried.
 */
final class JobStamp implements NonSendableStampInterface
{
    /** @internal whether the outcome is decided, so that ack() and reject() have nothing left to do */
    public bool $settled = false;

    /** @internal if set, ack() and reject() keep the message as a dead job with this error, instead of deleting it */
    public ?\Throwable $failure = null;

    /** @internal the error of this attempt, whether or not a retry follows; null if it has not failed */
    public ?\Throwable $error = null;

    /**
     * @internal equals $error only while Messenger's retry listener runs. It tells Transport::send() to retry this job
     *     instead of creating a new one.
     */
    public ?\Throwable $retrying = null;

    /**
     * @internal the timeout or crash of an earlier attempt, which AbortMiddleware throws instead of calling handlers
     */
    public ?\Throwable $abort = null;

    /** @internal the handler that is running */
    public ?HandlerDescriptor $handler = null;

    /**
     * @internal
     * @var list<HandlerDescriptor> the handlers after the one that is running
     */
    public array $nextHandlers = [];

    /** @internal whether the next lookup of handlers returns only one. See SuspensionBoundary. */
    public bool $takesOneHandler = false;

    /** @internal the name of the handler that has used a step in this run */
    public ?string $stepHandler = null;

    /** @internal whether that handler has reached a step with an undo since it last called Steps::commit() */
    public bool $hasUndos = false;

    /** @internal what Steps::fail() has thrown */
    public ?\Throwable $failedWith = null;

    /** @internal whether this run has finished the undos of a cancelled job, which the store does not show yet */
    public bool $endsCancelled = false;

    /** @internal whether a process pool of jobqueue:work has delivered the job, and so will store $result itself */
    public bool $inPool = false;

    /** @internal what the handler has returned, if another message waits for that in Steps::call() */
    public mixed $result = null;

    /**
     * @param Transport $transport the transport whose queue holds the job
     * @param Job|null $job for progress(), isCancelled() and the like; do not call its release(), delete() or fail().
     *     It is null if the envelope comes from all() or find(), which do not reserve the job.
     * @param bool $dead whether the envelope comes from a failure transport and stands for a dead job
     */
    public function __construct(
        public readonly Transport $transport,
        public readonly string $id,
        public readonly ?Job $job = null,
        public readonly bool $dead = false,
    ) {}
}
