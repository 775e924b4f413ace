<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

/** A message for Steps. */
final class Misbehaving
{
    /** @param array{steps: string, cleanup: string, listener: string, on_failure: string} $parts */
    public function __construct(public readonly string $label, public readonly array $parts) {}
}
