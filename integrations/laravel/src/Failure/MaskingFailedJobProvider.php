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

    public function log($connection, $queue, $payload, $exception, ...$arguments)
    {
        return $this->provider->log($connection, $queue, $payload, $this->exception, ...$arguments);
    }

    public function ids(...$arguments)
    {
        return $this->provider->ids(...$arguments);
    }

    public function all(...$arguments)
    {
        return $this->provider->all(...$arguments);
    }

    public function find(...$arguments)
    {
        return $this->provider->find(...$arguments);
    }

    public function forget(...$arguments)
    {
        return $this->provider->forget(...$arguments);
    }

    public function flush(...$arguments)
    {
        return $this->provider->flush(...$arguments);
    }

    /** Forwards optional methods such as count(). */
    public function __call(string $method, array $arguments): mixed
    {
        return $this->provider->$method(...$arguments);
    }
}
