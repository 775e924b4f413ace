<?php
// SPDX-License-Identifier: MIT
namespace App;

use Symfony\Component\RateLimiter\LimiterStateInterface;
use Symfony\Component\RateLimiter\Storage\InMemoryStorage;

/** A rate limiter's storage, and a check for listeners, that fail while the file "down" exists. */
final class Outage extends InMemoryStorage
{
    public static function check(): void
    {
        if (file_exists(getenv('TEST_DIRECTORY') . '/down')) {
            Ledger::write('outage', true);

            throw new \RuntimeException('cache is down');
        }
    }

    public function fetch(string $limiterStateId): ?LimiterStateInterface
    {
        self::check();

        return parent::fetch($limiterStateId);
    }
}
