<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Failure;

use JobQueue\Symfony\JobStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ErrorDetailsStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;

/**
 * Carries two facts from one attempt of a message to the next: the code of the last exception, and the handlers that
 * have succeeded, which a retry skips.
 *
 * Messenger keeps them in stamps, but jobqueue normally retries a job without rewriting its envelope. They therefore go
 * into the job's progress note. Both parts are optional:
 *
 *     Error code: 503
 *     Handled by:
 *     App\Handler\SendInvoice::__invoke
 *
 * @internal
 */
final class ProgressNote
{
    private const ERROR_CODE = 'Error code: ';
    private const HANDLED_BY = "Handled by:\n";
    private const MAX_BYTES = 1024;

    public static function of(Envelope $envelope): string
    {
        $code = $envelope->last(ErrorDetailsStamp::class)?->getExceptionCode();
        $stamp = $envelope->last(JobStamp::class);
        // The handler with steps must run again if it has called Steps::fail(), or if it has undos, which can run only
        // inside it.
        $unfinished = $stamp?->hasUndos || $stamp?->explicitFailure ? [(string) $stamp->stepHandler] : [];
        $handlers = array_diff(self::succeededHandlers($envelope), $unfinished);

        return ($code ? self::ERROR_CODE . json_encode($code) . "\n" : '') .
            ($handlers ? self::HANDLED_BY . implode("\n", $handlers) : '');
    }

    /**
     * Whether adding the note of $envelope to $stored restores its HandledStamps. That fails if the note is too long,
     * or if the attempt has removed one of the stored stamps, because a note can only add them.
     */
    public static function canRestore(Envelope $envelope, Envelope $stored): bool
    {
        $noteFits = strlen(self::of($envelope)) <= self::MAX_BYTES;
        $removedHandlers = array_diff(self::succeededHandlers($stored), self::succeededHandlers($envelope));

        return $noteFits && !$removedHandlers;
    }

    /** Adds a HandledStamp for each handler in the note, which makes Messenger skip it. */
    public static function withHandledStamps(Envelope $envelope, string $note): Envelope
    {
        $headingAndHandlers = explode("\n", (string) strstr($note, self::HANDLED_BY));
        $handlers = array_slice($headingAndHandlers, 1);

        return $envelope->with(
            ...array_map(
                static fn(string $name) => new HandledStamp(null, $name),
                array_diff($handlers, self::succeededHandlers($envelope)),
            ),
        );
    }

    public static function errorCode(string $note): int|string
    {
        if (!preg_match('/^' . self::ERROR_CODE . '(.+)/', $note, $match)) {
            return 0;
        }
        $code = json_decode($match[1]);

        return is_int($code) || is_string($code) ? $code : 0;
    }

    /** @return array<string> */
    private static function succeededHandlers(Envelope $envelope): array
    {
        return array_map(
            static fn(HandledStamp $handled) => $handled->getHandlerName(),
            $envelope->all(HandledStamp::class),
        );
    }
}
