<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Doctrine;

use Doctrine\DBAL\Schema\AbstractAsset;

/**
 * Hides the tables of a store from Doctrine's schema tools. Doctrine combines it with the application's own filter.
 *
 * @internal
 */
final class SchemaFilter
{
    /**
     * Returns whether the schema tools may see the table or sequence.
     *
     * @param string|AbstractAsset<*> $asset
     */
    public function __invoke(string|AbstractAsset $asset): bool
    {
        $parts = explode('.', str_replace(['"', '`'], '', is_string($asset) ? $asset : $asset->getName()));

        return !str_starts_with(array_pop($parts), 'jobqueue_');
    }
}
