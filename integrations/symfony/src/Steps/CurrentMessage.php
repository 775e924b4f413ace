<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Shared\InPlaceSteps;
use JobQueue\Symfony\JobStamp;
use JobQueue\Symfony\Transport;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\LogicException;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;

/**
 * Tells the service Steps which message is being handled. Handlers receive no envelope, so middleware notes it here.
 *
 * @internal
 */
final class CurrentMessage
{
    /** The message that a worker has received from a jobqueue transport. StepMiddleware sets it. */
    public ?Envelope $envelope = null;

    /**
     * The message whose handler is running. It may come from any transport, or from a dispatch in another handler.
     * SuspensionBoundary sets it.
     */
    public ?Envelope $innermostEnvelope = null;

    /** The steps of $innermostEnvelope if they run in place. Null until its first step. */
    public ?InPlaceSteps $stepsWithoutJob = null;

    /** The name of the step whose function is running. */
    public ?string $step = null;

    public function __construct(private readonly bool $isDevelopment) {}

    public function runsInPlace(): bool
    {
        // In dev and test, a message from another transport, such as in-memory://, is no error.
        if ($this->isDevelopment && !$this->envelope) {
            return true;
        }
        // If a handler dispatches a message synchronously, that inner message has no worker, even if the outer one has.
        $envelope = $this->innermostEnvelope ?? $this->envelope;

        return !$envelope?->last(ConsumedByWorkerStamp::class);
    }

    /**
     * Returns the object that runs the current message's steps in place, or rethrows the exception of Steps::fail(). A
     * handler that is called without a bus gets a new object each time, because no middleware would reset it.
     */
    public function inPlaceSteps(): InPlaceSteps
    {
        $steps = $this->innermostEnvelope ? ($this->stepsWithoutJob ??= new InPlaceSteps()) : new InPlaceSteps();

        return $steps->explicitFailure ? throw $steps->explicitFailure : $steps;
    }

    public function jobStamp(): JobStamp
    {
        return Transport::stampOf($this->jobEnvelope());
    }

    public function jobEnvelope(): Envelope
    {
        return ($this->runsInPlace() ? null : $this->envelope) ??
            throw new LogicException(
                'The message has no job, because no worker received it from a jobqueue transport. ' .
                    'Route the message to such a transport.',
            );
    }
}
