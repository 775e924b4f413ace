<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Queue\QueueManager as Base;
use JobQueue\Internal\QueueInternals;

/**
 * Laravel's queue manager, with two additions:
 *
 * - Queue::signal() explains the problem on a driver that has no such method.
 * - A queue that was paused with queue:pause counts as resumed once `jobqueue resume` has ended the pause.
 *
 * The class is not final, so that tests can mock it.
 *
 * @internal
 */
class QueueManager extends Base
{
    /**
     * The environments in which an application may use jobqueue's features without its driver or extension. There, a
     * signal that cannot be sent is only logged, for example.
     */
    public const DEVELOPMENT = ['local', 'dev', 'development', 'testing'];

    /** Shares the state of $manager, because a package may already hold that object. */
    public function __construct(Base $manager)
    {
        foreach (array_keys(get_object_vars($manager)) as $property) {
            $this->$property = &$manager->$property;
        }
    }

    /** Since Laravel 12. */
    public function isPaused($connection, $queue, mixed ...$arguments)
    {
        return parent::isPaused($connection, $queue, ...$arguments) && !$this->isResumedInStore($connection, $queue);
    }

    /**
     * Since Laravel 13.
     *
     * @param \UnitEnum|string $connection
     * @param list<string> $queues
     * @return list<string>
     */
    public function getPausedQueues($connection, $queues, mixed ...$arguments)
    {
        /** @var array<string> $paused */
        // @phpstan-ignore staticMethod.notFound (since Laravel 13)
        $paused = parent::getPausedQueues($connection, $queues, ...$arguments);

        return array_values(array_filter($paused, fn($queue) => !$this->isResumedInStore($connection, $queue)));
    }

    /**
     * Whether this is a jobqueue connection whose own record says that the queue is not paused. That overrules Laravel,
     * because `jobqueue resume` cannot remove the flag that queue:pause has put in Laravel's cache.
     *
     * @param \UnitEnum|string $queue
     */
    private function isResumedInStore(\UnitEnum|string $connection, mixed $queue): bool
    {
        $driver = Queue::of($this->app, Queue::nameOf($connection));

        return $driver && !QueueInternals::isPaused($driver->native(), Queue::nameOf($queue));
    }

    /** See Queue::preview(). Jobs on other connections, such as sync, have no preview. */
    public function preview(string $id): mixed
    {
        $connection = $this->connection();

        return is_callable([$connection, 'preview']) ? $connection->preview($id) : null;
    }

    /** See Queue::signal(). */
    public function signal(string $id, string $name, mixed $value = null, ?string $key = null): bool
    {
        if (is_callable([$this->connection(), 'signal'])) {
            /** @var bool */
            return $this->connection()->signal($id, $name, $value, $key);
        }
        $problem =
            "The signal [$name] was not sent: " .
            (extension_loaded('jobqueue')
                ? "[{$this->getDefaultDriver()}] is not a jobqueue connection."
                : 'it needs the PHP extension jobqueue.');
        if ($this->app->environment(self::DEVELOPMENT)) {
            logger()->warning($problem);
        } else {
            throw new \LogicException($problem);
        }

        return false;
    }
}
