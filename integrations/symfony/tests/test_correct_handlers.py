# SPDX-License-Identifier: MIT
"""Handlers that use databases correctly have the same results as with Messenger's own worker."""
import pytest
from symfony_app import POOL, STOCK, php_string
from test_dispatch import DATABASES, use_doctrine
from test_transactions import CREATE, labels

PRELUDE = """$db = $this->db; $em = $this->entities;
    $add = fn ($label) => $db->insert('entries', ['id' => uniqid('', true), 'label' => $label]);"""
SET = {
    "sqlite": "PRAGMA cache_size = {}",
    "postgres": "SET application_name = '{}'",
    "mariadb": "SET @setting = {}",
}
GET = {
    "sqlite": "PRAGMA cache_size",
    "postgres": "SHOW application_name",
    "mariadb": "SELECT @setting",
}
PROCEDURE = {
    "postgres": """CREATE PROCEDURE book() LANGUAGE plpgsql AS
        $$ BEGIN INSERT INTO entries VALUES ('p', 'procedure'); COMMIT; END $$""",
    "mariadb": """CREATE PROCEDURE book()
        BEGIN START TRANSACTION; INSERT INTO entries VALUES ('p', 'procedure'); COMMIT; END""",
}
# Writes to the application's SQLite file as a worker could at any time, unless the file is locked.
OTHER_WRITER = """(new PDO('sqlite:' . $db->getParams()['path'], options: [
    PDO::ATTR_TIMEOUT => 0, PDO::ATTR_ERRMODE => PDO::ERRMODE_SILENT]))->exec('PRAGMA user_version = 1')"""


def execute(sql):
    return f"$this->db->executeStatement({php_string(sql)});"


def set_setting(database, value):
    return execute(SET[database].format(value))


def get_setting(database):
    return f"return (int) $db->fetchOne('{GET[database]}')"


def handlers(database):
    """Returns the code of each handler by name, in the order in which they run."""
    scratch = "($GLOBALS['scratch'] ??= new PDO('sqlite::memory:'))"
    second = (
        "($GLOBALS['second'] ??= Doctrine\\DBAL\\DriverManager::getConnection($db->getParams()))"
    )
    table = {
        "flushes": "$em->persist(new App\\Entry('flush')); $em->flush()",
        "wraps in a transaction": "$em->wrapInTransaction(fn () => $em->persist(new App\\Entry('wrapped')))",
        "rolls back a savepoint": """$db->transactional(function () use ($db, $add) {
            $add('outer'); $db->beginTransaction(); $add('inner'); $db->rollBack(); })""",
        "catches a constraint error": """try { $db->insert('entries', ['id' => 'taken', 'label' => '']); }
            catch (Doctrine\\DBAL\\Exception $e) { $add('caught'); return $e::class; }""",
        "catches a constraint error in a savepoint": """$db->transactional(function () use ($db, $add) {
            try { $db->transactional(fn () => $db->insert('entries', ['id' => 'taken', 'label' => ''])); }
            catch (Doctrine\\DBAL\\Exception) { $add('caught in a savepoint'); } })""",
        "commits with SQL": f"{execute('BEGIN')} $add('raw'); {execute('COMMIT')}",
        "commits on the native connection": """($pdo = $db->getNativeConnection())->beginTransaction();
            $add('native'); $pdo->commit()""",
        "uses a second managed connection": "return $this->messages->transactional(fn ($c) => $c->fetchOne('SELECT 2'))",
        "begins on a connection of its own": f"{second}->beginTransaction()",
        "commits what that one began": f"{second}->insert('entries', ['id' => 's', 'label' => 'second']); {second}->commit()",
        "leaves a scratch database in a transaction": f"{scratch}->beginTransaction(); {scratch}->exec('CREATE TABLE t AS SELECT 7')",
        "reads the scratch database": f"return {scratch}->query('SELECT * FROM t')->fetchColumn()",
        "creates a temporary table": execute("CREATE TEMPORARY TABLE work AS SELECT 5 AS n"),
        "changes a session setting": set_setting(database, 123),
        "throws in transactional()": """$db->transactional(function () use ($add) {
            $add('retried'); if ($this->first()) throw new DomainException(); })""",
        "reads the temporary table": "return $db->fetchOne('SELECT n FROM work')",
        "reads the session setting": get_setting(database),
        "stops iterating early": """foreach ($em->createQuery('SELECT e FROM App\\Entry e')->toIterable() as $e) break;
            $add('iterated')""",
        "dispatches while it iterates": """foreach ($em->createQuery("SELECT e FROM App\\Entry e WHERE e.label IN ('flush', 'wrapped')")
            ->toIterable() as $e) $this->bus->dispatch(new Run("\\$this->note(['child $e->label', 1])"))""",
        "has a DBAL middleware": """$log = new class extends Psr\\Log\\AbstractLogger {
                public array $lines = [];
                public function log($level, $message, array $context = []): void { $this->lines[] = $context['sql'] ?? $message; }
            };
            $config = (new Doctrine\\DBAL\\Configuration())->setMiddlewares([new Doctrine\\DBAL\\Logging\\Middleware($GLOBALS['log'] = $log)]);
            ($GLOBALS['logged'] = Doctrine\\DBAL\\DriverManager::getConnection($db->getParams(), $config))->fetchOne('SELECT 1')""",
        "reads what the middleware saw": "return $GLOBALS['log']->lines",
    }
    if database == "sqlite":
        # Outside a transaction, SQLite refuses a write during a read that another writer overlaps.
        name = "dispatches while it iterates"
        table[name] = f"$db->transactional(function () use ($em) {{ {table[name]}; }})"
        name = "stops iterating early"
        table[name] = table[name].replace("break;", f"break; {OTHER_WRITER};")
    if database in PROCEDURE:
        table["calls a procedure"] = execute(PROCEDURE[database]) + execute("CALL book()")
    return table


