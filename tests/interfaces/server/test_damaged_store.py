# SPDX-License-Identifier: MIT
"""A damaged job, worker or queue breaks no listing and stops no healthy job (rule A7).

Each test damages the queue "bad" by hand, and reads it through Python, the command line and HTTP.
"""
from __future__ import annotations

import contextlib
import sqlite3
import subprocess
import time
from collections.abc import Callable
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest
from serving import PROGRAM, Server

from jobqueue import Job, Queue, Worker

STATES = ["ready", "delayed", "blocked", "reserved", "done", "dead"]
MAX_TIME = 30
HUGE, LOWEST = 2**63 - 1, -(2**63)
NUMBERS = (
    f"enqueued_at = {HUGE}, deadline_base = {-HUGE}, failures = {HUGE}, crashes = {HUGE}, "
    f"snoozed_since = {-HUGE}, snoozed_for = {HUGE}, cancel = 99, reason = 99, version = -1"
)
WORKER_NUMBERS = f"started_at = {HUGE}, lease_expires_at = {2**62}"
HUGE_METRICS = "UPDATE jobqueue_activity SET " + ", ".join(f"sum{n} = {HUGE}" for n in (1, 2, 3, 4))
SQL_DAMAGE = {
    "sqlite": [
        f"UPDATE jobqueue_job SET {NUMBERS}, releases = 'x', died_at = died_at + {2**62}",
        "UPDATE jobqueue_job SET id = id || x'ff00' || hex(zeroblob(999)), name = name || x'00ff'",
        f"UPDATE jobqueue_worker SET {WORKER_NUMBERS}, host = x'ff00', queues = x'ff0a'",
        HUGE_METRICS,
        "INSERT INTO jobqueue_queue (name, capacity) VALUES (CAST(x'ff' AS TEXT), 1), ('', 1)",
    ],
    "postgres": [
        f"UPDATE jobqueue_job SET {NUMBERS}, died_at = died_at + {2**62}",
        "UPDATE jobqueue_job SET id = id || repeat('x', 2000), name = ''",
        f"UPDATE jobqueue_worker SET {WORKER_NUMBERS}",
        HUGE_METRICS,
        "INSERT INTO jobqueue_capacity VALUES ('a,b', 1), (repeat('x', 2000), 1)",
    ],
    "mariadb": [
        f"UPDATE jobqueue_job SET {NUMBERS}, died_at = IF(died_at, {HUGE}, 0)",
        "UPDATE jobqueue_job SET id = CONCAT(id, x'ff00'), name = CONCAT(name, x'00ff')",
        f"UPDATE jobqueue_worker SET {WORKER_NUMBERS}, host = x'ff00', queues = x'ff0a'",
        HUGE_METRICS,
        "INSERT INTO jobqueue_capacity (queue, capacity) VALUES (x'ff', 1)",
    ],
}
# Values that no query could work around, so the schema rejects them.
REJECTED_DAMAGE = [
    ("sqlite", f"UPDATE jobqueue_arrival SET job_count = {HUGE}"),
    ("sqlite", "UPDATE jobqueue_arrival SET job_count = 1.5"),
    ("sqlite", f"UPDATE jobqueue_control SET value = {LOWEST}"),
    ("postgres", f"UPDATE jobqueue_control SET version = {LOWEST}"),
    ("postgres", f"UPDATE jobqueue_control SET generation = {HUGE}"),
    ("postgres", "UPDATE jobqueue_journal SET kind = 99"),
    ("postgres", "UPDATE jobqueue_journal SET kind = 256, is_arrival = false"),
    ("postgres", "UPDATE jobqueue_journal SET group_name = ''"),
    ("postgres", f"UPDATE jobqueue_size_delta SET delta = {HUGE}"),
    ("postgres", f"UPDATE jobqueue_size_delta SET delta = {LOWEST}"),
    ("postgres", f"UPDATE jobqueue_job SET died_at = {LOWEST} WHERE died_at > 0"),
    ("postgres", "UPDATE jobqueue_blocked SET place = 32767"),
    ("postgres", "UPDATE jobqueue_job SET rank = 32767"),
    ("mariadb", f"UPDATE jobqueue_job SET due = {LOWEST}"),
    ("mariadb", "UPDATE jobqueue_job SET admission = -1"),
    ("mariadb", f"UPDATE jobqueue_job SET died_at = {LOWEST}"),
    ("mariadb", "UPDATE jobqueue_job SET block_key = 'x' WHERE state_or_worker = 0"),
    ("mariadb", f"UPDATE jobqueue_control SET control_version = {LOWEST}"),
    ("mariadb", f"UPDATE jobqueue_size_delta SET added = {HUGE}"),
    ("mariadb", f"UPDATE jobqueue_size_delta SET added = {LOWEST}"),
]
TOLERATED_DAMAGE = [
    ("postgres", "UPDATE jobqueue_journal SET kind = 99, is_arrival = false"),
    ("mariadb", "UPDATE jobqueue_journal SET kind = 99"),
    # The short lease shortens the grace period before the worker's job is rescued.
    *(
        (store, f"UPDATE jobqueue_worker SET lease_expires_at = {LOWEST}, lease = 100")
        for store in SQL_DAMAGE
    ),
]
# Commands whose keys lack the store's prefix.
REDIS_DAMAGE = {
    "invalid groups": ["zadd", ":bad}:arrivals", "-inf", b"\xff", "inf", "y" * 300, "1.5", ""],
    "huge arrival": ["hset", ":bad}:arrival_counts", "tenant", str(HUGE)],
    "journal entry": ["xadd", ":bad}:journal", "*", "x", "y"],
    "lowest counter": ["set", "}:control", str(LOWEST)],
    "huge counter": ["set", "}:control", str(HUGE)],
    "invalid counter": ["set", "}:control", "x"],
}
REDIS_KEYS = "p0 ids jobs delayed blocked dead expiry detail capacity workers coordinator".split()


