# SPDX-License-Identifier: MIT
"""The stores of earlier releases are migrated whole, or else left as they are with an error."""
from __future__ import annotations

import os
import secrets
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import psycopg
import pytest
from clients import Mariadb, Sqlite
from dumps import FILES, HERE, empty_store, expected_output, run
from next_version import COMPATIBLE, CURRENT
from stores import private_server, with_option

from jobqueue import Queue, StoreError

pytestmark = pytest.mark.slow

EARLY, RELEASE = HERE / "0.1.0-early", HERE / "0.2.0"
each_release = pytest.mark.parametrize(
    "release", [EARLY, HERE / "0.1.0", RELEASE], ids=lambda path: path.name
)

READ_VIEW = "SELECT count(*) FROM jobqueue.jobqueue_jobs"
LOCK_LIKE_PG_DUMP = "LOCK jobqueue.jobqueue_schema_version IN ACCESS SHARE MODE"
FUNCTIONS = """
    SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = 'jobqueue'::regnamespace
"""
VERSION = """
    SELECT pg_get_expr(adbin, adrelid)::int FROM pg_attrdef
    WHERE adrelid = 'jobqueue.jobqueue_schema_version'::regclass AND adnum = 1
"""


@pytest.fixture(scope="module")
def server() -> Iterator[str]:
    with private_server("postgres") as dsn:
        yield dsn


@pytest.fixture
def release() -> Path:
    return RELEASE


@pytest.fixture
def dsn(server: str, release: Path) -> str:
    """A new database on PostgreSQL, with the release's store."""
    database = create_database(server)
    text = (release / "postgres.sql").read_text("utf-8")
    run("psql", "--no-psqlrc", "--set=ON_ERROR_STOP=1", "-1", database, input=text)
    return database


def query(dsn: str, sql: str) -> list[Any]:
    with psycopg.connect(dsn, autocommit=True) as connection:
        cursor = connection.execute(sql)
        return [row[0] for row in cursor] if cursor.description else []


def create_database(server: str) -> str:
    name = "t" + secrets.token_hex(6)
    query(server, f"CREATE DATABASE {name}")
    return f"{server.rpartition('/')[0]}/{name}"


def create_user(dsn: str) -> str:
    """Returns the DSN of a role that may use the store, but does not own it."""
    name = "u" + secrets.token_hex(6)
    query(dsn, f"CREATE ROLE {name} LOGIN; GRANT USAGE ON SCHEMA jobqueue TO {name}")
    for objects in "TABLES", "SEQUENCES", "FUNCTIONS":
        query(dsn, f"GRANT ALL ON ALL {objects} IN SCHEMA jobqueue TO {name}")
    return dsn.replace("//jobqueue@", f"//{name}@")


def is_migrated(dsn: str) -> bool:
    return query(dsn, VERSION) == [CURRENT]


def schema_findings(dsn: str) -> list[str]:
    severities = [check["severity"] for check in Queue(dsn).doctor() if check["check"] == "schema"]
    return [severity for severity in severities if severity != "ok"]


def assert_runs_a_job(dsn: str) -> None:
    queue = Queue(dsn)
    job_id = queue.push("work", queue="new")
    job = queue.reserve(["new"])
    assert job and job.id == job_id
    job.done()


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


@contextmanager
def half_done_migration(dsn: str) -> Iterator[subprocess.Popen[bytes]]:
    """Provides a process that has replaced the functions, and waits to replace the view."""
    with psycopg.connect(dsn) as reader:
        reader.execute(READ_VIEW)
        process = subprocess.Popen([os.environ["JOBQUEUE_BIN"], "migrate", f"--dsn={dsn}"])
        try:
            wait_until(lambda: query(dsn, "SELECT 1 FROM pg_locks WHERE NOT granted"))
            process.send_signal(signal.SIGSTOP)
            reader.rollback()
            yield process
        finally:
            process.kill()
            process.wait()


# ---- every store ---------------------------------------------------------------------------------


@pytest.mark.parametrize("kind", FILES)
def test_store_is_refused_with_migrate_off_until_it_is_migrated(kind: str) -> None:
    with empty_store(kind) as store:
        store.load(RELEASE)
        store.dsn = with_option(store.dsn, "migrate=false")
        with pytest.raises(StoreError, match=f"needs {CURRENT} .run `jobqueue migrate`"):
            Queue(store.dsn).push("work")
        run(os.environ["JOBQUEUE_BIN"], "migrate", f"--dsn={store.dsn}", env=store.environment())
        assert store.run_script("drain.py") == expected_output(RELEASE)


@pytest.mark.parametrize("kind", FILES)
def test_first_use_records_both_versions(kind: str) -> None:
    marker = {
        "sqlite": f"SELECT {CURRENT} AS version, {COMPATIBLE} AS compatible_version",
        "redis": f"schema-{CURRENT} compatible-{COMPATIBLE}",
        "postgres": f"DEFAULT {CURRENT} NOT NULL,\n    compatible_version integer DEFAULT {COMPATIBLE}",
        "mariadb": f"schema_version={CURRENT} compatible_version={COMPATIBLE}",
    }
    with empty_store(kind) as store:
        store.load(RELEASE)
        Queue(store.dsn).stats("new")
        assert marker[kind] in store.dump()


def test_copy_asks_for_the_migration_of_its_source(tmp_path: Path) -> None:
    with empty_store("sqlite") as store:
        store.load(RELEASE)
        command = [os.environ["JOBQUEUE_BIN"], "copy", store.dsn, f"sqlite:{tmp_path}/new.db"]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
        assert result.returncode != 0 and '"jobqueue migrate"' in result.stderr


