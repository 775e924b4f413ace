<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

use JobQueue\Job;

/** Connects the guide's saga to a PHP application and to saga_shop.py, for one run of a job. */
final class Saga
{
    public static self $current;

    /** @param Closure $book takes a row to add, and a function to call before it commits */
    public function __construct(private Job $job, private Closure $book) {}

    /** @param object $steps has the framework's step() and related methods */
    public function placeOrder(object $steps, array $order): void
    {
        $fault = self::send($order, 'run', '')['kind'];
        if ($fault === 'bug') {
            throw new RuntimeException('a bug');
        }
        self::$current = $this;
        require_once $order['handler'];
        placeOrder($fault === 'no-approval' ? new ShortWait($steps) : $steps, $order);
    }

    public function checkOrder(array $order): void
    {
        $this->shop('check', $order, 'no-key');
    }

    public function shop(string $action, array $order, string $key): void
    {
        $fault = self::send($order, $action, $key);
        $reach = function (string $point) use ($fault, $action, $order): void {
            if ($point !== $fault['when']) {
                return;
            }
            if ($fault['cancel']) {
                self::send($order, 'cancel', $fault['cancel']);
            }
            $this->inject($fault['kind'], $action);
        };
        $reach('before');
        ($this->book)("{$order['id']} $action $key", fn() => $reach('inside'));
        $reach('after');
    }

    public static function reportFailure(array $order, ?Throwable $error): void
    {
        self::send($order, 'failed', $error?->getMessage() ?? '');
    }

    private function inject(string $fault, string $action): void
    {
        if ($fault === 'throw') {
            throw new RuntimeException("cannot $action");
        }
        if ($fault === 'crash') {
            posix_kill(getmypid(), SIGKILL);
        }
        if ($fault === 'slow') {
            usleep(1_500_000); // long enough for a cancellation to arrive (rule L3)
        }
        while ($fault === 'hang' || ($fault === 'await-cancel' && !$this->job->isCancelled())) {
            usleep(50_000);
        }
    }

    private static function send(array $order, string $action, string $detail): array
    {
        $connection = stream_socket_client("tcp://127.0.0.1:{$order['port']}");
        fwrite($connection, json_encode([$order['id'], $action, $detail]) . "\n");

        return json_decode(stream_get_contents($connection), true);
    }
}

/** Steps for which a day's wait takes 86 ms. */
final class ShortWait
{
    public function __construct(private object $steps) {}

    public function __call(string $method, array $arguments): mixed
    {
        return $this->steps->$method(...$arguments);
    }

    public function waitFor(string $name, int $timeout): mixed
    {
        return $this->steps->waitFor($name, timeout: $timeout / 1e6);
    }
}

function shop(string $action, array $order, string $key): void
{
    Saga::$current->shop($action, $order, $key);
}
