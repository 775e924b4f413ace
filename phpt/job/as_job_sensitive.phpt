--TEST--
Job classes: an argument is sensitive if it is or contains a #[SensitiveParameter]
--EXTENSIONS--
jobqueue
--FILE--
<?php
use JobQueue\{ArrayOf, AsJob, Queue};

final class Card { function __construct(#[SensitiveParameter] public string $number) {} }

#[AsJob('charge')]
final class Charge
{
    function __construct(
        public int $customer,
        #[SensitiveParameter] private string $pin,
        #[ArrayOf(Card::class)] public array $cards,
    ) {}
}

$queue = new Queue('memory:');
$job = new Charge(42, '1234', [new Card('4000')]);
foreach ([$queue->push($job), ...$queue->pushMany([$job]), $queue->push($job, sensitive: ['customer'])] as $id) {
    echo $queue->find($id)->options['sensitive'], "\n";
}
?>
--EXPECT--
pin,cards
pin,cards
pin,cards,customer
