<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Queue\Console\ListFailedCommand as Base;
use Symfony\Component\Console\Attribute\AsCommand;

/**
 * queue:failed for the `jobqueue` failed-job driver. It reduces each job to its line of output as soon as it is read,
 * whereas Laravel's command holds all payloads in memory at once.
 *
 * @internal
 */
#[AsCommand(name: 'queue:failed')]
final class ListFailedCommand extends Base
{
    protected function getFailedJobs(...$arguments)
    {
        return $this->laravel['queue.failer']->mapAll(fn(object $row) => $this->parseFailedJob((array) $row));
    }
}
