<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Symfony\Pool;

use Symfony\Component\Console\Exception\InvalidOptionException;
use Symfony\Component\Messenger\EventListener\ResetServicesListener;

/**
 * The settings of one pool: the options of jobqueue:work, and the keys of a pool in the configuration.
 *
 * WorkCommand describes each option. Durations are in seconds, and a limit of 0 is unlimited.
 *
 * @internal
 */
final class PoolSettings
{
    /**
     * @param non-empty-list<string> $transports names, highest priority first
     * @param list<int>|string|null $weights the ratio in which the transports are served, such as [3, 1] or "3,1"
     * @param string|int $memoryLimit the growth in bytes after which a child is replaced between messages
     * @param string|int $maxMemory the megabytes, or a size such as "2G", at which a running handler is killed
     * @param bool|int $reset whether to reset the services, or after how many messages
     * @param 'pool'|'command' $recycleScope whether $limit and $timeLimit restart this pool or end the whole command
     * @param bool $polls whether this is a polling pool
     */
    public function __construct(
        public readonly array $transports,
        public readonly int $processes = 1,
        public readonly int $maxProcesses = 0,
        public readonly float $scaleDownAfter = 30,
        public readonly array|string|null $weights = null,
        public readonly float $timeout = 0,
        public readonly int $limit = 0,
        public readonly int $failureLimit = 0,
        public readonly float $timeLimit = 0,
        public readonly string|int $memoryLimit = '128M',
        public readonly string|int $maxMemory = 0,
        public readonly bool $stopWhenEmpty = false,
        public readonly float $sleep = 1,
        public readonly float $drain = 0,
        public readonly float $longWait = 60,
        public readonly float $lease = 30,
        public readonly ?string $bus = null,
        public readonly bool|int $reset = true,
        public readonly int $fetchSize = 1,
        public readonly int $keepalive = 0,
        public readonly ?bool $preload = null,
        public readonly ?string $readyFile = null,
        public readonly bool $prefetch = true,
        public readonly string $recycleScope = 'pool',
        public readonly bool $polls = false,
    ) {}

    /** Whether $reset can be a number, as it can since Symfony 8.1. */
    public static function hasResetInterval(): bool
    {
        return method_exists(ResetServicesListener::class, 'setInterval');
    }

    /** @param array<string, mixed> $changes by name, in camelCase or snake_case */
    public function with(array $changes): self
    {
        $values = get_object_vars($this);
        foreach ($changes as $name => $value) {
            $values[lcfirst(str_replace('_', '', ucwords($name, '_')))] = $value;
        }

        // @phpstan-ignore argument.type (the console and the configuration tree have checked the types)
        return new self(...$values);
    }

    /** @return array<string, mixed> the options of JobQueue\Worker */
    public function workerOptions(): array
    {
        if (!preg_match('/^(\d+(?:\.\d+)?)([KMG]?)B?$/i', (string) $this->memoryLimit, $memory)) {
            throw new InvalidOptionException(
                "The memory limit must be a number of bytes with an optional K, M or G, got \"$this->memoryLimit\".",
            );
        }

        [, $amount, $unit] = $memory;
        $megabytes = (int) ceil(((float) $amount * ini_parse_quantity("1$unit")) / (1 << 20));

        // Null leaves an option at the extension's default.
        return array_filter(
            [
                'processes' => $this->processes,
                'maxProcesses' => $this->maxProcesses,
                'scaleDownAfter' => $this->scaleDownAfter,
                'weights' => $this->weights ?: null,
                'timeout' => $this->timeout,
                // A polling pool would count polls, so PoolRunner counts its messages with a listener instead.
                'recycleJobs' => $this->polls ? 0 : $this->limit,
                'recycleTime' => $this->timeLimit,
                'recycleScope' => $this->recycleScope,
                'recycleMemory' => $megabytes,
                'maxMemory' => $this->maxMemory,
                'stopWhenEmpty' => $this->stopWhenEmpty,
                'sleep' => $this->sleep,
                'drain' => $this->drain,
                'longWait' => $this->longWait,
                'lease' => $this->lease,
                'preload' => $this->preload ?? 'auto',
                'prefetch' => $this->prefetch ? null : 0,
                'readyFile' => $this->readyFile,
            ],
            static fn(mixed $value) => $value !== null,
        );
    }
}
