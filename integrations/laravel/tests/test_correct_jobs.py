# SPDX-License-Identifier: MIT
"""Correct jobs must give the same results in our workers as in queue:work with the database driver.

Each worker runs the whole table in one process, with the application's database as its queue. A job
records the value that its code returns.
"""
import json

import pytest
from application import DRIVER, POOL, STOCK

BOOT = r"""
function entries(string $value, ?string $connection = null): int {
    return DB::connection($connection)->table('entries')->where('value', $value)->count();
}
function table(string $name): string { return DB::getTablePrefix().$name; }
function set_session(string $name, int $value): void {
    DB::unprepared(match (DB::getDriverName()) {
        'sqlite' => "CREATE TEMP VIEW $name AS SELECT $value",
        'pgsql' => "SET app.$name = $value",
        default => "SET @$name = $value",
    });
}
function get_session(string $name): int {
    return DB::scalar(match (DB::getDriverName()) {
        'sqlite' => "SELECT * FROM $name",
        'pgsql' => "SELECT current_setting('app.$name')",
        default => "SELECT @$name",
    });
}
class Correct extends Fixtures\TestJob {
    function __construct(public string $label) { parent::__construct($label, null, []); }
    function handle(): mixed { record([$this->label, (require storage_path('jobs.php'))[$this->label]($this)]); return null; }
}
$own = config('database.connections.'.config('database.default'));
config([
    'database.connections.second' => $own,
    'database.connections.split' => $own + ['read' => ['name' => 'split'], 'write' => ['name' => 'split'], 'sticky' => true],
    'database.connections.manual' => ['options' => [PDO::ATTR_AUTOCOMMIT => false]] + $own,
    'database.connections.scratch' => ['driver' => 'sqlite', 'database' => ':memory:'],
]);
"""

# The label, the code and the expected result of each job. Some continue the work of the previous one.
JOBS = [
    (
        "nested transactions",
        """DB::transaction(function () {
            insert('outer');
            rescue(fn () => DB::transaction(fn () => [insert('inner'), throw new DomainException]), report: false);
        });
        return [entries('outer'), entries('inner')];""",
        [1, 0],
    ),
    (
        "afterCommit",
        """$calls = new ArrayObject;
        foreach (['commit', 'rollBack'] as $end) {
            DB::beginTransaction();
            DB::afterCommit(fn () => $calls->append($end));
            dispatch(job("after $end"))->afterCommit();
            dispatch(job("with $end"));
            DB::$end();
        }
        return [...$calls];""",
        ["commit"],
    ),
    (
        "caught constraint errors",
        """$violate = fn () => DB::table('entries')->insert(['value' => null]);
        $errors = [rescue($violate, 'caught', false), rescue(fn () => DB::transaction($violate), 'caught', false)];
        insert('after an error');
        return $errors;""",
        ["caught", "caught"],
    ),
    (
        "a transaction in SQL",
        "DB::unprepared('BEGIN'); insert('sql'); DB::unprepared('COMMIT'); return entries('sql');",
        1,
    ),
    (
        "a transaction on the PDO object",
        "DB::getPdo()->beginTransaction(); insert('pdo'); DB::getPdo()->rollBack(); return entries('pdo');",
        0,
    ),
    (
        "a second connection",
        """$db = DB::connection('second');
        $db->transaction(fn () => $db->table('entries')->insert(['value' => 'second']));
        return entries('second');""",
        1,
    ),
    (
        "an own PDO with an open transaction",
        """$pdo = app()->instance('own', new PDO('sqlite::memory:'));
        $pdo->beginTransaction();
        return $pdo->exec('CREATE TABLE t (v); INSERT INTO t VALUES (1)');""",
        1,
    ),
    (
        "that transaction in the next job",
        "return [app('own')->inTransaction(), app('own')->query('SELECT v FROM t')->fetchColumn()];",
        [True, 1],
    ),
    (
        "a scratch connection",
        "return DB::connection('scratch')->statement('CREATE TABLE t AS SELECT 5 AS v');",
        True,
    ),
    (
        "its table in the next job",
        "return DB::connection('scratch')->scalar('SELECT v FROM t');",
        5,
    ),
    (
        "a temporary table",
        "return DB::statement('CREATE TEMPORARY TABLE work AS SELECT 6 AS v');",
        True,
    ),
    ("that table in the next job", "return DB::scalar('SELECT v FROM work');", 6),
    ("a session setting", "set_session('earlier', 7);", None),
    ("that setting in the next job", "return get_session('earlier');", 7),
    (
        "a procedure that commits, or a trigger",
        """[$name, $insert] = [table('p'), 'INSERT INTO '.table('entries')." VALUES ('procedure');"];
        array_map(fn ($sql) => DB::unprepared($sql), match (DB::getDriverName()) {
            'sqlite' => ["CREATE TRIGGER p AFTER DELETE ON entries BEGIN $insert END", "DELETE FROM entries WHERE value = 'sql'"],
            'pgsql' => ["CREATE PROCEDURE $name() AS \\$\\$ BEGIN $insert COMMIT; END \\$\\$ LANGUAGE plpgsql", "CALL $name()"],
            default => ["CREATE PROCEDURE $name() BEGIN START TRANSACTION; $insert COMMIT; END", "CALL $name()"],
        });
        return entries('procedure');""",
        1,
    ),
    (
        "autocommit off, and a query after the commit",
        """$db = DB::connection(DB::getDriverName() === 'mysql' ? 'manual' : 'second');
        $db->table('entries')->insert(['value' => 'manual']);
        $db->getPdo()->inTransaction() && $db->getPdo()->commit();
        return entries('manual', $db->getName());""",
        1,
    ),
    (
        "a row lock",
        "return DB::transaction(fn () => DB::table('entries')->where('value', 'outer')->lockForUpdate()->value('value'));",
        "outer",
    ),
    (
        "dispatches and writes in cursor()",
        """array_map('insert', ['cursor', 'cursor']);
        $iterate = function () {
            foreach (DB::table('entries')->where('value', 'cursor')->cursor() as $row) {
                dispatch(job('from a cursor'));
                insert('in a cursor');
            }
        };
        // Outside a transaction, SQLite refuses a write during a read that another writer overlaps.
        DB::getDriverName() === 'sqlite' ? DB::transaction($iterate) : $iterate();
        return entries('in a cursor');""",
        2,
    ),
    (
        "a read/write split",
        """$before = entries('split', 'split');
        DB::connection('split')->table('entries')->insert(['value' => 'split']);
        return [$before, entries('split', 'split')];""",
        [0, 1],
    ),
    (
        "a query listener",
        """$seen = app()->instance('seen', new ArrayObject);
        DB::listen(fn ($query) => preg_match('/entries|autocommit/', $query->sql) && $seen->append($query->bindings));
        insert('heard');""",
        None,
    ),
    ("what it has heard", "return [...app('seen')];", [["heard"]]),
    (
        "a transaction that is attempted twice",
        """$attempts = 0;
        return DB::transaction(function () use (&$attempts) {
            insert('attempt');
            return ++$attempts === 1 ? throw new PDOException('deadlock detected') : entries('attempt');
        }, 2);""",
        1,
    ),
    ("a reconnect", "DB::disconnect(); dispatch(job('reconnected')); return entries('outer');", 1),
]
CHILDREN = [
    "with commit 1",
    "after commit 1",
    "from a cursor 1",
    "from a cursor 1",
    "reconnected 1",
]


