<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace App;

/** A message for BatchHandler. */
final class Batched
{
    public function __construct(public readonly string $note, public readonly bool $leavesTransactionOpen = false) {}
}
