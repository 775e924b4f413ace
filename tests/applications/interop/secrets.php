<?php
/* SPDX-License-Identifier: MIT
 *
 * Usage: secrets.php of PLAINTEXT | reveal CIPHERTEXT | work DSN
 * The PHP side of test_secrets.py.
 */
declare(strict_types=1);

use JobQueue\{AsJob, Job, Queue, QueueException, Secret, Worker};

#[AsJob('rotate', tries: 2, backoff: 0)]
final class Rotate
{
    public function __construct(private Secret $token) {}

    public function handle(Job $job): Secret
    {
        $old = $this->token->reveal();
        $new = $job->step('new', fn(): Secret => Secret::of("$old step"));

        return Secret::of($new->reveal() . ' ' . (new Secret($job->waitFor('code')))->reveal());
    }
}

[, $command, $argument] = $argv;
try {
    echo match ($command) {
        'of' => Secret::of($argument),
        'reveal' => (new Secret($argument))->reveal(),
        'work' => (bool) (new Worker(new Queue($argument), processes: 0, output: 'quiet'))
            ->register(Rotate::class)
            ->runNext(),
    };
} catch (QueueException $e) {
    echo "$e->errorCode: {$e->getMessage()}";
}
