<?php

/* SPDX-License-Identifier: MIT
 *
 * The producers of ../groups/mail.php, which run in the Laravel application.
 */
use Fixtures\MailJob;

const USERS = 100;

function create_users(): void
{
    $row = fn(int $i) => ['name' => "User $i", 'email' => "user$i@shop.example", 'password' => ''];
    DB::table('users')->insert(array_map($row, range(1, USERS)));
}

function push_backlog(string $connection, int $jobs): void
{
    foreach (array_chunk(range(1, $jobs), 100) as $chunk) {
        Queue::connection($connection)->bulk(array_map(fn(int $i) => new MailJob(($i % USERS) + 1), $chunk));
    }
}

/* About 30 jobs per second, at random intervals that are the same in every run. Every tenth takes 0.5 s longer. */
function push_mixed(string $connection, int $jobs): void
{
    $random = new Random\Randomizer(new Random\Engine\Mt19937(1));
    Queue::connection($connection)->size(); /* connects */
    for ($i = 1; $i <= $jobs; $i++) {
        usleep($random->getInt(0, 66_000));
        Queue::connection($connection)->push(new MailJob(($i % USERS) + 1, hrtime(true), $i % 10 ? 0 : 500_000));
    }
}