def observe(app, table, *arguments, on_boot=""):
    """Runs the handlers, and returns their results, the committed rows and the failures."""
    app.run(f"{CREATE}; $this->transports->get('async')->setup()")
    app.send(
        *(
            f"{PRELUDE} $this->note(['{name}', (function () use ($db, $em, $add) {{ {code}; }})()])"
            for name, code in table.items()
        )
    )
    output = app.work_until_empty("async", *arguments, on_boot=on_boot)
    results = dict(app.notes())
    assert set(results) >= set(table)
    return (results, sorted(labels(app)), app.events("Failed")), output


def compare(make_app, database, table, *arguments, on_boot="", same_connection=True):
    """Returns the results and the output of jobqueue:work."""
    seen = {}
    for worker in STOCK, POOL:
        with make_app(worker) as app:
            use_doctrine(app, database) if same_connection else app.use_database(database)
            seen[worker], output = observe(app, table, *arguments, on_boot=on_boot)
    assert seen[POOL] == seen[STOCK]
    return seen[POOL][0], output


@pytest.mark.parametrize("database", DATABASES)
def test_correct_handlers(make_app, database):
    results, output = compare(make_app, database, handlers(database))
    assert results["reads the session setting"] == 123
    assert "in each child" not in output


@pytest.mark.parametrize("database", DATABASES)
def test_handlers_inside_the_middleware_doctrine_transaction(make_app, database):
    names = ["flushes", "rolls back a savepoint", "catches a constraint error in a savepoint"]
    names += ["throws in transactional()", "dispatches while it iterates"]
    table = {name: handlers(database)[name] for name in names}
    if database == "sqlite":
        read = "$db->fetchOne('SELECT count(*) FROM entries')"
        table["reads before another writer"] = f"{read}; {OTHER_WRITER}; $add('after a read')"
    compare(make_app, database, table, "--bus=transactional")


@pytest.mark.parametrize("database", DATABASES)
def test_a_session_setting_from_the_boot_reaches_the_handlers(make_app, database):
    table = {"reads": get_setting(database), "writes": "$add('a')"}
    boot = f"$this->db->fetchOne('SELECT count(*) FROM entries'); {set_setting(database, 456)}"
    results, output = compare(make_app, database, table, on_boot=boot)
    assert results["reads"] == 456
    assert output.count("in each child") == 1


@pytest.mark.parametrize("database", DATABASES)
def test_handlers_without_auto_commit(make_app, database):
    table = {
        "changes a session setting": f"{set_setting(database, 123)} $db->commit()",
        "only reads": "return $db->fetchOne('SELECT count(*) FROM entries')",
        "commits": "$em->persist(new App\\Entry('a')); $em->flush(); $db->commit()",
        "reads after its commit": "$add('b'); $db->commit(); return $db->fetchOne('SELECT count(*) FROM entries')",
        "reads the session setting": get_setting(database),
    }
    boot = "$this->db->setAutoCommit(false)"
    compare(make_app, database, table, on_boot=boot, same_connection=False)


def test_other_sqlite_transactions_do_not_take_the_write_lock(make_app):
    probe = f"$db->beginTransaction(); $free[] = {OTHER_WRITER} !== false; $db->rollBack()"
    with make_app(POOL) as app:
        use_doctrine(app, "sqlite")
        without_store, with_store, without_auto_commit = app.run(
            f"""$db = $this->db; {probe}; $this->transports->get('async')->setup(); {probe};
            $db->setAutoCommit(false); {probe}; return $free"""
        )
        assert without_store and not with_store and without_auto_commit
