--TEST--
Different job classes with equal unique parameters do not conflict (rule B6)
--EXTENSIONS--
jobqueue
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{AsJob, Queue};

#[AsJob('invoice.send', unique: 'id')] final class SendInvoice { public function __construct(public int $id) {} public function handle() {} }
#[AsJob('customer.welcome', unique: 'id')] final class Welcome { public function __construct(public int $id) {} public function handle() {} }

$queue = new Queue(store());
$invoice = $queue->push(new SendInvoice(17));
$welcome = $queue->push(new Welcome(17));
show('classes have separate keys', $invoice !== $welcome);
show('SendInvoice is deduplicated', $queue->push(new SendInvoice(17)) === $invoice);
show('Welcome is deduplicated', $queue->push(new Welcome(17)) === $welcome);
show('key starts with the job name', $queue->push('other', null, unique: 'invoice.send:17') === $invoice);
show('ready', $queue->stats('default')->ready);
?>
--EXPECT--
classes have separate keys: true
SendInvoice is deduplicated: true
Welcome is deduplicated: true
key starts with the job name: true
ready: 2