# ---- SQLite --------------------------------------------------------------------------------------


def test_migration_that_the_application_rolls_back_is_repeated() -> None:
    with empty_store("sqlite") as store:
        store.load(RELEASE)
        with closing(Sqlite(store.dsn)) as db:
            view = Queue(store.dsn, queue="new").using(db.connection)
            for end in db.connection.rollback, db.connection.commit:
                db.insert(1)
                view.push("work")
                end()
        assert Queue(with_option(store.dsn, "migrate=false")).stats("new").ready == 1


def test_migration_does_not_interrupt_a_cursor_of_the_application() -> None:
    with empty_store("sqlite") as store:
        store.load(RELEASE)
        with closing(Sqlite(store.dsn)) as db, db.connection:
            for n in range(5):
                db.insert(n)
            view = Queue(store.dsn, queue="new").using(db.connection)
            for (n,) in db.connection.execute("SELECT n FROM app"):
                view.push("work", n)
        assert Queue(store.dsn).stats("new").ready == 5


# ---- MariaDB -------------------------------------------------------------------------------------


@pytest.fixture
def mariadb() -> Iterator[str]:
    with empty_store("mariadb") as store:
        store.load(RELEASE)
        yield store.dsn


def test_user_without_the_privilege_is_told_to_migrate(mariadb: str) -> None:
    with closing(Mariadb(mariadb)) as db:
        db.execute("CREATE USER web")
        db.execute("GRANT SELECT, INSERT, UPDATE, DELETE, EXECUTE ON * TO web")
    user = mariadb.replace("//jobqueue@", "//web@")
    with pytest.raises(StoreError, match=r"cannot migrate .* version 1 .*`jobqueue migrate`"):
        assert_runs_a_job(user)
    Queue(mariadb).migrate()
    assert_runs_a_job(user)


def test_migration_stops_waiting_for_a_reader_before_workers_time_out(mariadb: str) -> None:
    """Until then, every statement that reads the table waits too."""
    with closing(Mariadb(mariadb)) as reader:
        reader.execute("SELECT * FROM jobqueue_control")
        with pytest.raises(StoreError, match=r"cannot migrate .*Lock wait timeout"):
            assert_runs_a_job(mariadb)
    assert_runs_a_job(mariadb)


# ---- PostgreSQL ----------------------------------------------------------------------------------


@each_release
def test_first_use_installs_the_functions_of_a_new_store(dsn: str, server: str) -> None:
    new = create_database(server)
    for database in dsn, new:
        assert_runs_a_job(database)
    assert is_migrated(dsn) and schema_findings(dsn) == []
    assert set(query(dsn, FUNCTIONS)) >= set(query(new, FUNCTIONS))


@each_release
def test_processes_that_start_together_all_push(dsn: str) -> None:
    def push(_: int) -> str:
        return run(os.environ["JOBQUEUE_BIN"], "push", "work", "--queue=new", f"--dsn={dsn}")

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(push, range(8)))
    assert is_migrated(dsn) and Queue(dsn).stats("new").ready == 8


@each_release
def test_transaction_that_has_pushed_does_not_hold_up_the_migration(dsn: str) -> None:
    with psycopg.connect(dsn) as connection:
        connection.execute("SELECT jobqueue.jobqueue_push('new', 'work', '{}')")
        Queue(dsn).migrate()
    assert is_migrated(dsn) and Queue(dsn).stats("new").ready == 1


@pytest.mark.parametrize("statement", [READ_VIEW, LOCK_LIKE_PG_DUMP], ids=["view", "backup"])
def test_long_reader_fails_the_migration_until_it_ends(dsn: str, statement: str) -> None:
    with psycopg.connect(dsn) as reader:
        reader.execute(statement)
        with pytest.raises(StoreError, match=r"cannot migrate .* version 2 .*lock timeout"):
            assert_runs_a_job(dsn)
        assert not is_migrated(dsn)
    assert_runs_a_job(dsn)
    assert is_migrated(dsn)


def test_role_that_may_not_migrate_is_told_who_can(dsn: str) -> None:
    user = create_user(dsn)
    with pytest.raises(StoreError, match=r"cannot migrate .*\): run `jobqueue migrate` as the own"):
        assert_runs_a_job(user)
    assert "check the DSN" not in str(Queue(user).doctor())
    assert not is_migrated(dsn)


@each_release
def test_role_may_execute_the_functions_that_the_migration_adds(dsn: str) -> None:
    user = create_user(dsn)
    Queue(dsn).migrate()
    assert_runs_a_job(user)


def test_failed_migration_is_rolled_back(dsn: str) -> None:
    query(
        dsn,
        """CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql
           AS 'BEGIN RAISE insufficient_privilege; END';
           CREATE EVENT TRIGGER refuse ON ddl_command_start WHEN TAG IN ('CREATE VIEW')
           EXECUTE FUNCTION refuse()""",
    )
    functions = set(query(dsn, FUNCTIONS))
    with pytest.raises(StoreError, match="cannot migrate"):
        assert_runs_a_job(dsn)
    assert not is_migrated(dsn) and set(query(dsn, FUNCTIONS)) == functions


@each_release
def test_killed_migration_is_repeated(dsn: str) -> None:
    with half_done_migration(dsn) as process:
        process.kill()
        assert not is_migrated(dsn)
        assert_runs_a_job(dsn)
    assert is_migrated(dsn)


def test_frozen_migration_releases_its_locks(dsn: str) -> None:
    with half_done_migration(dsn):
        assert_runs_a_job(with_option(dsn, "read_timeout=30"))
    assert is_migrated(dsn)
