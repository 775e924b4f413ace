<?php

/* SPDX-License-Identifier: MIT
 *
 * The jobs of everyday.php.
 */
use Illuminate\Bus\Batchable;
use Illuminate\Contracts\Queue\{ShouldBeUnique, ShouldQueue};
use Illuminate\Foundation\Queue\Queueable;
use JobQueue\Laravel\Attributes\{Debounce, Unique};

/* Records how much memory its process uses. */
class ImportRows implements ShouldQueue
{
    use Batchable, Queueable;

    public function __construct(public string $rows = '') {}

    public function uniqueId(): string
    {
        return $this->rows;
    }

    public function handle(): void
    {
        file_put_contents(storage_path('ledger'), memory_get_usage() . "\n", FILE_APPEND);
    }
}

#[Unique]
final class UniqueImport extends ImportRows {}

#[Debounce(60)]
final class DebouncedImport extends ImportRows {}

/* The stock counterpart of both, because Laravel 12 cannot debounce. */
final class LockedImport extends ImportRows implements ShouldBeUnique {}
