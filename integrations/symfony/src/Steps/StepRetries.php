<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\NotRetryable;
use JobQueue\RetryAfter;
use JobQueue\Step;
use JobQueue\StepFailed;
use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\Symfony\SentryReporter;
use Psr\Container\ContainerInterface;
use Psr\Log\LoggerInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Exception\RecoverableExceptionInterface;
use Symfony\Component\Messenger\Exception\UnrecoverableExceptionInterface;
use Symfony\Component\Messenger\Retry\RetryStrategyInterface;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;

/**
 * Applies Messenger's rules for retrying a message to a failed step.
 *
 * @internal
 */
final class StepRetries
{
    /** @param ContainerInterface $strategies the retry strategies, by transport name */
    public function __construct(
        private readonly ContainerInterface $strategies,
        private readonly Connections $connections,
        private readonly LoggerInterface $logger,
        private readonly ?SentryReporter $sentry,
    ) {}

    /**
     * Returns the exception that makes Job::step() retry the step or fail it for good.
     *
     * @param int|null $tries the step's own, which replace those of the strategy
     * @param bool $hasBackoff whether Job::step() has the step's own backoff
     */
    public function decide(Envelope $envelope, Step $step, \Throwable $error, ?int $tries, bool $hasBackoff): \Throwable
    {
        // An open transaction or a closed entity manager would block the store or a compensating step.
        $this->connections->resetManagers(clear: $this->connections->rollBack() !== []);
        $transport = $envelope->last(ReceivedStamp::class)?->getTransportName() ?? '';
        /** @var RetryStrategyInterface|null $strategy */
        $strategy = $this->strategies->has($transport) ? $this->strategies->get($transport) : null;
        $envelope = $envelope->with(new RedeliveryStamp($step->failures));
        $wrapped = new HandlerFailedException($envelope, [$error]); // as a strategy gets it from the worker
        $retry = match (true) {
            $error instanceof UnrecoverableExceptionInterface, $error instanceof NotRetryable => false,
            $tries !== null => $tries === 0 || $step->failures + 1 < $tries,
            default => $error instanceof RecoverableExceptionInterface || $strategy?->isRetryable($envelope, $wrapped),
        };
        $context = [
            'step' => $step->name,
            'class' => $envelope->getMessage()::class,
            'error' => $error->getMessage(),
            'exception' => $error,
        ];
        $this->logger->warning(
            'Step "{step}" of {class} failed ' . ($retry ? 'and will be retried' : 'for good') . ': {error}',
            $context,
        );
        $this->sentry?->reportStep($envelope, $error, $retry);
        if (!$retry) {
            return new StepFailed($step->name, $error);
        }
        $milliseconds =
            $error instanceof RecoverableExceptionInterface && method_exists($error, 'getRetryDelay')
                ? $error->getRetryDelay()
                : null;
        $milliseconds ??=
            $hasBackoff || $error instanceof RetryAfter ? null : $strategy?->getWaitingTime($envelope, $wrapped);

        return $milliseconds === null
            ? $error
            : new RetryAfter(max(0, $milliseconds) / 1000, $error::class . ": {$error->getMessage()}", $error);
    }
}
