# SPDX-License-Identifier: MIT
"""A store of schema version 1 takes pushes and runs jobs whether or not it can be migrated."""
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
from stores import private_server, with_option

from jobqueue import Queue, StoreError
from jobqueue._queue.view import View

pytestmark = pytest.mark.slow

RELEASE, EARLY = HERE / "0.1.0", HERE / "0.1.0-early"
both_layouts = pytest.mark.parametrize("release", [EARLY, RELEASE], ids=lambda path: path.name)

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
    return query(dsn, VERSION) != [1]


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
def test_store_is_drained_without_migrating(kind: str) -> None:
    with empty_store(kind) as store:
        store.load(RELEASE)
        store.dsn = with_option(store.dsn, "migrate=false")
        assert store.run_script("drain.py") == expected_output(RELEASE)


@pytest.mark.parametrize("kind", ["sqlite", "redis", "mariadb"])
def test_migrate_leaves_a_store_without_new_formats_at_version_1(kind: str) -> None:
    with empty_store(kind) as store:
        store.load(RELEASE)
        Queue(store.dsn).migrate()
        marker = {
            "sqlite": "SELECT 1 AS version, 1 AS compatible_version",
            "redis": "schema-1 compatible-1",
            "mariadb": "schema_version=1 compatible_version=1",
        }
        assert marker[kind] in store.dump()


@pytest.mark.parametrize("kind, client", [("sqlite", Sqlite), ("mariadb", Mariadb)])
def test_push_through_the_applications_connection(kind: str, client: type[Sqlite]) -> None:
    """rule B14: the store's user does not exist, so a second connection would fail."""
    with empty_store(kind) as store:
        store.load(RELEASE)
        queue = Queue(store.dsn.replace("//jobqueue@", "//unknown@"))
        with closing(client(store.dsn)) as db:
            db.insert(1)
            job_id = View(queue, db.connection, is_derived=True).push("work")
            db.connection.commit()
        assert Queue(store.dsn).find(job_id)


# ---- PostgreSQL ----------------------------------------------------------------------------------


@both_layouts
def test_first_use_installs_the_functions_of_a_new_store(dsn: str, server: str) -> None:
    new = create_database(server)
    for database in dsn, new:
        assert_runs_a_job(database)
    assert is_migrated(dsn) and schema_findings(dsn) == []
    assert set(query(dsn, FUNCTIONS)) >= set(query(new, FUNCTIONS))


@both_layouts
def test_processes_that_start_together_all_push(dsn: str) -> None:
    def push(_: int) -> str:
        return run(os.environ["JOBQUEUE_BIN"], "push", "work", "--queue=new", f"--dsn={dsn}")

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(push, range(8)))
    assert is_migrated(dsn) and Queue(dsn).stats("new").ready == 8


@both_layouts
def test_dispatch_needs_no_second_connection_before_or_after_the_migration(dsn: str) -> None:
    """rule B14. The open transaction does not hold up the migration either."""
    queue = Queue(dsn.replace("//jobqueue@", "//unknown@"), queue="new")
    with psycopg.connect(dsn) as connection:
        view = View(queue, connection, is_derived=True)
        view.push("work")
        view.push_many([("work", 1), ("work", 2)])
        Queue(dsn).stats("new")
        assert is_migrated(dsn)
        view.push("work", unique="key")
    with psycopg.connect(dsn) as connection:
        View(queue, connection, is_derived=True).push_many([("work", 1), ("work", 2)])
    assert Queue(dsn).stats("new").ready == 6


@pytest.mark.parametrize("statement", [READ_VIEW, LOCK_LIKE_PG_DUMP], ids=["view", "backup"])
def test_long_reader_postpones_the_migration_and_delays_no_push(dsn: str, statement: str) -> None:
    with psycopg.connect(dsn) as reader:
        reader.execute(statement)
        # A migration would wait for its lock for longer than this.
        assert_runs_a_job(with_option(dsn, "read_timeout=2.5"))
        assert not is_migrated(dsn)
        with pytest.raises(StoreError, match="lock timeout"):
            Queue(dsn).migrate()
    assert_runs_a_job(dsn)
    assert is_migrated(dsn)


def test_store_is_not_migrated_with_migrate_off(dsn: str) -> None:
    strict = with_option(dsn, "migrate=false")
    assert_runs_a_job(strict)
    assert not is_migrated(dsn) and schema_findings(strict) == ["note"]
    Queue(strict).migrate()
    assert is_migrated(dsn) and schema_findings(strict) == []


def test_role_that_may_not_migrate_uses_the_store(dsn: str) -> None:
    user = create_user(dsn)
    assert_runs_a_job(user)
    assert not is_migrated(dsn) and schema_findings(user) == ["note"]
    with pytest.raises(StoreError, match="must be owner"):
        Queue(user).migrate()


@pytest.mark.parametrize("release", [EARLY], ids=["early"])
def test_role_may_execute_the_functions_that_the_migration_adds(dsn: str) -> None:
    user = create_user(dsn)
    Queue(dsn).migrate()
    assert_runs_a_job(user)


def test_read_only_session_reads_the_store(dsn: str) -> None:
    query(dsn, f"ALTER DATABASE {dsn.rpartition('/')[2]} SET default_transaction_read_only = on")
    assert Queue(dsn).stats("limited").blocked == 3


def test_failed_migration_is_rolled_back_and_fails_no_push(dsn: str) -> None:
    query(
        dsn,
        """CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql
           AS 'BEGIN RAISE insufficient_privilege; END';
           CREATE EVENT TRIGGER refuse ON ddl_command_start WHEN TAG IN ('CREATE VIEW')
           EXECUTE FUNCTION refuse()""",
    )
    assert_runs_a_job(dsn)
    assert not is_migrated(dsn)


@both_layouts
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
