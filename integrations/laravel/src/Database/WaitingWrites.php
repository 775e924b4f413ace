<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Database;

use JobQueue\Shared\HeldJobs;

/**
 * What the DispatchBuffer sends when the transactions of certain database connections have ended.
 *
 * @internal
 */
final class WaitingWrites
{
    /** @var array<int, HeldJobs> by the object id of their store */
    public array $heldJobs = [];

    /** @var list<array{send: \Closure(): mixed, queueConnection: string, name: string}> */
    public array $signals = [];

    /** @param array<string> $databases the names of those connections */
    public function __construct(public readonly array $databases) {}
}
