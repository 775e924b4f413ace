<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

// What the jobs of the three PHP shops do, whatever runs them. services.py is its twin.

namespace Shop;

use JobQueue\{NotRetryable, StepFailed};

function path(string $name): string
{
    return getenv('SHOP_DIRECTORY') . "/$name";
}

function record(string $line): void
{
    file_put_contents(path('ledger'), "$line\n", FILE_APPEND);
}

/** Returns a personal value that neither the customer's number nor their address selects. */
function mark(int $customer, string $place): string
{
    return "private{$customer}x$place";
}

function charge(callable $log, int $customer): never
{
    $log('charging ' . mark($customer, 'log'));
    throw new \RuntimeException('declined ' . mark($customer, 'error'));
}

function callSupplier(callable $log, int $customer, int $page = 1): never
{
    record("page $page");
    $log('calling the supplier for ' . mark($customer, 'retrylog'));
    throw new \RuntimeException('the supplier is down for ' . mark($customer, 'retryerror'));
}

function deliver(string $parcel): string
{
    record("deliver $parcel");
    if (str_ends_with($parcel, 'refused')) {
        throw new \RuntimeException("{$parcel}error");
    }

    return "{$parcel}result";
}

function export(): void
{
    record('exporting');
    while (!file_exists(path('gate'))) {
        usleep(50_000);
    }
}

function buildReport(string $fault): void
{
    record("report $fault");
    if (str_starts_with($fault, 'SIG')) {
        posix_kill(getmypid(), constant($fault));
    }
    if ($fault === 'blocked') {
        exec('sleep 3600'); // no Unix signal interrupts this call
    }
    ini_set('memory_limit', $fault === 'memory_limit' ? '128M' : '-1');
    $rows = str_repeat('x', str_contains($fault, 'memory') ? 300 << 20 : 1);
    while ($rows) {
        sleep(1);
    }
}

/** Completes a step that has an undo, and then ends in the given way. */
function book(callable $step, callable $fail, string $ending): void
{
    $pay = function (): void {
        record('pay');
        throw new \RuntimeException('declined');
    };

    $step('reserve', fn() => record('reserve'), undo: fn() => record('release'));
    switch ($ending) {
        case 'bug':
            throw new \RuntimeException('declined');
        case 'not_retryable':
            throw new class ('declined') extends \RuntimeException implements NotRetryable {};
        case 'fail':
            $fail(new \RuntimeException('declined'));
            break;
        case 'fail_in_step':
            try {
                $step('pay', fn() => $fail(new \RuntimeException('declined')));
            } catch (\LogicException) {
            }
            record('continued');
            break;
        case 'step_failure':
            $step('pay', $pay);
            break;
        case 'wrapped_step_failure':
            try {
                $step('pay', $pay);
            } catch (StepFailed $e) {
                throw new \RuntimeException('declined', previous: $e);
            }
            break;
        case 'caught_step_failure':
            try {
                $step('pay', $pay, undo: fn() => record('refund'));
            } catch (StepFailed) {
            }
            break;
        case 'nested_step':
            $step('outer', fn() => $step('pay', $pay));
            break;
        case 'lost_result':
            $step('connect', fn() => STDIN)->close();
            $step('pay', $pay);
    }
}

function connect(callable $log, string $token): never
{
    $log("requesting /orders?key=$token");
    throw new \RuntimeException("503 for /orders?key=$token", previous: new \Exception("rejected $token"));
}

function saveNote(mixed $value): void
{
    if (is_array($value) && isset($value['badKey'])) {
        throw new \RuntimeException("the key {$value['badKey']} was rejected");
    }
}

function signIn(int $customer, #[\SensitiveParameter] string $password): void
{
    record("password $password");
    if (!$customer) {
        throw new \RuntimeException("no customer has the password $password");
    }
}

/** Calls $place for each order on standard input, and prints the ids. */
function placeOrders(callable $place): void
{
    try {
        echo json_encode(array_map(fn(array $order) => $place(...$order), json_decode(stream_get_contents(STDIN))));
    } catch (\Throwable $error) {
        report($error);
        throw $error;
    }
}

/** Stores the event that Sentry's default settings would send. */
function report(\Throwable $error): void
{
    $store = function (\Sentry\Event $event): null {
        $serializer = new \Sentry\Serializer\PayloadSerializer(new \Sentry\Options());
        file_put_contents(path('sentry.json'), $serializer->serialize($event));

        return null;
    };
    \Sentry\init(['dsn' => 'http://key@localhost/1', 'before_send' => $store]);
    \Sentry\captureException($error);
}
