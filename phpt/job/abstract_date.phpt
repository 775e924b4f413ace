--TEST--
A date parameter declared as an interface or abstract class is rejected and does not crash the worker
--EXTENSIONS--
jobqueue
--INI--
error_log=/dev/null
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, Queue, Worker};

interface Moment extends DateTimeInterface {}
abstract class BaseDate extends DateTimeImmutable implements Moment {}
final class AppDate extends BaseDate {}

#[AsJob('interface')]
class ByInterface { public function __construct(public Moment $due) {} public function handle() {} }
#[AsJob('abstract')]
class ByAbstract { public function __construct(public BaseDate $due) {} public function handle() {} }
#[AsJob('concrete')]
class ByClass { public function __construct(public AppDate $due) {} public function handle() { echo get_class($this->due), "\n"; } }

$queue = new Queue('memory:');
print_exception(fn () => $queue->push(new ByInterface(new AppDate())));
print_exception(fn () => $queue->push(new ByAbstract(new AppDate())));
$ids = array_map(fn ($name) => $queue->push($name, ['due' => new AppDate()]), ['interface', 'abstract', 'concrete']);
work((new Worker($queue, processes: 0))->register(ByInterface::class, ByAbstract::class, ByClass::class));
echo implode(' ', array_map(fn ($id) => $queue->find($id)?->reason ?? 'done', $ids)), "\n";
--EXPECT--
JobQueue\PayloadException: payload.due: parameter $due of ByInterface expects Moment, got AppDate, which the worker cannot rebuild; declare the exact class of a date, enum or value object, or implement JobQueue\PayloadValue
JobQueue\PayloadException: payload.due: parameter $due of ByAbstract expects BaseDate, got AppDate, which the worker cannot rebuild; declare the exact class of a date, enum or value object, or implement JobQueue\PayloadValue
AppDate
undecodable undecodable done