def work(queue: Queue) -> list[Any]:
    """Returns the payloads of the jobs that ran."""

    def fail(job: Job, payload: Any) -> None:
        raise RuntimeError("failed")

    ran: list[Any] = []
    worker = Worker(queue, processes=0, output="quiet", tries=1)
    worker.handle("note", lambda job, payload: ran.append(payload))
    worker.handle("fail", fail)
    deadline = time.monotonic() + MAX_TIME
    assert worker.run(["bad", "good"], stop_when_empty=True, max_time=MAX_TIME) == 0
    assert time.monotonic() < deadline, "the worker never ran out of work"
    return ran


def add_job_in_every_state(queue: Queue) -> Job | None:
    queue.push_many(
        [("fail", None, {"queue": "bad"}), ("note", 1, {"queue": "bad", "track": True})]
    )
    work(queue)
    queue.set_capacity("bad", 1000)
    queue.pause("other")
    queue.push("note", queue="bad")
    reserved = queue.reserve("bad", lease=600)
    for options in ({}, {"delay": 600}, {"group": "tenant"}):
        queue.push("note", queue="bad", **options)
    return reserved


def run_client(command: list[str]) -> None:
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode:
        raise RuntimeError(result.stderr)


def execute_sql(dsn: str, statements: list[str]) -> None:
    url = urlsplit(dsn)
    script = ";\n".join(statements) + ";"
    if url.scheme == "sqlite":
        with contextlib.closing(sqlite3.connect(url.path)) as connection:
            connection.executescript(script)
    elif url.scheme == "mysql":
        server = ["-h", str(url.hostname), "-P", str(url.port), "-u", str(url.username)]
        run_client(["mariadb", "--no-defaults", *server, url.path[1:], "-e", script])
    else:
        script = f"SET search_path = {parse_qs(url.query)['schema'][0]}; {script}"
        run_client(["psql", "-X", dsn.partition("?")[0], "-c", script])


def assert_listings_work(dsn: str, queue: Queue, server: Server) -> None:
    for state in STATES:
        for job in queue.jobs("bad", state):
            assert job.id and job.name and job.enqueued_at
    assert "bad" in all_stats(queue)
    queue.jobs(state="dead")
    for listing in (queue.workers, queue.limits):
        listing()
    for command in (["stats"], ["jobs", "--state=dead"], ["workers"], ["jobs", "bad"]):
        run = subprocess.run([PROGRAM, *command, f"--dsn={dsn}", "--json"], capture_output=True)
        # An empty list exits with 1. It is correct if the damage replaced the ready jobs.
        is_empty = command == ["jobs", "bad"] and not queue.jobs("bad", "ready")
        assert (run.returncode, run.stderr) == (int(is_empty), b""), run
    for state in STATES:
        server.get("/api/jobs", queue="bad", state=state)
    for path in ("/api/queues", "/api/workers"):
        server.get(path)
    assert 'queue="bad"' in server.request("GET", "/metrics").text


def assert_healthy_jobs_run(queue: Queue) -> None:
    for name in ("bad", "good"):
        queue.push("note", name, queue=name)
    assert {"bad", "good"} <= set(work(queue))


def all_stats(queue: Queue) -> dict[str, object]:
    return {name: queue.stats(name) for name in queue.queues()}


def problems(queue: Queue, check: str) -> list[Any]:
    return [f for f in queue.doctor() if (f["check"], f["severity"]) == (check, "problem")]


@pytest.mark.parametrize("dsn", SQL_DAMAGE, indirect=True)
def test_damaged_rows(
    request: pytest.FixtureRequest, dsn: str, queue: Queue, serve: Callable[..., Server]
) -> None:
    reserved = add_job_in_every_state(queue)
    assert reserved
    execute_sql(dsn, SQL_DAMAGE[request.node.callspec.params["dsn"]])
    assert_listings_work(dsn, queue, serve())
    assert_healthy_jobs_run(queue)
    assert problems(queue, "queues")