def run(make_app, worker, database, jobs, boot=""):
    with make_app(worker) as app:
        app.use_database(database)
        app.configure(
            {f"queue.connections.tested.{'connection' if worker == STOCK else 'dsn'}": None}
        )
        app.on_boot(BOOT + boot)
        functions = "".join(f"'{label}' => function () {{ {code} }},\n" for label, code, _ in jobs)
        (app.storage / "jobs.php").write_text(f"<?php return [{functions}];")
        app.php(
            f"""Schema::dropIfExists('entries');
            Schema::create('entries', fn ($table) => $table->text('value'));
            foreach ({json.dumps([job[0] for job in jobs])} as $label) dispatch(new Correct($label));"""
        )
        app.work()
        rows = app.php("echo DB::table('entries')->orderBy('value')->pluck('value');")
        return {"notes": app.notes(), "rows": json.loads(rows), "log": app.log()}


@pytest.mark.parametrize("database", ["sqlite", "postgres", "mariadb"])
def test_correct_jobs_behave_as_in_the_stock_worker(make_app, database):
    expected = run(make_app, STOCK, database, JOBS)
    assert expected["notes"] == [[label, result] for label, _, result in JOBS] + CHILDREN
    for worker in DRIVER, POOL:
        assert run(make_app, worker, database, JOBS) == expected, worker


@pytest.mark.parametrize("database", ["sqlite", "postgres", "mariadb"])
def test_a_session_setting_from_boot_applies_to_jobs(make_app, database):
    jobs = [("reads", "return get_session('booted');", 8)] * 2
    expected = run(make_app, STOCK, database, jobs, "set_session('booted', 8);")
    assert expected["notes"] == [["reads", 8]] * 2
    assert run(make_app, POOL, database, jobs, "set_session('booted', 8);") == expected
