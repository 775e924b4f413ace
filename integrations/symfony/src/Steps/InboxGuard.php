<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use Psr\Container\ContainerInterface;
use Symfony\Component\Messenger\Envelope;

/**
 * Keeps steps away from the inbox of Symfony 8.2, which skips the handlers of a message after they have returned once.
 * A suspended handler would never continue, and a child that is delivered again would give its parent null.
 *
 * @internal
 */
final class InboxGuard
{
    /** @param ContainerInterface|null $inboxes by transport name */
    public function __construct(private readonly ?ContainerInterface $inboxes = null) {}

    /** @param Envelope $envelope the message that has the step, or the step's child */
    public function assertNoInbox(string $step, Envelope $envelope, string $transportName): void
    {
        if ($this->inboxes?->has($transportName)) {
            throw new StepMisuseException(
                sprintf(
                    'Step "%s": the transport "%s" has an inbox, which lets a handler run only once, but steps may ' .
                        'need to run it again. Route %s to a transport without the option "inbox".',
                    $step,
                    $transportName,
                    $envelope->getMessage()::class,
                ),
            );
        }
    }
}
