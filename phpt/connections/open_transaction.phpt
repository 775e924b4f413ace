--TEST--
The worker rolls back what any user code leaves open on a named connection, but not an earlier transaction (rule D7)
--DESCRIPTION--
tests/applications/interop/test_misbehaving_jobs.py has the common cases.
work() runs a worker until its queues are empty; ledger() returns the lines that any process has passed to record().
job_summary() prints NAME STATE REASON LAST_OUTCOME and the counters, or "gone" for a job that is done.
--EXTENSIONS--
jobqueue
pdo_sqlite
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Job, Queue, Worker};

$queue = new Queue($dsn = store());
$file = test_dir($dsn) . '/app.db';
ini_set('error_log', $log = test_dir($dsn) . '/log');
$connect = fn () => in_array(store_kind(), ['sqlite', 'redis']) ? new PDO("sqlite:$file") : pdo($dsn);
$connect()->exec('CREATE TABLE app (n integer)');
$rows = fn () => implode(' ', $connect()->query('SELECT n FROM app ORDER BY n')->fetchAll(PDO::FETCH_COLUMN));
$db = function () use ($connect, &$pdo, &$worker): PDO { $worker->addConnection($pdo ??= $connect()); return $pdo; };
$leave = function () use ($db): void { $db()->beginTransaction(); $db()->exec('INSERT INTO app VALUES (0)'); };

class LeavesOnDestruction
{
    public function handle(): void {}
    public function __destruct() { $GLOBALS['leave'](); }
}

foreach ([1, 0] as $processes) {
    $worker = (new Worker($queue, processes: $processes))
        ->handle('correct', fn () => $db()->exec("INSERT INTO app VALUES ($processes + 1)"))
        ->handle('returns', $leave)
        ->handle('deletes', fn (Job $job) => [$leave(), $job->delete()])
        ->handle('releases', fn (Job $job) => [$leave(), $job->release(60)])
        ->handle('destructor', LeavesOnDestruction::class)
        ->on('job.processed', fn ($event) => record($dsn, "processed {$event->job->name}"))
        ->on('job.exception', fn ($event) => record($dsn, get_class($event->data['exception']) . " {$event->job->name}"));
    foreach (['child.started', 'looping', 'idle', 'job.processing', 'job.exception', 'job.failed'] as $event) {
        $worker->on($event, $leave)->on($event, fn () => $db()->inTransaction() ? record($dsn, "still open in $event") : null);
    }
    $ids = array_map($queue->push(...), ['returns', 'deletes', 'releases', 'destructor', 'correct']);
    work($worker);
    foreach ($ids as $id) {
        echo job_summary($queue->find($id)), "\n";
    }
}
echo implode("\n", array_unique(ledger($dsn))), "\n";
echo 'rows: ', $rows(), "\n";
echo $queue->find($ids[0])->lastError['message'], "\n";
echo 'logged: ', json_encode(str_contains(file_get_contents($log), 'a listener of child.started: a transaction was left open')), "\n";

// A test's own transaction stays open, but the next one is the job's.
$worker = (new Worker($queue))->handle('correct', fn () => $db()->exec('INSERT INTO app VALUES (3)'))->handle('returns', $leave);
$db()->beginTransaction();
$id = $queue->push('correct');
$worker->runNext();
$db()->commit();
echo 'in an earlier transaction: ', job_summary($queue->find($id)), ', rows: ', $rows(), "\n";
$id = $queue->push('returns');
$worker->runNext();
echo job_summary($queue->find($id)), "\n";

// The rollback also undoes the statement that completes the job.
$pdo = null;
if (store_kind() !== 'redis') {
    $queue->migrate();
    $id = $queue->push('completes');
    $worker = new Worker($queue, processes: 1);
    work($worker->handle('completes', function (Job $job) use ($dsn, $worker): void {
        static $pdo;
        $worker->addConnection($pdo = pdo($dsn));
        $pdo->beginTransaction();
        run_statement($pdo, $job->doneStatement());
    }));
    $queue->find($id)?->reason === 'not_retryable' or print(job_summary($queue->find($id)));
}
--EXPECTF--
returns dead not_retryable failed failures=1 crashes=0 releases=0
deletes dead not_retryable failed failures=1 crashes=0 releases=0
releases delayed - released failures=0 crashes=0 releases=1
destructor dead not_retryable failed failures=1 crashes=0 releases=0
gone
returns dead not_retryable failed failures=1 crashes=0 releases=0
deletes dead not_retryable failed failures=1 crashes=0 releases=0
releases delayed - released failures=0 crashes=0 releases=1
destructor dead not_retryable failed failures=1 crashes=0 releases=0
gone
JobQueue\UncommittedTransaction returns
JobQueue\UncommittedTransaction deletes
processed destructor
processed correct
rows: 1 2
a transaction was left open on the connection "PDO %s" and has been rolled back; commit or roll back before returning
logged: true
in an earlier transaction: gone, rows: 1 2 3
returns dead not_retryable failed failures=1 crashes=0 releases=0
