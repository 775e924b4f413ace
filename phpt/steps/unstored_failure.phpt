--TEST--
A step whose failure cannot be stored throws the store's error (rule S3)
--EXTENSIONS--
jobqueue
pdo_sqlite
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';

$path = test_dir(store()) . '/locked.db';
$queue = new JobQueue\Queue("sqlite:$path?read_timeout=0.1");
$queue->push('pay');
$job = $queue->reserve('default', 1);
$other = new PDO("sqlite:$path");
echo exception_class(fn () => $job->step('charge', function () use ($other) {
    $other->exec('BEGIN IMMEDIATE');
    throw new DomainException();
}, tries: 1)), "\n";
$other->exec('ROLLBACK');
echo $queue->steps($job->id)[0]['state'], "\n";
?>
--EXPECT--
JobQueue\StoreException
running
