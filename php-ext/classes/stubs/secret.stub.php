<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * An encrypted string for a payload, result or signal. It holds only the ciphertext. The keys are in $JOBQUEUE_KEYS,
 * and PHP needs the openssl extension.
 *
 * @strict-properties
 */
final class Secret implements \Stringable
{
    public readonly string $ciphertext;

    /**
     * Restores a secret that has arrived as a string, because no type was declared. This needs no key.
     *
     * @throws InvalidSecret if the string is not a ciphertext
     */
    public function __construct(#[\SensitiveParameter] string $ciphertext) {}

    /**
     * Encrypts with the first key. The ciphertext differs each time.
     *
     * @throws QueueException if there is no valid key
     */
    public static function of(#[\SensitiveParameter] string $secret): Secret {}

    /**
     * Replaces the value of $JOBQUEUE_KEYS until the request ends, or restores it for null. The keys are checked when
     * they are used. Forked children inherit them; subprocesses do not.
     */
    public static function useKeys(#[\SensitiveParameter] ?string $keys): void {}

    /**
     * Returns the plaintext, which is then masked in the stored error, stack trace and log of the running attempt.
     *
     * @throws QueueException if this process lacks the key
     * @throws InvalidSecret if the ciphertext was changed
     */
    public function reveal(): string {}

    /**
     * Returns the ciphertext.
     * @implementation-alias JobQueue\Bytes::__toString
     */
    public function __toString(): string {}
}
