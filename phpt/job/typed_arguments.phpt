--TEST--
Job classes: enums and value objects are stored without class names and rebuilt from the declared types
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{ArrayOf, AsJob, PayloadValue, Queue, Worker};

enum Currency: string { case Euro = 'EUR'; }
enum Channel { case Mail; case Post; const Usual = self::Mail; }
final class Money
{
    public function __construct(private int $cents, private Currency $currency = Currency::Euro)
    {
        if ($cents < 0) throw new DomainException('negative amount');
    }
}
class Line { public function __construct(public Money $price, public ?self $replaces = null, public ?DateTimeImmutable $day = null) {} }
class Nothing {}
class Card { public function __construct(public string $token) {} }
class Bank { public function __construct(public string $iban) {} }
abstract class Party implements PayloadValue
{
    final public function __construct(public int $number) {}
    public function toPayload(): string { return ($this instanceof Person ? 'p' : 'c') . $this->number; }
    public static function fromPayload(mixed $value): static
    {
        return new (match ($value[0]) { 'p' => Person::class, 'c' => Company::class, default => throw new DomainException('no party') })((int) substr($value, 1));
    }
}
class Person extends Party {}
class Company extends Party {}

#[AsJob('bill')] class Bill
{
    public function __construct(public ?Channel $channel = null, public ?Line $line = null, #[ArrayOf(Money::class)] public array $fees = [],
        public Card|Bank|null $source = null, public ?Party $party = null, public ?Nothing $nothing = null) {}
    public function handle(): void { $GLOBALS['received'] = $this; }
}

$queue = new Queue('memory:');
$worker = (new Worker($queue, processes: 0))->register(Bill::class);

echo "-- round trip\n";
foreach ([
    new Bill,
    new Bill(Channel::Post, new Line(new Money(5), new Line(new Money(4)))),
    new Bill(line: new Line(new Money(1), day: new DateTimeImmutable('2026-01-02 UTC'))),
    new Bill(fees: [new Money(1), 'late' => new Money(2)]),
    new Bill(source: new Bank('DE1'), party: new Company(7), nothing: new Nothing),
] as $bill) {
    $payload = $queue->find($queue->push($bill))->payload;
    $worker->runNext();
    echo var_export($received, true) === var_export($bill, true) ? 'same ' : 'DIFFERENT ', json_encode(array_filter($payload)), "\n";
}

echo "-- received from another producer\n";
foreach ([
    ['line' => ['price' => ['cents' => '5']]], ['line' => ['price' => 5]], ['line' => ['price' => null]], ['line' => []],
    ['line' => ['price' => ['cents' => 5, 'currency' => 'XXX']]], ['line' => ['price' => ['cents' => 5], 'Card']],
    ['channel' => 'Usual'], ['channel' => 0], ['fees' => [['cents' => 1], 2]], ['source' => 'Card'],
    ['fees' => [['cents' => -1]]], ['party' => 'x1'],
] as $payload) {
    $id = $queue->push('bill', $payload);
    while ($worker->runNext());
    $info = $queue->find($id);
    echo $info->reason ?? 'retried', ': ', $info->lastError['message'], "\n";
    $queue->clear('default');
}

echo "-- rejected by push\n";
class Discount extends Line {}
class Entity { private ?int $id = null; public function __construct(public string $name) {} }
class Token { public function __construct(public string $token) {} }
#[AllowDynamicProperties] class Open {}
#[AsJob('other')] class Other
{
    public function __construct(public $untyped = null, public array $array = [], public ?Entity $entity = null, public Card|Token|null $twin = null,
        public Currency|string $code = '', public ?ArrayObject $internal = null, public ?Open $open = null) {}
}
#[AsJob('typo')] class Typo { public function __construct(#[ArrayOf('Missing')] public array $items = []) {} }
$cycle = new Line(new Money(1));
$cycle->replaces = $cycle;
$open = new Open;
$open->added = 1;
foreach ([
    new Bill(line: new Discount(new Money(1))), new Bill(fees: [5]), new Bill(fees: [new Nothing]), new Bill(line: $cycle),
    new Other(untyped: new Money(1)), new Other(array: [new Money(1)]), new Other(entity: new Entity('a')), new Other(twin: new Token('t')),
    new Other(code: Currency::Euro), new Other(internal: new ArrayObject), new Other(open: $open), new Typo,
] as $job) {
    print_exception(fn () => $queue->push($job));
}

