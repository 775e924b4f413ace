<?php

// SPDX-License-Identifier: MIT
// The classes of the extension that also work without it. php-ext/classes/stubs/ documents them.
// tools/generate/polyfill.php adds all other types, and writes the result to integrations/composer/.

namespace JobQueue;

/**
 * Receives the calls of the methods that only the extension implements.
 *
 * @internal
 */
final class MissingExtension
{
    /** Answers the calls during a test. It has the parameters of call(). */
    public static ?\Closure $handler = null;

    /** @param array<string, mixed> $arguments by name */
    public static function call(?object $object, string $method, #[\SensitiveParameter] array $arguments): mixed
    {
        if (self::$handler) {
            return (self::$handler)($object, $method, $arguments);
        }
        $error = new QueueException(
            "$method() needs the PHP extension jobqueue, which is not loaded; install it, or in a test use " .
                'JobQueue\Testing\InteractsWithJobs or a mock of JobQueue\QueueInterface',
        );
        $error->errorCode = 'configuration';

        throw $error;
    }
}

class QueueException extends \RuntimeException implements ExceptionInterface
{
    public string $errorCode = 'queue';
    protected bool $retryable = false;

    public function isRetryable(): bool
    {
        return $this->retryable;
    }
}

class RetryAfter extends QueueException
{
    public readonly int|float $seconds;

    public function __construct(\DateInterval|int|float $seconds, string $message = '', ?\Throwable $previous = null)
    {
        parent::__construct($message, 0, $previous);
        $this->errorCode = 'retry_after';
        if ($seconds instanceof \DateInterval) {
            $unixEpoch = date_create('@0');
            $seconds = (float) $unixEpoch->add($seconds)->format('U.u');
        }
        $this->seconds = $seconds;
    }
}

final class StepFailed extends StepException
{
    public readonly string $errorClass;
    public readonly ?string $location;
    public readonly ?string $recordedTrace;

    public function __construct(public readonly string $step, \Throwable $original)
    {
        $this->errorCode = 'step_failed';
        $this->errorClass = $original::class;
        $this->message = $original->getMessage();
        $this->code = $original->getCode();
        $this->location = "{$original->getFile()}:{$original->getLine()}";
        $this->recordedTrace = $original->getTraceAsString();
    }
}

final class UncommittedTransaction extends QueueException implements NotRetryable
{
    public function __construct(string $connection)
    {
        $this->errorCode = 'uncommitted_transaction';
        $this->message =
            "a transaction was left open on the connection \"$connection\" and has been rolled back; " .
            'commit or roll back before returning';
    }
}

final class BigInt implements \Stringable
{
    public readonly string $value;

    public function __construct(int|string $value)
    {
        $this->value = (string) $value;
        if (!preg_match('/^(0|-?[1-9]\d*)$/D', $this->value)) {
            throw new \ValueError('a BigInt must be a decimal integer without spaces or leading zeros');
        }
    }

    public function __toString(): string
    {
        return $this->value;
    }
}

final class Bytes implements \Stringable
{
    public function __construct(public readonly string $value) {}

    public function __toString(): string
    {
        return $this->value;
    }
}

/** Passed to a step, a part of a job that is not repeated once it has succeeded. $cursor is its saved progress. */
class Step
{
    public mixed $cursor;
    public readonly string $key;

    public function __construct(
        public readonly string $name,
        mixed $cursor = null,
        public readonly int $failures = 0,
        ?string $key = null,
        public readonly mixed $result = null,
    ) {
        $this->key = $key ?? uniqid(more_entropy: true);
        $this->cursor = $cursor;
    }

    public function checkpoint(mixed $cursor): void
    {
        $this->cursor = $cursor;
    }

    public function preview(mixed $value): void {}
}

/**
 * An encrypted value in a payload: "jq1.KEY_ID." followed by the nonce, data and tag in base64. The first key encrypts,
 * and all keys decrypt. doc/reference/payload.md specifies the format.
 */
final class Secret implements \Stringable
{
    private const CIPHER = 'aes-256-gcm';
    private const KEY_BYTES = 32;
    private const NONCE_BYTES = 12;
    private const TAG_BYTES = 16;

    private static ?string $keys = null;

    public function __construct(#[\SensitiveParameter] public readonly string $ciphertext)
    {
        if (!preg_match('~^jq1\.[0-9a-f]{8}\.[A-Za-z0-9+/=]*$~D', $ciphertext)) {
            throw new InvalidSecret('Secret: the value is not a ciphertext; encrypt it with Secret::of()');
        }
    }

    public static function of(#[\SensitiveParameter] string $secret): Secret
    {
        $keys = self::keysById();
        $id = array_key_first($keys);
        $nonce = random_bytes(self::NONCE_BYTES);
        $data = openssl_encrypt($secret, self::CIPHER, $keys[$id], OPENSSL_RAW_DATA, $nonce, $tag, "jq1.$id.");

        return new self("jq1.$id." . base64_encode($nonce . $data . $tag));
    }

    public static function useKeys(#[\SensitiveParameter] ?string $keys): void
    {
        self::$keys = $keys;
    }

    public function reveal(): string
    {
        [, $id, $text] = explode('.', $this->ciphertext);
        $key = self::keysById()[$id] ?? throw new QueueException("Secret: JOBQUEUE_KEYS lacks the key with the id $id");
        $bytes = base64_decode($text);
        $secret = false;
        if (strlen($bytes) >= self::NONCE_BYTES + self::TAG_BYTES) {
            $nonce = substr($bytes, 0, self::NONCE_BYTES);
            $data = substr($bytes, self::NONCE_BYTES, -self::TAG_BYTES);
            $tag = substr($bytes, -self::TAG_BYTES);
            $secret = openssl_decrypt($data, self::CIPHER, $key, OPENSSL_RAW_DATA, $nonce, $tag, "jq1.$id.");
        }
        if ($secret === false) {
            throw new InvalidSecret('Secret: authentication failed, because the ciphertext was changed');
        }

        return $secret;
    }

    public function __toString(): string
    {
        return $this->ciphertext;
    }

    private static function keysById(): array
    {
        $list = self::$keys ?? (($_SERVER + $_ENV)['JOBQUEUE_KEYS'] ?? (string) getenv('JOBQUEUE_KEYS'));
        $keys = [];
        // An empty list counts as one empty key, so that it gets the error below.
        foreach (preg_split('/[,\s]+/', $list, flags: PREG_SPLIT_NO_EMPTY) ?: [''] as $text) {
            $key = (string) base64_decode($text, true);
            if (strlen($key) !== self::KEY_BYTES) {
                throw new QueueException(
                    'Secret: JOBQUEUE_KEYS is missing or invalid; ' .
                        'set it to comma-separated keys from `openssl rand -base64 32`',
                );
            }
            $keys[substr(hash('sha256', $key), 0, 8)] = $key;
        }

        return $keys;
    }
}
