--TEST--
A step's result keeps its type in every run, or is refused (rule S2)
--EXTENSIONS--
jobqueue
--FILE--
<?php
use JobQueue\{ArrayOf, Job, PayloadValue, Queue, Step, StepFailed, Worker};

enum Payment: string { case Declined = 'declined'; }
enum Size { case Large; }
class Receipt
{
    public function __construct(public int $cents = 990, public mixed $note = null) {}
    public static function create(): static { return new static(); }
    public function copy(): self { return new self(); }
    public function __invoke(): ?Payment { return Payment::Declined; }
    public function __call(string $name, array $arguments) { return $name; }
}
class GiftReceipt extends Receipt {}
class Entity { public int $id = 1; }
class Broken implements PayloadValue
{
    public function toPayload(): mixed { throw new RuntimeException('broken'); }
    public static function fromPayload(mixed $value): static { return new static(); }
}

/** Returns what the step gives in two runs, the second of which may have new code. */
function outcomes(callable $first, ?callable $second = null): array
{
    $seen = [];
    $worker = new Worker($queue = new Queue('memory:'), processes: 0, output: 'quiet');
    $worker->handle('job', function (Job $job) use (&$seen, $first, $second): void {
        try {
            $seen[] = $job->step('s', $seen ? $second ?? $first : $first);
        } catch (Exception | Error $e) {
            $seen[] = ($e instanceof StepFailed ? $e->errorClass : $e::class) . ': ' . $e->getMessage();
        }
        count($seen) < 2 && $job->release(0);
    });
    $queue->push('job');
    $worker->run(stopWhenEmpty: true);
    return $seen;
}

echo "kept\n";
foreach ([
    fn (): Payment => Payment::Declined,
    fn (): Size|Receipt|null => Size::Large,
    fn (): ?Receipt => null,
    fn (): DateTime => new DateTime('2030-01-01 Europe/Paris'),
    fn () => ['at' => new DateTimeImmutable('2030-01-01 Europe/Paris')],
    fn (): stdClass => (object) ['a' => 1],
    fn (): iterable => [1.0],
    #[ArrayOf(Receipt::class)] fn (): array => ['a' => new Receipt()],
    function (): void {},
    GiftReceipt::create(...),
    'GiftReceipt::create',
    [new GiftReceipt(), 'copy'],
    [new Receipt(), 'magic'],
    (new Receipt())->magic(...),
    new Receipt(),
    phpversion(...),
] as $function) {
    $seen = outcomes($function);
    serialize($seen) === serialize([$function(), $function()]) || var_dump($seen);
}

echo "not stored\n";
foreach ([
    fn () => Payment::Declined,
    fn (): mixed => new Receipt(),
    fn (): array => ['a' => [Payment::Declined]],
    fn () => new DateTime(),
    fn (): object => new stdClass(),
    fn (): Receipt => new Receipt(1, Payment::Declined),
    fn (): Receipt => new GiftReceipt(),
    fn (): Payment|string => Payment::Declined,
    fn (): Broken => new Broken(),
    fn (Step $step) => $step->checkpoint(Payment::Declined),
] as $function) {
    echo outcomes($function)[0], "\n";
}

echo "not run\n";
echo outcomes(fn (): ?Countable => exit('ran'))[0], "\n";
echo outcomes(fn (): Entity => exit('ran'))[0], "\n";

echo "new code\n";
echo outcomes(fn () => 'pending', fn (): Payment => exit('ran'))[1], "\n";
var_dump(outcomes(fn () => 1, fn (): float => exit('ran'))[1]);
?>
--EXPECTF--
kept
not stored
JobQueue\InvalidStepValue: %s value: an object of class Payment would lose its type; %s declare the return type %s
JobQueue\InvalidStepValue: %s value: an object of class Receipt would %s
JobQueue\InvalidStepValue: %s value.a.0: an object of class Payment would %s
JobQueue\InvalidStepValue: %s value: an object of class DateTime would %s
JobQueue\InvalidStepValue: %s value: an object of class stdClass would %s
JobQueue\InvalidStepValue: %s value.note: an object of class Payment would %s
JobQueue\InvalidStepValue: %s value: the return type is Receipt, got GiftReceipt, %s
JobQueue\InvalidStepValue: %s which is stored like another member of that type
JobQueue\InvalidStepValue: %s broken
JobQueue\InvalidStepValue: %s value: an object of class Payment would %s
not run
%s: step "s" cannot run: its return type Countable cannot be stored; %s
%s: step "s" cannot run: its return type Entity cannot be stored; %s
new code
JobQueue\PayloadException: step "s": stored result: the return type is Payment, got string 'pending', which is not one of the cases
float(1)
