<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel\Failure;

use Illuminate\Queue\Failed\FailedJobProviderInterface;

/**
 * Stands in for the application's failed-job provider while a job fails with an exception that quotes a Secret.
 *
 * @internal
 */
final class MaskingFailedJobProvider implements FailedJobProviderInterface
{
    public function __construct(
        private readonly FailedJobProviderInterface $provider,
        private readonly MaskedException $exception,
    ) {}

    public function log($connection, $queue, $payload, $exception, mixed ...$arguments)
    {
        return $this->provider->log($connection, $queue, $payload, $this->exception, ...$arguments);
    }

    /** @return array<mixed> */
    public function ids(mixed ...$arguments)
    {
        return $this->provider->ids(...$arguments);
    }

    /** @return array<mixed> */
    public function all(mixed ...$arguments)
    {
        return $this->provider->all(...$arguments);
    }

    public function find(mixed ...$arguments)
    {
        return $this->provider->find(...$arguments);
    }

    public function forget(mixed ...$arguments)
    {
        return $this->provider->forget(...$arguments);
    }

    public function flush(mixed ...$arguments)
    {
        $this->provider->flush(...$arguments);
    }

    /**
     * Forwards optional methods such as count().
     *
     * @param array<mixed> $arguments
     */
    public function __call(string $method, array $arguments): mixed
    {
        return $this->provider->$method(...$arguments);
    }
}
