# SPDX-License-Identifier: MIT
"""The backup and restore procedures in doc/operations, run with each store's own tools."""
from __future__ import annotations

import secrets
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest
from clients import open_database
from conftest import wait_for
from stores import STORES, fresh_store, private_server, server_command

from jobqueue import Job, Queue, Worker

STATES = ["ready", "delayed", "blocked", "reserved", "done", "dead"]
# A procedure makes a backup when it is called, and returns the function that restores it.
Restore = Callable[[], Any]


def run(*command: Any, **options: Any) -> bytes:
    return subprocess.check_output([str(word) for word in command], **options)


def back_up_sqlite(dsn: str, backup: Path) -> Restore:
    file = urlsplit(dsn).path
    run("sqlite3", file, f".backup {backup}")
    return lambda: run("sqlite3", file, f".restore {backup}")


def back_up_postgres(dsn: str, backup: Path) -> Restore:
    url, _, query = dsn.partition("?")
    schema = parse_qs(query)["schema"][0]
    run("pg_dump", "--format=custom", f"--schema={schema}", f"--file={backup}", url)
    options = ["--clean", "--if-exists", "--single-transaction"]
    return lambda: run("pg_restore", *options, f"--dbname={url}", backup)


def back_up_mariadb(dsn: str, backup: Path) -> Restore:
    url = urlsplit(dsn)
    server = ["--no-defaults", "-h", url.hostname, "-P", url.port, "-u", url.username]
    options = ["--single-transaction", "--no-tablespaces", "--hex-blob"]
    backup.write_bytes(run("mariadb-dump", *server, *options, url.path[1:]))
    return lambda: run("mariadb", *server, url.path[1:], input=backup.read_bytes())


def back_up_redis(dsn: str, backup: Path) -> Restore:
    client = ["redis-cli", "-u", dsn]
    run(*client, "config", "set", "repl-diskless-sync-delay", "0")
    run(*client, "--rdb", backup)
    data = Path(run(*client, "config", "get", "dir").split()[1].decode())

    def restore() -> None:
        server_command("stop", data.parent)
        shutil.rmtree(data / "appendonlydir", ignore_errors=True)
        shutil.copy(backup, data / "dump.rdb")
        server_command("restart", data.parent)  # with appendonly no
        enable_aof()

    def enable_aof() -> None:
        run(*client, "config", "set", "appendonly", "yes")
        # Redis refuses to stop while it writes its first AOF. Both fields must come from one reply,
        # because a scheduled rewrite can start between two.
        idle = {b"aof_rewrite_in_progress:0", b"aof_rewrite_scheduled:0"}
        wait_for(lambda: idle <= set(run(*client, "info", "persistence").split()), "the AOF")

    enable_aof()
    return restore


@pytest.fixture
def dsn(store: str, tmp_path: Path) -> Iterator[str]:
    if store == "redis":
        with private_server("redis") as server:
            yield server
    else:
        yield from fresh_store(store, tmp_path)


def drain(queue: Queue, ran: list[str], queues: list[str]) -> None:
    def fail(job: Job, payload: Any) -> None:
        raise RuntimeError("failed")

    worker = Worker(queue, processes=0, output="quiet", tries=1)
    worker.handle("note", lambda job, payload: ran.append(payload) or payload)
    worker.handle("fail", fail)
    assert worker.run(queues, stop_when_empty=True) == 0


def contents(queue: Queue) -> dict[str, Any]:
    jobs = {
        state: [(job.id, job.payload, job.result) for job in queue.jobs("default", state)]
        for state in STATES
    }
    assert all(jobs.values())
    return {
        "jobs": jobs,
        "schedules": [(row["name"], row["next_run_at"]) for row in queue.schedules()],
        "limits": [(row["group"], row["concurrency"]) for row in queue.limits()],
        "flows": [(flow.id, flow.state) for flow in queue.flows()],
    }


