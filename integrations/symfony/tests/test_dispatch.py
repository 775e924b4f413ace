# SPDX-License-Identifier: MIT
"""The store comes from an existing connection, and a dispatch follows Doctrine's transaction."""
import os
import sys
import uuid
from pathlib import Path

import pytest
from symfony_app import POOL, STOCK, TRANSPORT, wait_until

sys.path.append(str(Path(__file__).resolve().parents[3] / "tests/support/databases"))
from sql_servers import user_with_one_connection  # noqa: E402

DAMA = "DAMA\\DoctrineTestBundle\\Doctrine\\DBAL\\StaticDriver"
DATABASES = ["sqlite", "postgres", "mariadb"]
WAITING = (
    "array_map(fn ($e) => $e->getMessage()->code, [...$this->transports->get('async')->all()])"
)
TRANSACTIONS = f"""$send = fn ($code) => $this->bus->dispatch(new Run($code));
    $this->transports->get('async')->setup();
    $send('plain');
    $this->db->beginTransaction(); $send('rolled back'); $this->db->rollBack();
    $this->db->beginTransaction();
    $send('outer');
    $this->db->beginTransaction(); $send('inner, rolled back'); $this->db->rollBack();
    $this->db->beginTransaction(); $send('inner'); $this->db->commit();
    $this->db->commit();
    $this->db->beginTransaction();
    $this->db->beginTransaction(); $send('outer rolled back'); $this->db->commit();
    $this->db->rollBack();
    $this->db->beginTransaction(); $send('closed'); $this->db->close();
    $send('reconnected');
    $this->db->transactional(fn () => $send('last'));
    return {WAITING}"""
COMMITTED = ["plain", "outer", "inner", "reconnected", "last"]


def use_doctrine(app, database):
    app.use_database(database)
    prefix = "jobqueue:" * (app.worker != STOCK)
    app.env["TEST_DSN"] = f"{prefix}doctrine://default?auto_setup=true&queue_name="
    app.env["TEST_FAILURE_DSN"] = app.env["TEST_DSN"] + "failed"


@pytest.mark.parametrize("worker", [STOCK, TRANSPORT])
@pytest.mark.parametrize("database", DATABASES)
def test_a_dispatch_joins_the_transaction(make_app, worker, database):
    with make_app(worker) as app:
        use_doctrine(app, database)
        assert sorted(app.run(TRANSACTIONS)) == sorted(COMMITTED)


@pytest.mark.parametrize("worker", [STOCK, TRANSPORT])
@pytest.mark.parametrize("database", ["postgres", "mariadb"])
def test_a_transaction_needs_no_second_connection(make_app, worker, database):  # rule B14
    with make_app(worker) as app:
        use_doctrine(app, database)
        app.run("$this->transports->get('async')->setup()")
        url = app.env["TEST_DATABASE_URL"]
        with user_with_one_connection(url) as limited:
            app.env["TEST_DATABASE_URL"] = limited
            app.run(
                r"""$this->db->beginTransaction();
                $this->bus->dispatch(new Run('plain'));
                $this->bus->dispatch(new Run('delayed'), [new Stamp\DelayStamp(3_600_000)]);
                $this->bus->dispatch(new Run('unique'), [new JobQueue\Symfony\JobOptions(unique: 'a')]);
                $this->bus->dispatch(new Run('grouped'), [new JobQueue\Symfony\JobOptions(group: 'a')]);
                $this->db->commit()"""
            )
        app.env["TEST_DATABASE_URL"] = url
        assert app.count("async") == 3  # without the delayed one


def test_a_commit_returns_what_it_does_without_the_bundle(pool):
    """DBAL 3 reports success or failure in the result."""
    ours, plain = pool.run(
        """$plain = Doctrine\\DBAL\\DriverManager::getConnection($this->db->getParams());
        return array_map(fn ($db) => [$db->beginTransaction(), $db->commit()], [$this->db, $plain])"""
    )
    assert ours == plain


@pytest.mark.parametrize("database", DATABASES)
def test_a_dispatch_joins_if_the_dsn_names_the_same_database(pool, database):
    pool.use_database(database, as_store=True)
    assert pool.run(TRANSACTIONS) == COMMITTED


@pytest.mark.parametrize("worker", [STOCK, POOL])
@pytest.mark.parametrize("database", DATABASES)
def test_doctrine_transaction_discards_what_a_failed_handler_dispatched(make_app, worker, database):
    with make_app(worker) as app:
        use_doctrine(app, database)
        app.send(
            "$this->bus->dispatch(new Run('$this->note(1)')); if ($this->first()) throw new Error()",
            stamps="new Stamp\\BusNameStamp('transactional')",
        )
        app.work("async", "--bus=transactional", stop_after=3).output()
        assert (app.notes(), app.count("async")) == ([1], 0)


@pytest.mark.smoke
def test_after_commit_holds_messages_for_another_store(pool):
    pool.store += "?after_commit=true"
    pool.configure(redeliver_timeout=30)
    assert pool.run(TRANSACTIONS) == COMMITTED


