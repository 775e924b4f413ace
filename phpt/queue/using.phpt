--TEST--
Every push method of a view commits or rolls back with the application's transaction (rule B8)
--EXTENSIONS--
jobqueue
pdo
--SKIPIF--
<?php
require __DIR__ . '/../_util/stores.inc';
only_on('sqlite', 'postgres', 'mariadb');
$kind = getenv('JOBQUEUE_TEST_STORE') ?: 'sqlite';
$driver = ['sqlite' => 'pdo_sqlite', 'postgres' => 'pdo_pgsql', 'mariadb' => 'pdo_mysql'][$kind];
extension_loaded($driver) or die("skip $driver is not installed");
?>
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\Internal\QueueInternals;
use JobQueue\{Bytes, Queue};

function drain(Queue $queue): string
{
    $names = [];
    for ($misses = 0; $misses < 3;) {
        if (!$job = $queue->reserve(['default', 'other'])) {
            $misses++;
            continue;
        }
        $names[$job->name] = ($names[$job->name] ?? 0) + 1;
        $job->done();
    }
    ksort($names);
    return json_encode($names);
}

$queue = new Queue($dsn = store());
if (store_kind() === 'mariadb') {
    $queue->migrate();
}
$events = 0;
$queue->on('job.pushed', function () use (&$events) { $events++; });
$pdo = pdo($dsn);
$pdo->exec('CREATE TABLE orders (id INTEGER PRIMARY KEY)');
$view = $queue->using($pdo);

// The store is first used while the application holds SQLite's write lock.
foreach (['rollBack', 'commit'] as $i => $end) {
    $pdo->beginTransaction();
    $pdo->exec("INSERT INTO orders VALUES ($i)");
    $view->push('single', new Bytes("\0\xff'\\?"), priority: 3, group: 'g');
    $view->pushMany(array_fill(0, 120, ['bulk', 1]));
    $chain = $view->chain(['first', ['second', null, 'queue' => 'other']], then: 'then', id: 'c');
    $view->batch(['member', ['member', null, 'queue' => 'other']], finally: 'finally');
    $view->graph(['a' => 'a', 'b' => ['b', null, 'after' => 'a']]);
    $view->batch([], then: 'empty');
    $pdo->$end();
    echo "$end: ", drain($queue), "\n";
}
echo "events: $events\n";
echo 'chain: ', $view->findFlow($chain)->state, "\n";
echo 'flows: ', count($queue->flows()), "\n";

$queue->setCapacity('small', 2);
// Without a transaction, a view reports duplicates as its Queue does.
$owner = $view->push('unique', unique: 'k', id: 'owner');
echo 'kept: ', $view->push('unique', unique: 'k'), "\n";
echo 'replaced: ', $view->push('replacement', unique: 'k', onDuplicate: 'replace'), "\n";
echo 'idempotent: ', $view->push('again', id: 'owner', idempotent: true), "\n";
print_exception(fn () => $view->push('again', id: 'owner'));
print_exception(fn () => $view->push('unique', unique: 'k', onDuplicate: 'error'));

// Rejections leave the transaction usable.
$pdo->beginTransaction();
echo 'deferred: ', $view->push('last', id: 'own', unique: 'k', onDuplicate: 'replace'), "\n";
$view->signal('owner', 'go');
print_exception(fn () => $view->signal('unknown', 'go'));
print_exception(fn () => $view->push('again', id: 'owner'));
print_exception(fn () => $view->push('unique', unique: 'k', onDuplicate: 'error'));
print_exception(fn () => $view->batch(array_fill(0, 3, ['x', null, 'queue' => 'small'])));
$results = incomplete_push($view, array_fill(0, 3, ['x', null, 'queue' => 'small']));
echo implode(' ', array_map(get_debug_type(...), $results)), "\n";
echo exception_class(fn () => $view->chain(['x'], id: 'c')), "\n";
echo 'same flow: ', json_encode($view->chain(['x'], id: 'c', idempotent: true) === $chain), "\n";
$pdo->commit();
echo drain($queue), "\n";

$statements = 0;
$counted = $queue->using($count = function (string $sql, array $parameters) use ($pdo, &$statements): array {
    $statements++;
    $statement = $pdo->prepare($sql);
    $statement->execute($parameters);
    return $statement->fetchAll(PDO::FETCH_NUM);
});
$counted->push('first');
$statements = 0;
$queue->using($count)->pushMany(array_fill(0, 50, ['bulk', 1]));
$expected = ['postgres' => 1, 'mariadb' => 2, 'sqlite' => 7][store_kind()];
echo 'few round trips: ', json_encode($statements === $expected), "\n";
echo drain($queue), "\n";

// A callable is assumed to be in a transaction, unless a second one says otherwise.
$queue->push('unique', unique: 'k', id: 'holder');
echo 'assumed: ', $counted->push('unique', unique: 'k', id: 'own'), "\n";
echo 'asked: ', $queue->using($count, $pdo->inTransaction(...))->push('unique', unique: 'k'), "\n";
echo drain($queue), "\n";

// The first chunk of this batch is stored before the exception.
$pdo->beginTransaction();
print_exception(fn () => $view->batch((function () {
    yield from array_fill(0, 501, 'abandoned');
    throw new LogicException('no more members');
})()));
$pdo->commit();
echo drain($queue), "\n";

print_exception(fn () => $queue->using(fn () => throw new PDOException('gone'))->chain(['x']));
print_exception(fn () => $queue->using(fn () => 1)->push('x'));
print_exception(fn () => $queue->using('nothing'));
$memory = new Queue('memory:');
echo $memory->find($memory->using($pdo)->push('in.memory'))->name, "\n";
echo exception_class(fn () => (new Queue('sqlite:unused.db'))->using(new PDO('sqlite::memory:'))->push('x')), "\n";
echo exception_class(fn () => (new Queue('mysql://host/shop'))->using(new PDO('sqlite::memory:'))), "\n";
echo 'own database: ', json_encode(QueueInternals::usesDatabase($queue, $dsn)), "\n";
echo 'another database: ', json_encode(QueueInternals::usesDatabase($queue, 'sqlite:another.db')), "\n";
?>
--EXPECT--
rollBack: []
commit: {"a":1,"b":1,"bulk":120,"empty":1,"finally":1,"first":1,"member":2,"second":1,"single":1,"then":1}
events: 254
chain: done
flows: 4
kept: owner
replaced: owner
idempotent: owner
JobQueue\DuplicateJob: a job with the id "owner" already exists
JobQueue\DuplicateJob: job "owner" of queue "default" has the unique key "k"
deferred: own
JobQueue\NotFound: job "unknown" does not exist or is done
JobQueue\DuplicateJob: a job with the id "owner" already exists
ValueError: option "onDuplicate" cannot be "error" in a transaction, because duplicates are detected after the commit; use "keep", or push outside the transaction
JobQueue\QueueFull: queue "small" is full (capacity 2)
string string JobQueue\QueueFull
JobQueue\DuplicateJob
same flow: true
{"last":1}
few round trips: true
{"bulk":50,"first":1}
assumed: own
asked: holder
{"unique":1}
LogicException: no more members
[]
PDOException: gone
TypeError: using(): the callable must return an array of rows, got int
TypeError: JobQueue\Queue::using(): Argument #1 ($connection) must be of type PDO|callable, string given
in.memory
JobQueue\StoreException
ValueError
own database: true
another database: false
