# SPDX-License-Identifier: MIT
"""An explicit migration fails if a push would, and waits for no transaction (rule B12)."""
from __future__ import annotations

import os
import secrets
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from clients import Database, open_database
from jobqueue import Queue, QueueError, StoreError
from stores import STORES, fresh_store, private_server

on_sqlite = pytest.mark.parametrize("store", ["sqlite"])
on_postgres = pytest.mark.parametrize("store", ["postgres"])
on_mariadb = pytest.mark.parametrize("store", ["mariadb"])
on_redis = pytest.mark.parametrize("store", ["redis"])
WRITE = "SELECT, INSERT, UPDATE, DELETE"


@pytest.fixture
def dsn(store: str, directory: Path) -> Iterator[str]:
    yield from fresh_store(store, directory)


@pytest.fixture
def db(dsn: str) -> Iterator[Database]:
    with closing(open_database(dsn)) as database:
        yield database


@pytest.fixture
def private_dsn(store: str, dsn: str) -> Iterator[str]:
    """A migrated store on its own server. `dsn` skips the test if there are no servers."""
    with private_server(store) as server:
        Queue(server).migrate()
        yield server


def queue_of_new_user(db: Database, dsn: str, *grants: str) -> Queue:
    url, user = urlsplit(dsn), "u" + secrets.token_hex(6)
    db.execute(f"CREATE USER {user}")
    for grant in grants:
        db.execute(f"GRANT {grant} TO {user}")
    db.connection.commit()
    return Queue(url._replace(netloc=f"{user}@{url.hostname}:{url.port}").geturl())


def open_redis(dsn: str) -> Any:
    return pytest.importorskip("redis").Redis.from_url(dsn)


@pytest.mark.parametrize("store", STORES)
def test_leaves_no_job_or_queue(queue: Queue) -> None:
    queue.migrate()
    queue.migrate()
    assert (queue.queues(), queue.jobs()) == ([], [])


@pytest.mark.parametrize("store", ["sqlite", "postgres", "mariadb"])
def test_does_not_wait_for_a_transaction(queue: Queue, db: Database, dsn: str) -> None:
    queue.migrate()
    db.insert(1)
    view = queue.using(db.connection)
    view.push("plain")
    view.push("grouped", group="a")
    view.push("unique", unique="a")
    Queue(dsn).migrate()
    db.connection.commit()
    assert len(queue.jobs()) == 3


@on_mariadb
def test_fails_without_the_privilege_to_create_routines(db: Database, dsn: str) -> None:
    limited = queue_of_new_user(db, dsn, f"{WRITE}, CREATE, ALTER, INDEX, DROP, EXECUTE ON *")
    with pytest.raises(QueueError, match="grant CREATE ROUTINE") as caught:
        limited.migrate()
    assert caught.value.error_code == "unsupported"
    limited.push("needs-no-routine")


@on_mariadb
@pytest.mark.parametrize(
    "privileges, error",
    [
        (WRITE, "cannot create or call stored routines"),
        (f"{WRITE}, ALTER ROUTINE", "cannot create or call stored routines"),
        ("SELECT, UPDATE, DELETE, EXECUTE", "INSERT command denied"),
    ],
)
def test_fails_without_a_mysql_privilege(
    queue: Queue, db: Database, dsn: str, privileges: str, error: str
) -> None:
    queue.migrate()
    with pytest.raises(QueueError, match=error):
        queue_of_new_user(db, dsn, f"{privileges} ON *").migrate()


@on_mariadb
def test_accepts_the_routines_of_an_administrator(queue: Queue, db: Database, dsn: str) -> None:
    queue.migrate()
    db.execute("DROP FUNCTION jobqueue_push")  # binary logging often prevents its creation
    queue_of_new_user(db, dsn, f"{WRITE}, EXECUTE ON *").migrate()


@on_mariadb
def test_fails_on_a_read_only_server(private_dsn: str) -> None:
    with closing(open_database(private_dsn)) as db:
        db.execute("SET GLOBAL read_only = ON")
    with pytest.raises(StoreError, match="read-only"):
        Queue(private_dsn).migrate()


def postgres_grants(dsn: str) -> dict[str, str]:
    schema = dsn.partition("schema=")[2]
    return {
        "usage": f"USAGE ON SCHEMA {schema}",
        "insert": f"INSERT ON ALL TABLES IN SCHEMA {schema}",
        "others": f"SELECT, UPDATE, DELETE ON ALL TABLES IN SCHEMA {schema}",
        "execute": f"EXECUTE ON ALL FUNCTIONS IN SCHEMA {schema}",
    }


@on_postgres
@pytest.mark.parametrize("missing", ["usage", "insert", "others", "execute"])
def test_fails_without_a_grant(queue: Queue, db: Database, dsn: str, missing: str) -> None:
    queue.migrate()
    grants = postgres_grants(dsn)
    del grants[missing]
    with pytest.raises(StoreError, match="permission denied.*grant the role USAGE"):
        queue_of_new_user(db, dsn, *grants.values()).migrate()


@on_postgres
def test_accepts_the_schema_of_another_role(queue: Queue, db: Database, dsn: str) -> None:
    queue.migrate()
    queue_of_new_user(db, dsn, *postgres_grants(dsn).values()).migrate()


@on_redis
@pytest.mark.parametrize(
    "command, error",
    [
        ("CONFIG SET requirepass secret", "NOAUTH"),
        ("CONFIG SET maxmemory 1", "OOM"),
        ("REPLICAOF 127.0.0.1 1", "READONLY"),
        ("ACL SETUSER default -@scripting", "an account needs"),
        ("ACL SETUSER default -@stream", "an account needs"),
    ],
)
def test_fails_if_redis_rejects_pushes(private_dsn: str, command: str, error: str) -> None:
    with open_redis(private_dsn) as client:
        client.execute_command(*command.split())
    with pytest.raises(StoreError, match=error):
        Queue(private_dsn).migrate()


@on_redis
def test_leaves_only_the_version_in_redis(private_dsn: str) -> None:
    with open_redis(private_dsn) as client:
        assert client.keys() == [b"{jobqueue}:schema"]


@on_sqlite
@pytest.mark.parametrize("name", ["queue.db", "queue.db-wal", "queue.db-shm"])
def test_fails_on_a_read_only_file(queue: Queue, dsn: str, directory: Path, name: str) -> None:
    queue.push("job")  # the open connection keeps the -wal and -shm files
    (directory / name).chmod(0o400)
    command = [sys.executable, "-m", "jobqueue", "migrate", f"--dsn={dsn}"]
    if os.getuid() == 0:
        command = ["setpriv", "--bounding-set=-dac_override", *command]
    run = subprocess.run(command, capture_output=True, text=True, check=False)
    assert run.returncode != 0 and "read-only" in run.stderr