@pytest.mark.parametrize("store", STORES)
def test_a_restored_store_continues_from_the_backup(store: str, dsn: str, tmp_path: Path) -> None:
    ran: list[str] = []
    with Queue(dsn) as queue:
        queue.push("note", "done", track=True)
        queue.push("fail")
        flow = queue.chain([("note", "first"), ("note", "second", {"queue": "other"})])
        drain(queue, ran, ["default"])
        queue.push("note", "reserved")
        reserved = queue.reserve("default", lease=600)
        queue.limit("default", "tenant", concurrency=1)
        queue.schedule("report", "note", "scheduled", every=86400)
        queue.push("note", "ready", unique="key")
        queue.push("note", "delayed", delay=600)
        queue.push("note", "blocked", group="tenant")
        saved = contents(queue)
        restore = globals()[f"back_up_{store}"](dsn, tmp_path / "backup")
        assert reserved
        reserved.done()
        queue.push("note", "lost", queue="idle")
        queue.remove_schedule("report")
        drain(queue, ran, ["default", "other"])

    restore()

    with Queue(dsn) as queue:
        assert contents(queue) == saved
        assert queue.stats("idle").backlog == 0
        findings = queue.doctor()
        checked = {"schema", "routines"}
        assert [f for f in findings if f["check"] in checked and f["severity"] != "ok"] == []
        ran.clear()
        queue.push("note", "new")
        queue.push("note", "duplicate", unique="key")
        drain(queue, ran, ["default", "other"])
        assert sorted(ran) == ["blocked", "new", "ready", "second"]
        assert [(info.id, info.state) for info in queue.flows()] == [(flow, "done")]


def copy_mariadb(dsn: str, name: str) -> str:
    url = urlsplit(dsn)
    server = ["--no-defaults", "-h", url.hostname, "-P", url.port]
    setup = f"CREATE DATABASE {name}; CREATE USER {name}; GRANT ALL ON {name}.* TO {name}"
    run("mariadb", *server, "-u", url.username, "-e", setup)
    dump = run("mariadb-dump", *server, "-u", url.username, url.path[1:])
    run("mariadb", *server, "-u", name, name, input=dump)
    return f"mysql://{name}@{url.hostname}:{url.port}/{name}"


def copy_postgres(dsn: str, name: str) -> str:
    url = urlsplit(dsn)
    source = dsn.partition("?")[0]
    target = f"postgresql://{name}@{url.hostname}:{url.port}/{name}"
    run("psql", source, "-c", f"CREATE USER {name}", "-c", f"CREATE DATABASE {name} OWNER {name}")
    dump = run("pg_dump", "--no-owner", "--schema", parse_qs(url.query)["schema"][0], source)
    run("psql", "--set=ON_ERROR_STOP=1", target, input=dump)
    return f"{target}?{url.query}"


@pytest.mark.parametrize("store", ["postgres", "mariadb"])
def test_a_plain_dump_works_in_the_database_of_another_user(store: str, dsn: str) -> None:
    with Queue(dsn) as queue:
        queue.push("note", "dumped")

    copy = globals()[f"copy_{store}"](dsn, "staging" + secrets.token_hex(4))

    ran: list[str] = []
    with Queue(copy) as queue, closing(open_database(copy).connection) as connection:
        queue.using(connection).push("note", "in a transaction")
        queue.using(connection).push("note", "grouped", group="tenant")
        connection.commit()
        queue.push("note", "direct")
        drain(queue, ran, ["default"])
    assert sorted(ran) == ["direct", "dumped", "grouped", "in a transaction"]


@pytest.mark.parametrize("store", ["mariadb"])
@pytest.mark.parametrize("group", [None, "tenant"])
def test_a_running_application_pushes_after_a_restore_without_routines(
    store: str, dsn: str, group: str | None, tmp_path: Path
) -> None:
    def handle_request(queue: Queue) -> None:
        with closing(open_database(dsn).connection) as connection:
            queue.using(connection).push("note", group=group)
            connection.commit()

    name = urlsplit(dsn).path[1:]
    with Queue(dsn) as queue:
        handle_request(queue)
        restore = back_up_mariadb(dsn, tmp_path / "backup")
        with closing((administrator := open_database(dsn)).connection):
            administrator.execute(f"DROP DATABASE {name}")
            administrator.execute(f"CREATE DATABASE {name}")
        restore()
        handle_request(queue)
        assert queue.stats("default").backlog == 2
