--TEST--
Transactions finds and rolls back the open transactions of every database extension (rule D7)
--DESCRIPTION--
Each extension of the store's database is checked. Only differences from the expected value are printed.
--EXTENSIONS--
jobqueue
pdo_sqlite
sqlite3
--FILE--
<?php
require __DIR__ . '/../_util/util.inc';
use JobQueue\{QueueException, Transactions, UncommittedTransaction};

set_error_handler(fn (int $level, string $message) => error_reporting() & $level ? print("warning: $message\n") : true);
$dsn = store();
$url = parse_url($dsn);
$name = trim($url['path'] ?? '', '/');
$file = test_dir($dsn) . '/app.db';
$kind = store_kind() === 'redis' ? 'sqlite' : store_kind();
$table = 't' . bin2hex(random_bytes(6));

class Subclass extends PDO
{
    public function inTransaction(): bool { throw new LogicException('overrides must not be called'); }
}

$clients = match ($kind) {
    'sqlite' => [
        'PDO' => fn () => new PDO("sqlite:$file"),
        'subclass' => fn () => new Subclass("sqlite:$file"),
        'persistent' => fn () => new PDO("sqlite:$file", options: [PDO::ATTR_PERSISTENT => true]),
        'SQLite3' => fn () => new \SQLite3($file),
    ],
    'postgres' => [
        'PDO' => fn () => new PDO("pgsql:host={$url['host']};port={$url['port']};dbname=$name", $url['user']),
        'pgsql' => fn () => pg_connect("host={$url['host']} port={$url['port']} dbname=$name user={$url['user']}", PGSQL_CONNECT_FORCE_NEW),
    ],
    'mariadb' => [
        'PDO' => fn () => pdo($dsn),
        'mysqli' => fn () => new mysqli($url['host'], $url['user'], '', $name, $url['port']),
        'mysqli_connect' => fn () => mysqli_connect($url['host'], $url['user'], '', $name, $url['port']),
        'mysqli_init' => fn () => ($link = mysqli_init())->real_connect($url['host'], $url['user'], '', $name, $url['port']) ? $link : null,
    ],
};

/** Returns the first value of the result. Errors are ignored. */
function sql(object $db, string $sql): mixed
{
    try {
        return match (true) {
            $db instanceof PDO => $db->query($sql)->fetch()[0] ?? null,
            $db instanceof SQLite3 => @$db->querySingle($sql),
            $db instanceof mysqli => is_object($result = $db->query($sql)) ? $result->fetch_column() : null,
            default => ($result = @pg_query($db, $sql)) ? pg_fetch_row($result)[0] ?? null : null,
        };
    } catch (Exception) {
        return null;
    }
}

function expect(string $case, mixed $actual, mixed $expected): void
{
    if ($actual !== $expected) {
        echo "{$GLOBALS['client']}, $case: ", json_encode($actual), "\n";
    }
}

function roll_back(object $db): string
{
    if (Transactions::open() !== [$db]) {
        return 'not open';
    }
    try {
        $written = Transactions::rollBack($db);
    } catch (QueueException) {
        return 'threw';
    }
    return Transactions::open() ? 'still open' : ($written ? 'written' : 'read');
}

