<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Queue\Console\RetryBatchCommand as Base;
use Symfony\Component\Console\Attribute\AsCommand;

/**
 * queue:retry-batch for the `jobqueue` failed-job driver. A batch counts its cancelled jobs as failed, and Laravel's
 * command would retry each of them by its id.
 *
 * @internal
 */
#[AsCommand(name: 'queue:retry-batch')]
final class RetryBatchCommand extends Base
{
    public function callSilent($command, array $arguments = [])
    {
        $reason = $this->laravel['queue.failer']->find($arguments['id'])->reason ?? null;

        return $reason === 'cancelled' ? self::FAILURE : parent::callSilent($command, $arguments);
    }
}
