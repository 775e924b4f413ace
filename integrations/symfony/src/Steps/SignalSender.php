<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Steps;

use JobQueue\NotFound;
use JobQueue\Symfony\Doctrine\StoreConnections;
use JobQueue\Symfony\Transport;
use JobQueue\Symfony\Transport\Transports;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\InvalidArgumentException;
use Symfony\Component\Messenger\Exception\LogicException;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;

/**
 * Implements Steps::signal().
 *
 * A message's id does not tell its store, so the stores are tried in turn. A store's answer depends on whether the
 * signal has an idempotency key:
 *
 *     the job is         without a key     with a key
 *     unfinished         true (accepted)   true (accepted)
 *     dead               false             false
 *     done or not here   throws NotFound   false
 *
 * A "deferred" store is one whose signals are held back until Doctrine commits. Inside a transaction, its answer comes
 * too late for the caller, so such stores are tried last.
 *
 * @internal
 */
final class SignalSender
{
    public function __construct(
        private readonly Transports $transports,
        private readonly StoreConnections $connections,
        private readonly bool $isDevelopment,
    ) {}

    public function send(string|Envelope $message, string $name, mixed $value = null, ?string $key = null): bool
    {
        $transports = array_filter(array_map($this->transports->find(...), $this->transports->names()));
        $id = $message instanceof Envelope ? $message->last(TransportMessageIdStamp::class)?->getId() : $message;
        // In development the message may have been handled in place, so that there is no job to signal.
        if ($this->isDevelopment && (!$transports || !is_string($id))) {
            return false;
        }
        if (!is_string($id)) {
            throw new InvalidArgumentException(
                "Cannot send the signal \"$name\": the envelope was not sent to a jobqueue transport.",
            );
        }

        $send = static fn(Transport $transport) => $transport->signal($id, $name, $value, $key);

        [$immediate, $deferred] = self::partitionStores($transports);
        $outcome = self::sendUntilAccepted($immediate, $send);
        // Only without a key does false prove that the job was found (see the table above).
        $mayBeElsewhere = $key === null ? $outcome instanceof \Exception : $outcome !== true;
        if ($deferred && $mayBeElsewhere) {
            return $this->sendAfterCommit($deferred, $send);
        }

        return is_bool($outcome) ? $outcome : throw $outcome;
    }

    /**
     * Picks one transport for each store. A store waits for Doctrine's commit if any of its transports does.
     *
     * @param array<Transport> $transports
     * @return array{array<Transport>, array<Transport>} those that send at once, and those that wait for the commit
     */
    private static function partitionStores(array $transports): array
    {
        $immediate = $deferred = [];
        foreach ($transports as $transport) {
            if ($transport->waitsForCommit()) {
                $deferred[$transport->storeKey] = $transport;
            } else {
                $immediate[$transport->storeKey] = $transport;
            }
        }

        return [array_diff_key($immediate, $deferred), $deferred];
    }

    /**
     * Inside a transaction, returns true and sends the signal after the commit. Otherwise afterCommit() runs its
     * callback at once, and this returns whether a transport has accepted the signal.
     *
     * @param array<Transport> $transports
     */
    private function sendAfterCommit(array $transports, \Closure $send): bool
    {
        $accepted = true;
        $this->connections->afterCommit(static function () use ($transports, $send, &$accepted): void {
            $outcome = self::sendUntilAccepted($transports, $send);
            $accepted = is_bool($outcome) ? $outcome : throw $outcome;
        });

        return $accepted;
    }

    /**
     * Calls $send for each transport until one accepts the signal, and returns whether one did. If all throw NotFound,
     * or there is none, it returns an exception instead of throwing it, so that the caller can try other transports.
     *
     * @param array<Transport> $transports
     */
    private static function sendUntilAccepted(array $transports, \Closure $send): bool|\Exception
    {
        $wasRefused = false;
        $notFound = null;
        foreach ($transports as $transport) {
            try {
                if ($send($transport)) {
                    return true;
                }
                $wasRefused = true;
            } catch (NotFound $error) {
                $notFound ??= $error;
            }
        }
        if ($wasRefused) {
            return false;
        }

        return $notFound ?? new LogicException('No transport has a DSN that starts with "jobqueue:".');
    }
}
