--TEST--
addConnection() accepts PDO, its subclasses and pgsql, and does not keep a connection open (rule D7)
--DESCRIPTION--
job_summary() prints NAME STATE REASON LAST_OUTCOME and the counters, or "gone" for a job that is done.
--EXTENSIONS--
jobqueue
pdo_sqlite
sqlite3
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{Queue, Worker};

class Nesting extends PDO
{
    public int $level = 0;
    public function beginTransaction(): bool { return $this->level++ || parent::beginTransaction(); }
    public function rollBack(): bool { return --$this->level || parent::rollBack(); }
}

class Stuck extends PDO
{
    public function rollBack(): bool { throw new LogicException('stuck'); }
}

/** Names the connection, runs the job, and returns what became of it. */
function run(object $connection, callable $handler): string
{
    $queue = new Queue('memory:');
    $id = $queue->push('job');
    $worker = (new Worker($queue))->addConnection($connection)->addConnection($connection)->handle('job', $handler);
    try {
        $worker->runNext();
    } catch (JobQueue\QueueException $e) {
        return "$e->errorCode, " . job_summary($queue->find($id));
    }
    return job_summary($queue->find($id));
}

$dsn = store();
ini_set('error_log', test_dir($dsn) . '/log');
$worker = new Worker(new Queue('memory:'));
print_exception(fn () => $worker->addConnection(new \SQLite3(':memory:')));
$worker->addConnection($pdo = new PDO('sqlite::memory:'));
$reference = WeakReference::create($pdo);
$pdo = null;
show('kept open', $reference->get() !== null);
show('never opened', run((new ReflectionClass(PDO::class))->newInstanceWithoutConstructor(), fn () => null));

$pdo = new Nesting('sqlite::memory:');
show('nested', [run($pdo, fn () => [$pdo->beginTransaction(), $pdo->beginTransaction()]), $pdo->level, $pdo->inTransaction()]);
$pdo = new Stuck('sqlite::memory:');
show('no rollback', run($pdo, fn () => $pdo->beginTransaction()));

if (store_kind() === 'postgres') {
    $pg = pg_connect(strtok($dsn, '?'));
    $handlers = [
        fn () => pg_query($pg, 'BEGIN'),
        fn () => [pg_query($pg, 'BEGIN'), @pg_query($pg, 'SELECT 1 / 0')],
        fn () => [pg_send_query($pg, 'BEGIN'), pg_get_result($pg)],
    ];
    foreach ($handlers as $i => $handler) {
        $result = run($pg, fn () => $handler() && null);
        str_contains($result, 'not_retryable') && pg_transaction_status($pg) === PGSQL_TRANSACTION_IDLE or print("pgsql $i: $result\n");
    }
    ($result = run($pg, fn () => pg_close($pg))) === 'gone' or print("pgsql, closed: $result\n");
}
--EXPECT--
TypeError: JobQueue\Worker::addConnection(): Argument #1 ($connection) must be of type PDO|PgSql\Connection, SQLite3 given; other clients cannot report an open transaction
kept open: false
never opened: "gone"
nested: ["job dead not_retryable failed failures=1 crashes=0 releases=0",0,false]
no rollback: "restart_required, job dead not_retryable failed failures=1 crashes=0 releases=0"
