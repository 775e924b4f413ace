<?php

/** @generate-class-entries */

namespace JobQueue;

/**
 * The methods of Queue with which application code pushes jobs and follows them. Depend on it to
 * allow a mock or OpenTelemetry\TracedQueue. Do not implement it, because it gains methods. Queue
 * documents each method.
 *
 * @since 0.1
 */
interface QueueInterface
{
    public function push(string|object $job, mixed $payload = null, ?string $queue = null, \DateInterval|int|float|null $delay = null, ?\DateTimeInterface $at = null, ?int $priority = null, ?string $id = null, ?int $version = null, ?string $unique = null, ?int $tries = null, \DateInterval|int|float|null $timeout = null, \DateInterval|int|float|array|string|null $backoff = null, array $context = [], mixed ...$options): string;

    public function using(\PDO|callable $connection, ?callable $inTransaction = null): QueueInterface;

    public function pushMany(iterable $jobs, ?callable $onChunk = null): array;

    public function batch(iterable $jobs, string|array|object|null $then = null, string|array|object|null $catch = null, string|array|object|null $finally = null, ?string $onFailure = null, \DateInterval|int|float|null $keepFor = null, ?string $id = null, ?bool $idempotent = null): string;

    public function chain(iterable $jobs, string|array|object|null $then = null, string|array|object|null $catch = null, string|array|object|null $finally = null, ?string $onFailure = null, \DateInterval|int|float|null $keepFor = null, ?string $id = null, ?bool $idempotent = null): string;

    public function graph(iterable $jobs, string|array|object|null $then = null, string|array|object|null $catch = null, string|array|object|null $finally = null, ?string $onFailure = null, \DateInterval|int|float|null $keepFor = null, ?string $id = null, ?bool $idempotent = null): string;

    public function signal(string $id, string $name, mixed $value = null, ?string $key = null): bool;

    public function cancel(array|string|null $ids = null, ?string $queue = null, State|string|null $state = null, ?string $name = null, ?string $tag = null, ?string $arg = null, ?string $group = null, ?string $reason = null, ?string $search = null, \DateTimeInterface|\DateInterval|int|float|null $olderThan = null, \DateTimeInterface|\DateInterval|int|float|null $newerThan = null, ?string $worker = null, ?int $largerThan = null, bool $all = false, bool $dryRun = false, bool $hard = false): int;

    public function find(string $id): ?JobInfo;

    public function preview(string $id): mixed;

    public function wait(string $id, \DateInterval|int|float $timeout): mixed;

    public function findFlow(string $id): ?FlowInfo;

    public function flowResult(string $id, string|int|null $key = null): mixed;
}
