<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\Symfony\Doctrine\Connections;
use JobQueue\Symfony\JobStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;

/**
 * Rejects the uses of the service Steps that would give wrong results. The extension calls it for each step.
 *
 * @internal
 */
final class StepGuard
{
    public function __construct(
        private readonly CurrentMessage $current,
        private readonly Connections $connections,
        private readonly InboxGuard $inboxGuard,
    ) {}

    /**
     * Throws if a step must not be stored now. Only one handler of a message may use steps, because they belong to the
     * job, so that a second handler would get the first one's results.
     *
     * @param array<string, int> $transactionLevels each Doctrine connection's nesting level before the handlers
     */
    public function assertStepAllowed(string $step, array $transactionLevels): void
    {
        $envelope = $this->current->envelope;
        $stamp = $envelope?->last(JobStamp::class);
        if ($stamp?->explicitFailure) {
            // The handler has caught the exception of Steps::fail(), and tries to go on.
            throw $stamp->explicitFailure;
        }
        if ($stamp?->throttledInStep) {
            [$throttled, $stamp->throttledInStep] = [$stamp->throttledInStep, null];

            throw $throttled;
        }
        $openConnections = array_keys(
            array_filter(
                $this->connections->nestingLevels(),
                static fn(int $level, string $name) => $level > $transactionLevels[$name],
                ARRAY_FILTER_USE_BOTH,
            ),
        );

        $handler = $stamp?->handler;
        if (!$envelope || !$stamp || !$handler) {
            throw self::stepError($step, 'only a message handler can use steps');
        }
        if ($handler->getBatchHandler() !== null) {
            throw self::stepError($step, 'a batch handler cannot use steps');
        }
        $stamp->stepHandler ??= $handler->getName();
        if ($stamp->stepHandler !== $handler->getName()) {
            throw self::stepError(
                $step,
                "only one handler of a message can use steps, but both $stamp->stepHandler " .
                    "and {$handler->getName()} do. Dispatch a separate message for each",
            );
        }
        // This precedes the error about a transaction, because the inbox does not work without one.
        $transportName =
            $envelope->last(SentToFailureTransportStamp::class)?->getOriginalReceiverName() ??
            $envelope->last(ReceivedStamp::class)?->getTransportName();
        $this->inboxGuard->assertNoInbox($step, $envelope, (string) $transportName);
        if ($openConnections !== []) {
            throw self::stepError(
                $step,
                "a transaction is open on the connection \"$openConnections[0]\", " .
                    'and a rollback would not undo the stored step. ' .
                    'Use a bus without the middleware doctrine_transaction, ' .
                    'and begin and commit each transaction inside a step',
            );
        }
    }

    private static function stepError(string $step, string $problem): StepMisuseException
    {
        return new StepMisuseException("Step \"$step\": $problem.");
    }
}
