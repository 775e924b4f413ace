<?php
// SPDX-License-Identifier: MIT
// A fake external service for the documentation samples that fence.php and publish.php test.

final class VersionConflict extends Exception
{
}

/** Accepts a document only if its version is higher than the stored one. */
final class VersionedService
{
    public array $documents = [];
    public array $versions = [];

    public function put(string $path, array $document, int $version): void
    {
        if ($version <= ($this->versions[$path] ?? 0)) {
            throw new VersionConflict("$path already has version {$this->versions[$path]}");
        }
        $this->versions[$path] = $version;
        $this->documents[$path] = $document;
    }
}