@pytest.mark.parametrize("dsn, statement", REJECTED_DAMAGE, indirect=["dsn"])
def test_schema_rejects_an_unusable_value(dsn: str, queue: Queue, statement: str) -> None:
    reserved = add_job_in_every_state(queue)
    assert reserved
    with pytest.raises((sqlite3.IntegrityError, RuntimeError), match="(?i)constraint"):
        execute_sql(dsn, [statement])


@pytest.mark.parametrize("dsn, statement", TOLERATED_DAMAGE, indirect=["dsn"])
def test_extreme_value_stops_nothing(
    dsn: str, queue: Queue, serve: Callable[..., Server], statement: str
) -> None:
    reserved = add_job_in_every_state(queue)
    assert reserved
    execute_sql(dsn, [statement])
    assert_listings_work(dsn, queue, serve())
    queue.doctor()
    assert_healthy_jobs_run(queue)


@pytest.mark.parametrize("column", ["rank", "available_at"])
def test_sqlite_rejects_a_sort_key_of_the_wrong_type(dsn: str, queue: Queue, column: str) -> None:
    """The driver could not move such an entry, and would deliver its job again and again."""
    queue.push("note")
    with pytest.raises(sqlite3.IntegrityError):
        execute_sql(dsn, [f"UPDATE jobqueue_ready SET {column} = 'x'"])


def redis_client(dsn: str) -> tuple[Callable[..., Any], str]:
    """Returns a function that runs a command, and the store's prefix."""
    url, _, query = dsn.partition("?")
    return (
        lambda *command: subprocess.check_output(["redis-cli", "-e", "-u", url, *command]),
        parse_qs(query)["prefix"][0],
    )


@pytest.mark.parametrize("key", REDIS_KEYS)
@pytest.mark.parametrize("dsn", ["redis"], indirect=True)
def test_redis_key_of_the_wrong_type_is_set_aside(
    dsn: str, queue: Queue, serve: Callable[..., Server], key: str
) -> None:
    redis, prefix = redis_client(dsn)
    name = f"{{{prefix}:bad}}:{key}"
    reserved = add_job_in_every_state(queue)
    assert reserved
    redis("del", name)
    redis("rpush", name, "foreign")
    assert_listings_work(dsn, queue, serve())
    assert_healthy_jobs_run(queue)
    assert name in problems(queue, "keys")[0]["text"]
    assert redis("lpop", f"{name}:damaged") == b"foreign\n"
    assert not problems(queue, "keys")


@pytest.mark.parametrize("dsn", ["redis"], indirect=True)
def test_damaged_redis_values(dsn: str, queue: Queue, serve: Callable[..., Server]) -> None:
    redis, prefix = redis_client(dsn)
    reserved = add_job_in_every_state(queue)
    assert reserved
    redis("set", f"{{{prefix}:bad}}:capacity", "x")
    redis("hset", f"{{{prefix}:bad}}:arrival_counts", "tenant", "x")
    redis("xadd", f"{{{prefix}:bad}}:p0", "*", "j", b"\x01\xff", "m", b"\x7f" * 114)
    redis("hset", f"{{{prefix}}}:pauses", "bad", "x")
    redis("zadd", f"{{{prefix}}}:queues", "inf", b"\xff")
    assert_listings_work(dsn, queue, serve())
    assert_healthy_jobs_run(queue)
    assert problems(queue, "queues")


@pytest.mark.parametrize("damage", REDIS_DAMAGE)
@pytest.mark.parametrize("dsn", ["redis"], indirect=True)
def test_extreme_redis_value_stops_nothing(dsn: str, queue: Queue, damage: str) -> None:
    redis, prefix = redis_client(dsn)
    command, key, *arguments = REDIS_DAMAGE[damage]
    reserved = add_job_in_every_state(queue)
    assert reserved
    redis(command, f"{{{prefix}{key}", *arguments)
    assert_healthy_jobs_run(queue)
    queue.resume("other")
    queue.push("note", "grouped", queue="bad", group="another")
    assert "grouped" in work(queue)


@pytest.mark.parametrize("key", ["queues", "active_queues"])
@pytest.mark.parametrize("dsn", ["redis"], indirect=True)
def test_redis_queue_list_of_the_wrong_type_is_set_aside(dsn: str, queue: Queue, key: str) -> None:
    redis, prefix = redis_client(dsn)
    name = f"{{{prefix}}}:{key}"
    reserved = add_job_in_every_state(queue)
    assert reserved
    redis("set", name, "foreign")
    all_stats(queue)
    queue.jobs(state="dead")
    for listing in (queue.workers, queue.limits):
        listing()
    assert_healthy_jobs_run(queue)
    assert "bad" in all_stats(queue)
    assert name in problems(queue, "keys")[0]["text"]