$other = $clients['PDO']();
$other->exec("CREATE TABLE $table (n integer PRIMARY KEY)");
$other->exec("INSERT INTO $table VALUES (1), (2)");
foreach ($clients as $client => $connect) {
    $db = $connect();
    expect('idle', [roll_back($db), Transactions::rollBack($db)], ['not open', false]);

    sql($db, "INSERT INTO $table VALUES (1)");
    $last_error = fn () => match (true) {
        $db instanceof PDO => $db->errorInfo(),
        $db instanceof SQLite3 => $db->lastErrorMsg(),
        $db instanceof mysqli => $db->error,
        default => pg_last_error($db),
    };
    $error = $last_error();
    expect('after an error', [roll_back($db), $last_error()], ['not open', $error]);

    sql($db, 'BEGIN');
    sql($db, "SELECT n FROM $table");
    expect('read', roll_back($db), $kind === 'mariadb' ? 'written' : 'read');

    sql($db, 'BEGIN');
    sql($db, "INSERT INTO $table VALUES (3)");
    expect('write', [roll_back($db), (int) sql($db, "SELECT count(*) FROM $table")], ['written', 2]);

    if ($db instanceof PDO) {
        $db->beginTransaction();
        sql($db, "INSERT INTO $table VALUES (3)");
        expect('begin again', [roll_back($db), $db->beginTransaction(), $db->commit()], ['written', true, true]);
    }
    if ($kind === 'sqlite' && $db instanceof PDO) {
        $cursor = $db->query("SELECT n FROM $table ORDER BY n");
        $cursor->fetch();
        expect('open cursor', [roll_back($db), $cursor->fetchColumn()], ['not open', 2]);
        $cursor = $db->query("INSERT INTO $table VALUES (3), (4) RETURNING n");
        expect('unfinished write', roll_back($db), 'written');
        $cursor = null;
        expect('rows of the unfinished write', sql($other, "SELECT count(*) FROM $table"), 2);
        $db->beginTransaction();
        sql($db, "INSERT OR ROLLBACK INTO $table VALUES (1)");
        expect('rolled back by SQLite', roll_back($db), 'written');
        $db->exec("ATTACH ':memory:' AS attached; BEGIN; CREATE TABLE attached.t (n)");
        expect('attached database', roll_back($db), 'written');
    }
    if ($kind === 'postgres') {
        sql($db, 'BEGIN');
        sql($db, 'SELECT 1 / 0');
        expect('aborted', roll_back($db), 'written');
    }
    if ($client === 'pgsql') {
        pg_send_query($db, "BEGIN; INSERT INTO $table VALUES (3)");
        pg_get_result($db);
        pg_get_result($db);
        expect('asynchronous query', roll_back($db), 'written');
    }
    if ($kind === 'mariadb') {
        $other->exec("CREATE OR REPLACE PROCEDURE fails() BEGIN START TRANSACTION; INSERT INTO $table VALUES (3); INSERT INTO $table VALUES (1); END");
        sql($db, 'CALL fails()');
        expect('begun by a failed statement', roll_back($db), 'written');
    }
    if ($db instanceof mysqli) {
        sql($db, 'BEGIN');
        $result = $db->query("SELECT n FROM $table", MYSQLI_USE_RESULT);
        expect('unread results', roll_back($db), 'threw');
        $result->free();
        expect('results freed', roll_back($db), 'written');
    }
    if ($kind !== 'sqlite') {
        $kill = fn ($db) => sql($other, $kind === 'postgres' ? 'SELECT pg_terminate_backend(' . sql($db, 'SELECT pg_backend_pid()') . ', 5000)' : 'KILL ' . sql($db, 'SELECT connection_id()'));
        sql($db, 'BEGIN');
        $kill($db);
        expect('lost in a transaction', [roll_back($db), roll_back($db)], ['threw', 'not open']);
        $db = $connect();
        $kill($db);
        sql($db, 'SELECT 1');
        expect('lost while idle', roll_back($db), 'not open');
    }
    if (!$db instanceof PDO) {
        $db = $connect();
        sql($db, 'BEGIN');
        $db instanceof PgSql\Connection ? pg_close($db) : $db->close();
        expect('closed', [roll_back($db), Transactions::rollBack($db)], ['not open', false]);
    }
}
$other->exec("DROP TABLE $table");

$unconnected = array_map(fn ($class) => (new ReflectionClass($class))->newInstanceWithoutConstructor(), array_filter(['PDO', 'SQLite3', 'mysqli'], 'class_exists'));
expect('never connected', Transactions::open(), []);
print_exception(fn () => Transactions::rollBack(new stdClass()));
print_exception(fn () => throw new UncommittedTransaction('shop'));
--EXPECT--
TypeError: JobQueue\Transactions::rollBack(): Argument #1 ($connection) must be of type PDO|mysqli|PgSql\Connection|SQLite3, stdClass given
JobQueue\UncommittedTransaction: a transaction was left open on the connection "shop" and has been rolled back; commit or roll back before returning
