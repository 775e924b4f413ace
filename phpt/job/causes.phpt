--TEST--
markTimedOut() and markNotAttempted() keep the real cause of a failure that the handler settles (rules D10, N13)
--EXTENSIONS--
jobqueue
posix
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Internal\JobInternals;
use JobQueue\{Job, Queue, Worker};

function run(string $name, int $processes, Closure $handler): void
{
    $queue = new Queue($dsn = store());
    $id = $queue->push($name, tries: 0, backoff: 0);
    $worker = new Worker($queue);
    $worker->handle($name, $handler, failed: fn () => record($dsn, 'hook'));
    work($worker, processes: $processes);
    $info = $queue->find($id);
    $entries = count($info->history ?? []);
    echo $info ? job_summary($info) . " history=$entries | {$info->lastError['message']}" : "$name is gone", "\n ";
    $minutes = $queue->stats('default')->perMinute;
    foreach (['done', 'failed', 'timedOut', 'crashed', 'released', 'handedOver'] as $metric) {
        echo " $metric=", array_sum(array_column($minutes, $metric));
    }
    echo ' runs=', array_sum(array_column(array_merge(...array_column($minutes, 'runs')), 'count'));
    echo ' hooks=', count(ledger($dsn)), "\n";
}

foreach (['fail', 'delete'] as $method) {
    run("killed-$method", 1, function (Job $job) use ($method) {
        if ($job->crashes === 0) {
            posix_kill(getmypid(), 9);
        }
        JobInternals::markNotAttempted($job);
        $job->$method(new Exception('too many attempts'));
    });
    run("slow-$method", 0, function (Job $job) use ($method) {
        if ($job->deliveries === 2) {
            JobInternals::markNotAttempted($job);
        } else {
            JobInternals::markTimedOut($job);
        }
        if ($job->deliveries < 3) {
            $job->release(0, new Exception('retrying'));
        } else {
            $job->$method(new Exception('too slow'));
        }
    });
}
?>
--EXPECT--
killed-fail dead crashed crashed failures=0 crashes=1 releases=0 history=1 | killed by signal 9 (SIGKILL)
  done=0 failed=0 timedOut=0 crashed=1 released=0 handedOver=0 runs=1 hooks=0
slow-fail dead timed_out timed_out failures=2 crashes=0 releases=0 history=2 | too slow
  done=0 failed=2 timedOut=2 crashed=0 released=0 handedOver=0 runs=2 hooks=0
killed-delete is gone
  done=0 failed=0 timedOut=0 crashed=1 released=0 handedOver=1 runs=1 hooks=0
slow-delete is gone
  done=0 failed=2 timedOut=2 crashed=0 released=0 handedOver=1 runs=2 hooks=0
