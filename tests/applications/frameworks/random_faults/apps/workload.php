<?php

/* SPDX-License-Identifier: MIT
 *
 * What producers and jobs do in every PHP framework. workload.py is the same for Python.
 */

namespace Trial;

const DELAY_SECONDS = 1;

function path(string $name): string
{
    return getenv('TRIAL_DIRECTORY') . "/$name";
}

function note(string $event, string $name): void
{
    file_put_contents(
        path('trial.ledger'),
        sprintf("$event $name %d %.6F\n", getmypid(), microtime(true)),
        FILE_APPEND,
    );
}

function kind_of(string $name): string
{
    return explode('-', $name)[0];
}

function pause(): void
{
    usleep(40_000);
}

function wait_for_file(string $name): void
{
    while (!file_exists(path($name))) {
        pause();
    }
}

function produce(array $names, callable $dispatch): void
{
    foreach ($names as $name) {
        note('sending', $name);
        try {
            $dispatch($name);
            note('sent', $name);
        } catch (\Exception $e) {
            note('refused', $name);
            echo "$name: {$e->getMessage()}\n";
        }
        if (kind_of($name) === 'held') {
            wait_for_file("$name.started");
        }
        pause();
    }
}

/** $database is Laravel's or Doctrine's connection. $writes inserts the order and dispatches its job. */
function in_transaction(string $name, object $database, callable $writes): void
{
    $database->beginTransaction();
    $writes();
    pause();
    if (kind_of($name) === 'committed') {
        note('committing', $name);
        $database->commit();
    } else {
        $database->rollBack();
    }
}

function perform(string $name): void
{
    note('started', $name);
    pause();
    $kind = kind_of($name);
    if ($kind === 'held') {
        wait_for_file("$name.released");
    }
    if ($kind === 'doomed' || ($kind === 'flaky' && !file_exists(path("$name.failed")))) {
        touch(path("$name.failed"));
        throw new \DomainException('planned failure');
    }
    note('finished', $name);
}