$cycle->replaces = null;

echo "-- toPayload() supplies the unique key, and may push\n";
class Nosy implements PayloadValue
{
    public function toPayload(): int { $GLOBALS['queue']->push('inner', [1, 2], priority: 9); return 3; }
    public static function fromPayload(mixed $value): static { return new static; }
}
#[AsJob('outer', unique: 'key')] class Outer { public function __construct(public Nosy $key) {} }
$info = $queue->find($queue->push(new Outer(new Nosy)));
echo "$info->name $info->unique $info->priority ", json_encode($info->payload), ' ', $queue->stats('default')->ready, "\n";
?>
--EXPECTF--
-- round trip
same []
same {"channel":"Post","line":{"price":{"cents":5,"currency":"EUR"},"replaces":{"price":{"cents":4,"currency":"EUR"},"replaces":null,"day":null},"day":null}}
same {"line":{"price":{"cents":1,"currency":"EUR"},"replaces":null,"day":{"date":"2026-01-02 00:00:00.000000",%s}}}
same {"fees":{"0":{"cents":1,"currency":"EUR"},"late":{"cents":2,"currency":"EUR"}}}
same {"source":{"iban":"DE1"},"party":"c7"}
-- received from another producer
undecodable: payload.line.price.cents: parameter $cents of Money expects int, got string
undecodable: payload.line.price: parameter $price of Line expects Money, got int
undecodable: payload.line.price: parameter $price of Line expects Money, got null
undecodable: payload.line.price: missing, but required by the constructor of Line
undecodable: payload.line.price.currency: parameter $currency of Money expects Currency, got string 'XXX', which is not one of the cases
undecodable: payload.line.0: the constructor of Line has no such parameter
undecodable: payload.channel: parameter $channel of Bill expects ?Channel, got string 'Usual', which is not one of the cases
undecodable: payload.channel: parameter $channel of Bill expects ?Channel, got int
undecodable: payload.fees.1: parameter $fees of Bill expects Money, got int
undecodable: payload.source: parameter $source of Bill expects Card|Bank|null, got string
retried: negative amount
retried: no party
-- rejected by push
JobQueue\PayloadException: payload.line: parameter $line of Bill expects ?Line, got Discount, which the worker cannot rebuild; %s
JobQueue\PayloadException: payload.fees.0: parameter $fees of Bill expects Money, got int
JobQueue\PayloadException: payload.fees.0: parameter $fees of Bill expects Money, got Nothing, which the worker cannot rebuild; %s
JobQueue\PayloadException: payload.line.replaces.%s: cannot serialize a recursive structure or more than 64 levels of nesting
JobQueue\PayloadException: payload.untyped: parameter $untyped of Other expects mixed, got Money, which the worker cannot rebuild; %s
JobQueue\PayloadException: payload.array.0: cannot serialize an object of class Money
JobQueue\PayloadException: payload.entity: property $id of Entity is not a constructor parameter and would be lost; %s
JobQueue\PayloadException: payload.twin: parameter $twin of Other expects Card|Token|null, got Token, which is stored like another member of that type
JobQueue\PayloadException: payload.code: parameter $code of Other expects Currency|string, got Currency, which is stored like another member of that type
JobQueue\PayloadException: payload.internal: parameter $internal of Other expects ?ArrayObject, got ArrayObject, which the worker cannot rebuild; %s
JobQueue\PayloadException: payload.open: property $added of Open is not a constructor parameter and would be lost; %s
ValueError: #[ArrayOf] of parameter $items of Typo: expected the name of an existing class
-- toPayload() supplies the unique key, and may push
outer outer:3 0 {"key":3} 2
