<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Steps;

use JobQueue\Internal\StepInternals;
use JobQueue\Laravel\StepValue;
use JobQueue\Step;

/**
 * Encrypts what the steps of a ShouldBeEncrypted job store. Laravel encrypts only the job itself.
 *
 * The step's function receives an instance of this class, so that it sees only plain cursors.
 *
 * @internal
 */
final class EncryptedStep extends Step
{
    /** @param Step $native the extension's step, whose cursor is encrypted */
    public function __construct(private readonly Step $native)
    {
        $cursor = self::decrypt($native->cursor);
        parent::__construct($native->name, $cursor, $native->failures, $native->key, $native->result);
    }

    public function checkpoint(mixed $cursor): void
    {
        // Encoding can change a value's type. This run has to see the cursor as a later run would read it.
        $cursor = StepInternals::decode(StepInternals::encode($cursor));

        // The store takes a changed cursor for progress, and gives the step its tries again. Each encryption has a
        // different result, so an unchanged cursor has to keep its ciphertext.
        if (StepInternals::encode($cursor) === StepInternals::encode($this->cursor)) {
            $this->native->checkpoint($this->native->cursor);

            return;
        }

        $this->native->checkpoint(self::encrypt($cursor));
        parent::checkpoint($cursor); // updates $this->cursor
    }

    public function preview(mixed $value): void
    {
        StepInternals::previewLazily($this->native, static fn() => self::encrypt($value));
    }

    /**
     * Returns the ciphertext in an array whose only key marks it as encrypted. Null stays null.
     *
     * @return array<string, string>|null
     */
    public static function encrypt(mixed $value): ?array
    {
        if ($value === null) {
            return null;
        }

        return [StepValue::ENCRYPTED => \encrypt(StepInternals::encode($value), serialize: false)];
    }

    /** Reverses encrypt(). Any other value, such as a signal that was sent from the dashboard, is returned as it is. */
    public static function decrypt(mixed $stored): mixed
    {
        if (!is_array($stored) || !isset($stored[StepValue::ENCRYPTED])) {
            return $stored;
        }

        // @phpstan-ignore argument.type, argument.type (both texts are strings)
        return StepInternals::decode(\decrypt($stored[StepValue::ENCRYPTED], unserialize: false));
    }
}
