<?php
/* The request that each thread of threads.c runs. It pushes and reserves jobs in a private store and in a store that all
 * threads share, and exits with 1 if it sees a job or an error message of another thread. */
use JobQueue\Queue;

$directory = getenv('THREADS_DIRECTORY');
$requestId = bin2hex(random_bytes(8));
$private = new Queue("sqlite://$directory/$requestId.db?synchronous=normal");
$shared = new Queue("sqlite://$directory/shared.db?synchronous=normal");

function fail(string $message): never
{
    echo "$message\n";
    exit(1);
}

for ($n = 0; $n < 30; $n++)
    $private->push('add', ['n' => $n, 'text' => str_repeat($requestId, 50)], tries: 2);
$ran = [];
while ($job = $private->reserve()) {
    if ($job->payload['text'] !== str_repeat($requestId, 50))
        fail("$requestId: received another thread's payload");
    if ($job->payload['n'] % 10 === 3 && $job->attempt === 1) {
        $job->retry(0, new RuntimeException("not yet, $requestId"));
        continue;
    }
    $ran[] = $job->payload['n'];
    $job->done();
}
sort($ran);
if ($ran !== range(0, 29))
    fail("$requestId: expected jobs 0 to 29, got " . json_encode($ran));

/* Error messages are thread-local. */
try {
    (new Queue("nostore$requestId://x"))->stats('default');
    fail("$requestId: an unknown DSN scheme was accepted");
} catch (Exception | ValueError $e) {
    if (!str_contains($e->getMessage(), "nostore$requestId"))
        fail("$requestId: received another thread's error: {$e->getMessage()}");
}

$shared->pushMany(array_map(fn ($n) => ['record', ['by' => $requestId, 'n' => $n]], range(1, 20)));
while ($job = $shared->reserve()) {
    ['by' => $by, 'n' => $n] = $job->payload;
    file_put_contents("$directory/completed", "$by $n\n", FILE_APPEND | LOCK_EX);
    $job->done();
}