def test_a_memory_store_rolls_back_like_the_database(pool):
    pool.env["TEST_DSN"] = "jobqueue:memory:?queue="
    assert pool.run(TRANSACTIONS) == COMMITTED


def test_a_memory_store_can_stand_for_a_store_that_ignores_transactions(pool):
    pool.env["TEST_DSN"] = "jobqueue:memory:?after_commit=false&queue="
    assert "rolled back" in pool.run(TRANSACTIONS)


@pytest.mark.skipif("JOBQUEUE_TEST_REDIS" not in os.environ, reason="needs Redis")
def test_the_stream_of_a_messenger_dsn_names_the_queue(pool):
    stream = uuid.uuid4().hex
    server = os.environ["JOBQUEUE_TEST_REDIS"]
    pool.env["TEST_DSN"] = f"jobqueue:{server}/{stream}/symfony/consumer?prefix={stream}&consumer="
    pool.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
    pool.send("$this->note(1)")
    assert pool.run("return $this->transports->get('async')->store->queues()") == [stream]
    pool.work_until_empty("async")
    assert pool.notes() == [1]


@pytest.mark.parametrize("database", ["postgres"])
def test_an_application_with_its_own_schema_must_name_that_of_the_store(pool, database):  # rule B13
    use_doctrine(pool, database)
    pool.run("$this->db->executeStatement('CREATE SCHEMA staging')")
    pool.env["PGOPTIONS"] = "-c search_path=staging"
    assert 'schema "staging"' in pool.console("messenger:setup-transports", "async").output(1)
    assert 'schema "staging"' in pool.work("async", "--stop-when-empty").output(1)
    for name in "TEST_DSN", "TEST_FAILURE_DSN":
        pool.env[name] = pool.env[name].replace("?", "?schema=staging&")
    assert pool.run(TRANSACTIONS) == COMMITTED


def test_the_setup_fails_if_the_store_is_unreachable(pool):  # rule B12
    pool.env["TEST_DSN"] = "jobqueue:redis://127.0.0.1:1?auto_setup=0&queue="
    pool.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
    assert "refused" in pool.console("messenger:setup-transports", "async").output(1)


@pytest.mark.parametrize("database", ["mariadb"])
def test_the_setup_needs_routines_only_if_a_dispatch_does(pool, database):  # rule B12
    sqlite, user = pool.env["TEST_DATABASE_URL"], f"u{uuid.uuid4().hex[:12]}"
    use_doctrine(pool, database)
    grant = f"GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, INDEX, DROP ON * TO {user}"
    pool.run(f"array_map($this->db->executeStatement(...), ['CREATE USER {user}', '{grant}'])")
    pool.store = pool.env["TEST_DATABASE_URL"].replace("//jobqueue@", f"//{user}@")
    pool.env["TEST_DATABASE_URL"] = pool.store
    assert "stored routines" in pool.console("messenger:setup-transports", "async").output(1)

    pool.env["TEST_DATABASE_URL"] = sqlite
    pool.configure(redeliver_timeout=30)
    pool.console("messenger:setup-transports", "async").output()
    pool.send("")
    assert pool.count("async") == 1


def test_an_unknown_connection_is_explained(pool):
    pool.env["TEST_DSN"] = "jobqueue:doctrine://nope?queue="
    assert 'no connection "nope". Use: default, messages' in pool.work("async").output(1)


@pytest.mark.parametrize("worker", [STOCK, TRANSPORT])
@pytest.mark.parametrize("database", DATABASES)
def test_the_rollback_of_doctrine_test_bundle_discards_messages(make_app, worker, database):
    with make_app(worker) as app:
        use_doctrine(app, database)
        app.console("messenger:setup-transports", "async").output()
        seen = app.run(
            f"""{DAMA}::setKeepStaticConnections(true);
            $this->bus->dispatch(new Run(''));
            $this->db->transactional(fn () => $this->bus->dispatch(new Run('')));
            $count = $this->transports->get('async')->getMessageCount();
            {DAMA}::rollBack();
            return $count"""
        )
        assert (seen, app.count("async")) == (2, 0)


def test_a_worker_keeps_the_transaction_of_doctrine_test_bundle(pool):
    pool.env["TEST_DSN"] = "jobqueue:memory:?queue="
    pool.env["TEST_FAILURE_DSN"] = "jobqueue:memory:?queue=failed"
    pool.run("$this->db->executeStatement('CREATE TABLE t (n INT)')")
    code = f"""{DAMA}::setKeepStaticConnections(true);
        foreach (['', '$this->db->beginTransaction();', ''] as $begin)
            $this->bus->dispatch(new Run($begin . '$this->db->insert("t", ["n" => 1])'));
        $this->runner->run();
        $this->note($this->db->fetchOne('SELECT count(*) FROM t'))"""
    pool.console("app:run", code).output()
    assert (pool.notes(), len(pool.events("Failed"))) == ([2], 1)
    assert pool.run("return $this->db->fetchOne('SELECT count(*) FROM t')") == 0


