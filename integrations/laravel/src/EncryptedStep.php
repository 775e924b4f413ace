<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use JobQueue\Internal\StepInternals;
use JobQueue\Step;

/**
 * Encrypts the values of a job with ShouldBeEncrypted. An instance wraps a running step, for its cursor.
 *
 * @internal
 */
final class EncryptedStep extends Step
{
    public function __construct(private readonly Step $stored)
    {
        parent::__construct(
            $stored->name,
            self::decrypt($stored->cursor),
            $stored->failures,
            $stored->key,
            $stored->result,
        );
    }

    public function checkpoint(mixed $cursor): void
    {
        $cursor = StepInternals::decode(StepInternals::encode($cursor));
        // A new ciphertext of the same cursor would count as progress, and renew the step's tries.
        $isSame = StepInternals::encode($cursor) === StepInternals::encode($this->cursor);
        $this->stored->checkpoint($isSame ? $this->stored->cursor : self::encrypt($cursor));
        if (!$isSame) {
            parent::checkpoint($cursor);
        }
    }

    public static function encrypt(mixed $value): ?array
    {
        return $value === null
            ? null
            : [StepValue::ENCRYPTED => encrypt(StepInternals::encode($value), serialize: false)];
    }

    /** Also accepts plain values, such as signals from the dashboard. Nothing is unserialized. */
    public static function decrypt(mixed $stored): mixed
    {
        return is_array($stored) && isset($stored[StepValue::ENCRYPTED])
            ? StepInternals::decode(decrypt($stored[StepValue::ENCRYPTED], unserialize: false))
            : $stored;
    }
}
