<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony;

use JobQueue\Job;
use Symfony\Component\Messenger\Handler\HandlerDescriptor;
use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;

/**
 * Links a received envelope to its job in the store. Middleware and event listeners can read the properties that the
 * constructor declares.
 *
 * The internal properties are notes that the bundle's transport, middleware and listeners leave for each other while
 * the message is handled. In particular, Messenger calls the transport without the exception, so errors travel here.
 * When a handler throws:
 *
 * 1. OutcomeListener puts the exception into $attemptError and $errorBeingRetried.
 * 2. Messenger's retry listener may send the envelope again. Transport::send() sees $errorBeingRetried, and so retries
 *    the same job instead of creating a new one.
 * 3. OutcomeListener clears $errorBeingRetried. If there was no retry, it sets $deadJobError, unless a copy in the
 *    failure transport replaces the job.
 * 4. Messenger calls Transport::reject(). A job that was not retried is kept if it has $deadJobError, or else deleted.
 */
final class JobStamp implements NonSendableStampInterface
{
    // ---- The outcome ------------------------------------------------------------------------------------------------

    /** @internal whether the outcome is decided, so that ack() and reject() have nothing left to do */
    public bool $settled = false;

    /** @internal the error with which the job becomes dead */
    public ?\Throwable $deadJobError = null;

    /** @internal the error of this attempt, whether or not a retry follows; null if it has not failed */
    public ?\Throwable $attemptError = null;

    /** @internal the same as $attemptError, but only while Messenger's retry listener runs */
    public ?\Throwable $errorBeingRetried = null;

    /** @internal the timeout or crash that ended the previous attempt before Messenger could see a failure */
    public ?\Throwable $previousAttemptError = null;

    // ---- The handlers, which HandlerSequence calls one at a time ----------------------------------------------------

    /** @internal the handler that is running */
    public ?HandlerDescriptor $handler = null;

    /**
     * @internal
     * @var list<HandlerDescriptor> the handlers after the one that is running
     */
    public array $nextHandlers = [];

    /** @internal tells HandlerTracker to answer Messenger's next lookup of handlers with only the next one */
    public bool $takesOneHandler = false;

    // ---- Steps ------------------------------------------------------------------------------------------------------

    /** @internal the name of the handler that has used a step in this run */
    public ?string $stepHandler = null;

    /** @internal whether that handler has reached a step with an undo since the last Steps::commit() */
    public bool $hasUndos = false;

    /** @internal what Steps::fail() has thrown. It is kept so that the job fails even if the handler catches it. */
    public ?\Throwable $explicitFailure = null;

    /** @internal what the running step's function has thrown, until it is passed on to the handler */
    public ?Throttled $throttledInStep = null;

    /** @internal whether this run has finished the undos of a cancelled job, which the store does not show yet */
    public bool $endsCancelled = false;

    // ---- The handler's result ---------------------------------------------------------------------------------------

    /** @internal whether a process pool of jobqueue:work has delivered the job, and so will store $result itself */
    public bool $workerStoresResult = false;

    /** @internal what the handler has returned, if another message waits for that in Steps::call() */
    public mixed $result = null;

    // ---- Public properties ------------------------------------------------------------------------------------------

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

    /**
     * @internal Call this when the job is settled. Messenger's exception refers to the envelope, and so to this stamp.
     *     That cycle would keep the message in memory (rule G16).
     */
    public function forgetErrors(): void
    {
        $this->deadJobError = $this->attemptError = $this->previousAttemptError = null;
        $this->explicitFailure = $this->throttledInStep = null;
    }
}