@pytest.mark.parametrize("database", DATABASES)
def test_a_dispatch_joins_a_transaction_of_the_native_connection(pool, database):
    use_doctrine(pool, database)
    code = f"""$this->bus->dispatch(new Run('plain'));
        ($pdo = $this->db->getNativeConnection())->beginTransaction();
        $this->bus->dispatch(new Run('rolled back'));
        $this->bus->dispatch(new Run('unique'), [new JobOptions(unique: 'a')]);
        $pdo->rollBack();
        return {WAITING}"""
    assert pool.run(code) == ["plain"]


@pytest.mark.parametrize("database", DATABASES)
def test_a_signal_joins_the_transaction(pool, database):
    use_doctrine(pool, database)
    [id] = pool.send("$this->note($this->steps->waitFor('go'))")
    pool.run(
        f"""$this->db->beginTransaction(); $this->bus->dispatch(new Run(''));
        $this->steps->signal('{id}', 'go', 'rolled back'); $this->db->rollBack();
        $this->db->transactional(fn () => $this->steps->signal('{id}', 'go', 'committed'))"""
    )
    pool.work("async")
    wait_until(pool.notes)
    assert pool.notes() == ["committed"]


def test_a_dispatch_while_iterating_on_sqlite(pool):
    use_doctrine(pool, "sqlite")
    code = f"""$this->db->executeStatement("CREATE TABLE t AS SELECT 'a' UNION SELECT 'b'");
        foreach ($this->db->iterateColumn('SELECT * FROM t') as $code) $this->bus->dispatch(new Run($code));
        return {WAITING}"""
    assert pool.run(code) == ["a", "b"]


@pytest.mark.parametrize("database", ["postgres", "mariadb"])
def test_a_dispatch_leaves_no_second_connection_open(pool, database):
    use_doctrine(pool, database)
    code = """$sockets = fn () => count(array_filter(glob('/proc/self/fd/*'), fn ($fd) => str_starts_with((string) @readlink($fd), 'socket:')));
        $this->db->fetchOne('SELECT 1');
        $before = $sockets();
        $this->bus->dispatch(new Run(''));
        return $sockets() - $before"""
    assert pool.run(code) == 0


@pytest.mark.parametrize("first", ["", "$this->bus->dispatch(new Run('first'));"], ids=["0", "1"])
def test_the_store_does_not_follow_a_connection_to_a_tenant(pool, first):
    use_doctrine(pool, "sqlite")
    pool.run(
        f"""{first} $this->db->close();
        $params = ['path' => getenv('TEST_DIRECTORY') . '/tenant.db'] + $this->db->getParams();
        $this->db->__construct($params, $this->db->getDriver(), $this->db->getConfiguration());
        $this->db->transactional(fn () => $this->bus->dispatch(new Run('tenant')))"""
    )
    assert pool.run(f"return {WAITING}") == ["first"] * bool(first) + ["tenant"]


def test_a_dispatch_throws_after_a_statement_has_selected_another_database(pool):
    use_doctrine(pool, "mariadb")
    code = """$this->bus->dispatch(new Run('first'));
        $this->db->executeStatement('USE information_schema');
        try { $this->bus->dispatch(new Run('')); } catch (Exception\\TransportException $e) { return $e->getMessage(); }"""
    assert "information_schema" in pool.run(code)


@pytest.mark.parametrize("server", ["postgres", "mariadb"])
def test_transports_share_a_connection_that_persists_unless_derived(pool, server):  # rule K9
    pool.use_database(server)
    during_and_after = pool.run(
        r"""
        $sockets = fn () => count(array_filter(glob('/proc/self/fd/*'), fn ($fd) => str_starts_with(@readlink($fd), 'socket:')));
        $connections = new JobQueue\Symfony\Doctrine\StoreConnections(configured: ['default' => fn () => $this->db]);
        $factory = new JobQueue\Symfony\Transport\TransportFactory(connections: $connections);
        $serializer = new Symfony\Component\Messenger\Transport\Serialization\PhpSerializer();
        $before = $sockets();
        foreach (['doctrine://default', getenv('TEST_DATABASE_URL')] as $store) {
            foreach (['high', 'normal', 'low'] as $name) {
                $transports[$name] = $factory->createTransport("jobqueue:$store?queue=$name", [], $serializer);
                $transports[$name]->getMessageCount();
            }
            $during = $sockets() - $before;
            unset($transports);
            gc_collect_cycles();
            $counts[] = [$during, $sockets() - $before];
        }
        return $counts"""
    )
    assert during_and_after == [[1, 0], [1, 1]]


def test_a_dsn_may_end_in_a_newline(pool):  # rule A12
    count = pool.run(
        r"""
        $connections = new JobQueue\Symfony\Doctrine\StoreConnections(configured: ['default' => fn () => $this->db]);
        $factory = new JobQueue\Symfony\Transport\TransportFactory(connections: $connections);
        $serializer = new Symfony\Component\Messenger\Transport\Serialization\PhpSerializer();
        $dsn = " jobqueue:doctrine://default\r\n";
        return $factory->supports($dsn, []) ? $factory->createTransport($dsn, [], $serializer)->getMessageCount() : null"""
    )
    assert count == 0
