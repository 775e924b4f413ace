<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use JobQueue\Job;
use JobQueue\Queue;
use Symfony\Component\Filesystem\Filesystem;
use Symfony\Component\Messenger\Envelope;

/**
 * The store of a polling pool.
 *
 * The process pool can only run jobs. This class gives it a temporary SQLite queue with a single job, which polls that
 * transport and then releases itself to run again (see Poller). The transport thus gets the pool's timeout,
 * memory limit, shutdown and restarts.
 *
 * @internal
 */
final class PollStore
{
    /** The queue and the id of the job. */
    public const NAME = 'poll';

    public readonly Queue $queue;
    private readonly string $directory;
    private readonly int $ownerPid;

    public function __construct(public readonly string $transport)
    {
        $this->ownerPid = posix_getpid();
        $name = '/jobqueue-' . bin2hex(random_bytes(8));
        // A container with a read-only root file system can still write to /dev/shm.
        $this->directory = (@mkdir(sys_get_temp_dir() . $name, 0700) ? sys_get_temp_dir() : '/dev/shm') . $name;
        (new Filesystem())->mkdir($this->directory, 0700);
        $this->queue = new Queue("sqlite:$this->directory/poll.db?synchronous=normal", [
            'queue' => self::NAME,
            'maxCrashes' => 0, // unlimited, because polling must continue after any number of crashes
        ]);
        $this->queue->push("transport \"$transport\"", id: self::NAME);
    }

    /** Keeps the class of the current message where the master can read it after the child has been killed. */
    public static function recordMessage(Job $job, Envelope $envelope): void
    {
        $job->progress(0, $envelope->getMessage()::class);
    }

    public function lastMessageClass(): ?string
    {
        return $this->queue->find(self::NAME)?->progress['note'] ?? null;
    }

    /** Does nothing in a forked child, because its parent process still needs the queue. */
    public function remove(): void
    {
        if ($this->ownerPid === posix_getpid()) {
            (new Filesystem())->remove($this->directory);
        }
    }

    public function __destruct()
    {
        $this->remove();
    }
}
