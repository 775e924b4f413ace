--TEST--
A worker notes the first job that lacks the group of its class (rule G6)
--EXTENSIONS--
jobqueue
--FILE--
<?php
#[JobQueue\AsJob('shop.sync', group: 'shop')]
final class SyncShop
{
    public function __construct(public int $shop) {}

    public function handle(): void {}
}

$queue = new JobQueue\Queue('memory:');
$worker = (new JobQueue\Worker($queue, output: 'quiet'))->register(SyncShop::class);
$queue->push(new SyncShop(1));
$worker->run(stopWhenEmpty: true);
echo "by name:\n";
$queue->pushMany([['shop.sync', ['shop' => 2]], ['shop.sync', ['shop' => 3]]]);
$worker->run(stopWhenEmpty: true);
?>
--EXPECT--
by name:
note: a job "shop.sync" was pushed without the group that its handler declares, so no group's limit applies; a push by name must pass the group "shop:VALUE"
