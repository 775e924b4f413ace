<?php

/* SPDX-License-Identifier: MIT */
declare(strict_types=1);

namespace JobQueue\Laravel;

use Illuminate\Support\Testing\Fakes\QueueFake as Base;
use PHPUnit\Framework\Assert;

/**
 * Extends Queue::fake() to record signals. Laravel's class accepts no macros. Call these methods through the Queue
 * facade.
 */
final class QueueFake extends Base
{
    /** @var list<array{id: string, name: string, value: mixed}> */
    private array $signals = [];

    /** @internal Shares the state of $fake, because the test may also use that object. */
    public function __construct(Base $fake)
    {
        foreach (array_keys(get_object_vars($fake)) as $property) {
            $this->$property = &$fake->$property;
        }
    }

    /** Records the signal instead of sending it. */
    public function signal(string $id, string $name, mixed $value = null, ?string $key = null): bool
    {
        $this->signals[] = compact('id', 'name', 'value');

        return true;
    }

    /** Returns null, because a faked job does not run. */
    public function preview(string $id): mixed
    {
        return null;
    }

    /** @param (callable(mixed): bool)|null $accepts must return true for the signal's value */
    public function assertSignalled(string $id, string $name, ?callable $accepts = null): void
    {
        $values = collect($this->signals)->whereStrict('id', $id)->whereStrict('name', $name)->pluck('value');
        Assert::assertTrue(
            $values->contains(fn($value) => !$accepts || $accepts($value)),
            "The expected signal [$name] was not sent to the job [$id].",
        );
    }

    /** Fails if any signal was sent. */
    public function assertNothingSignalled(): void
    {
        Assert::assertSame([], $this->signals, 'Signals were sent unexpectedly.');
    }
}
