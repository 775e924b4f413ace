--TEST--
Secret: the plaintext is masked in errors, previous exceptions, steps, fatal errors and logs (rule P3)
--EXTENSIONS--
jobqueue
--SKIPIF--
<?php if (!extension_loaded('openssl')) die('skip openssl is not installed'); ?>
--INI--
display_errors=0
log_errors=0
--CAPTURE_STDIO--
STDOUT
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';

use JobQueue\{Job, Queue, Secret, Worker};

Secret::useKeys(str_repeat('A', 43) . '=');
$failures = [
    'throws' => fn(Job $job, string $text) => throw new Exception($text),
    'previous' => fn(Job $job, string $text) => throw new Exception('outer', 0, new Exception(str_repeat('.', 4087) . $text)),
    'fails' => fn(Job $job, string $text) => $job->fail($text),
    'step' => fn(Job $job, string $text) => $job->step('call', fn() => throw new Exception($text)),
    'fatal' => fn(Job $job, string $text) => trigger_error($text, E_USER_ERROR),
];
$queue = new Queue(store());
$worker = new Worker($queue, processes: 1, tries: 1, output: '/dev/null');
foreach ($failures as $name => $fail) {
    $ids[$name] = $queue->push($name, Secret::of('swordfish'));
    $worker->handle($name, function (Job $job, string $token) use ($fail) {
        $job->log($text = 'key=' . (new Secret($token))->reveal());
        $fail($job, $text);
    });
}
$worker->run(stopWhenEmpty: true);
foreach ($ids as $name => $id) {
    $info = $queue->find($id);
    preg_match_all('/key=[\w*]*/', json_encode([$info->lastError, $info->history, $queue->steps($id)]), $matches);
    echo "$name: ", implode(' ', array_unique($matches[0])), count($matches[0]) > 1 ? "\n" : " only once\n";
}
?>
--EXPECT--
throws: key=***
previous: key=***
fails: key=***
step: key=***
fatal: key=***
