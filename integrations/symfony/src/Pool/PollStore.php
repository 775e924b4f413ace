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
    /** The queue, the name and the id of the job. */
    public const NAME = 'poll';

    public readonly Queue $queue;
    private readonly string $directory;
    private readonly int $ownerPid;

    public function __construct(private readonly string $transport)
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
        $this->queue->push(self::NAME, id: self::NAME);
    }

    /** Keeps the class of the current message where the master can read it after the child has been killed. */
    public static function recordMessage(Job $job, Envelope $envelope): void
    {
        $job->progress(0, $envelope->getMessage()::class);
    }

    /** Returns a text such as: App\SendInvoice from "async". */
    public function describeLastMessage(): string
    {
        $class = $this->queue->find(self::NAME)?->progress['note'] ?? 'a message';

        return "$class from \"$this->transport\"";
    }

    /**
     * Receives the pool's log. Its lines describe the poll, and "Requeued" would be false for the message. Only the
     * line about a delayed exit is printed, with the message in place of the job's name and id.
     */
    public function filterLog(string $line): void
    {
        $subject = sprintf('Waiting for %s %s', self::NAME, self::NAME);
        if (str_contains($line, $subject)) {
            fwrite(STDERR, str_replace($subject, "Waiting for {$this->describeLastMessage()}", $line) . "\n");
        }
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
