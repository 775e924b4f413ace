--TEST--
Secret: declared and undeclared types, dumps, traces and derived options (rule P3)
--EXTENSIONS--
jobqueue
--SKIPIF--
<?php if (!extension_loaded('openssl')) die('skip openssl is not installed'); ?>
--INI--
zend.exception_ignore_args=0
--ENV--
JOBQUEUE_KEYS=
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';

use JobQueue\{ArrayOf, AsJob, Queue, Secret, Worker};

#[AsJob('sync')]
final class Sync
{
    public function __construct(
        private Secret|string $either,
        #[ArrayOf(Secret::class)] private array $declared,
        private array $undeclared,
    ) {}

    public function handle(): void
    {
        show('revealed', [$this->either->reveal(), $this->declared[0]->reveal(), (new Secret($this->undeclared[0]))->reveal()]);
    }
}

#[AsJob('once', unique: 'token')]
final class Once
{
    public function __construct(private Secret $token) {}
}

foreach ([fn () => Secret::of('swordfish'), fn () => new Secret('swordfish')] as $fails) {
    try {
        $fails();
    } catch (JobQueue\QueueException $e) {
        show("$e->errorCode shows the plaintext", str_contains(print_r($e, true), 'swordfish'));
    }
}

$_ENV['JOBQUEUE_KEYS'] = base64_encode(random_bytes(32)); // as a .env file sets it
$secret = Secret::of('swordfish');
show('unserialized', unserialize(serialize($secret))->reveal());
var_dump($secret);
print_exception(fn () => unserialize('O:15:"JobQueue\Secret":0:{}')->reveal());

Secret::useKeys(base64_encode(random_bytes(32)));
print_exception($secret->reveal(...));
Secret::useKeys(null);

$queue = new Queue('memory:');
$queue->push(new Sync($secret, [$secret], [$secret]));
(new Worker($queue, processes: 0, output: 'quiet'))->register(Sync::class)->runNext();
print_exception(fn () => $queue->push(new Once($secret)));
?>
--EXPECTF--
configuration shows the plaintext: false
invalid_secret shows the plaintext: false
unserialized: "swordfish"
object(JobQueue\Secret)#%d (1) {
  ["ciphertext"]=>
  string(65) "jq1.%x.%s"
}
%SInvalidSecret%sthe value is not a ciphertext; encrypt it with Secret::of()
%SQueueException%slacks the key with the id %x
revealed: ["swordfish","swordfish","swordfish"]
ValueError: #[AsJob] of class "Once": unique: cannot be derived from a Secret, %s
