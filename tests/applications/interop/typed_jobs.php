<?php

/* SPDX-License-Identifier: MIT
 *
 * The PHP side of test_typed_jobs.py. Usage: typed_jobs.php push|work DSN
 * "push" pushes the sample job. "work" runs one job, and prints "equal" if its arguments equal the sample's.
 */
use JobQueue\{ArrayOf, AsJob, PayloadValue, Queue, Worker};

enum Currency: string
{
    case Euro = 'EUR';
    case Dollar = 'USD';
}

final readonly class Decimal implements PayloadValue
{
    public function __construct(private string $digits) {}

    public function toPayload(): string
    {
        return $this->digits;
    }

    public static function fromPayload(mixed $value): static
    {
        return new self($value);
    }
}

final readonly class Money
{
    public function __construct(public Decimal $amount, public Currency $currency) {}
}

final readonly class Line
{
    public function __construct(public Money $price, public ?Money $discount) {}
}

#[AsJob('invoice.book')]
final class BookInvoice
{
    public function __construct(
        private string $key,
        private Currency $currency,
        private DateTimeImmutable $issued,
        #[ArrayOf(Line::class)] private array $lines,
    ) {}

    public static function sample(): self
    {
        return new self(
            '0192f0c1-7b3a-7c00-8000-00000000002a',
            Currency::Dollar,
            new DateTimeImmutable('2026-11-30T10:00:00.123456 Europe/Berlin'),
            [new Line(new Money(new Decimal('1.10'), Currency::Euro), null)],
        );
    }

    public function handle(): void
    {
        // == would ignore time zones, and accept "1.1" for "1.10".
        $equal = serialize($this) === serialize(self::sample());
        echo $equal ? 'equal' : print_r($this, true);
    }
}

[, $command, $dsn] = $argv;
$queue = new Queue($dsn);
match ($command) {
    'push' => $queue->push(BookInvoice::sample()),
    'work' => (new Worker($queue, processes: 0, output: 'quiet'))->register(BookInvoice::class)->runNext(),
};
