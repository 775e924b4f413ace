--TEST--
A date keeps its UTC offset and its time zone (rule A3)
--EXTENSIONS--
jobqueue
--INI--
date.timezone=America/New_York
--FILE--
<?php
use JobQueue\{AsJob, Queue, Worker};

#[AsJob('echo')]
class EchoDate { public function __construct(public DateTime $date) {} public function handle() { return $this->date; } }

$queue = new Queue('memory:');
$worker = (new Worker($queue, processes: 0))->register(EchoDate::class);
$inBerlin = fn ($time) => (new DateTime($time))->setTimezone(new DateTimeZone('Europe/Berlin'));
foreach ([
    new DateTime('2027-03-01'), new DateTime('2027-01-01 Europe/London'), new DateTime('2027-07-01 CEST'),
    new DateTime('1969-12-31 12:00:00.25 -03:30'), new DateTime('2027-03-01T00:00:00Z'),
    $inBerlin('2027-10-31 00:30 UTC'), $inBerlin('2027-10-31 01:30 UTC'), $inBerlin('1880-01-01 UTC'),
] as $date) {
    $id = $queue->push(new EchoDate($date), track: true);
    $worker->runNext();
    echo $queue->wait($id, 0)->format('Y-m-d H:i:s.u Z e'), "\n";
}
?>
--EXPECT--
2027-03-01 00:00:00.000000 -18000 America/New_York
2027-01-01 00:00:00.000000 0 Europe/London
2027-07-01 00:00:00.000000 7200 CEST
1969-12-31 12:00:00.250000 -12600 -03:30
2027-03-01 00:00:00.000000 0 UTC
2027-10-31 02:30:00.000000 7200 Europe/Berlin
2027-10-31 02:30:00.000000 3600 Europe/Berlin
1880-01-01 00:53:28.000000 3208 Europe/Berlin
