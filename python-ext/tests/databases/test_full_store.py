# SPDX-License-Identifier: MIT
"""Everything that frees space works at Redis's maxmemory and on a full SQLite disk (rule K3).

Each test fills the store while nothing is connected, so its clients start on a full store.
"""
from __future__ import annotations

import contextlib
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from stores import private_server

from jobqueue import Job, Queue, StoreError, Worker

PAYLOAD = "x" * 500
JOBS = 300


@dataclass
class Store:
    dsn: str
    fill: Callable[[], Any]


@pytest.fixture(scope="module")
def redis() -> Iterator[str]:
    with private_server("redis") as dsn:
        yield dsn


def fill_disk(directory: Path) -> None:
    with contextlib.suppress(OSError), open(directory / "filler", "ab", buffering=0) as filler:
        while filler.write(bytes(65536)):
            pass


@pytest.fixture(params=["redis", "sqlite"])
def store(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Store]:
    if request.param == "redis":
        client = ["redis-cli", "-u", request.getfixturevalue("redis")]
        limit = [*client, "config", "set", "maxmemory"]
        yield Store(client[-1], lambda: subprocess.check_output([*limit, "1"]))
        subprocess.check_output([*limit, "0"])
        subprocess.check_output([*client, "flushall"])
        return
    if subprocess.call(["mount", "-t", "tmpfs", "-o", "size=24m", "none", tmp_path]):
        pytest.skip("a small file system needs root and mount")
    yield Store(f"sqlite:{tmp_path}/queue.db", lambda: fill_disk(tmp_path))
    subprocess.check_call(["umount", "-l", tmp_path])


def fail(job: Job, payload: Any) -> None:
    raise RuntimeError("failed")


def fail_once(job: Job, payload: Any) -> None:
    if job.attempt == 1:
        fail(job, payload)


def drain(queue: Queue, **options: Any) -> None:
    worker = Worker(queue, processes=0, output="quiet", backoff=0, tries=2, **options)
    worker.handle("ok", lambda job, payload: "result")
    worker.handle("fail", fail)
    worker.handle("fail_once", fail_once)
    assert worker.run(["default", "other"], stop_when_empty=True) == 0


def push_jobs(queue: Queue, name: str, /, **options: Any) -> None:
    queue.push_many([(name, PAYLOAD, options)] * JOBS)


@pytest.mark.parametrize(
    ("name", "options", "dead"),
    [
        ("ok", {}, 0),
        ("ok", {"track": True}, 0),
        ("ok", {"group": "tenant"}, 0),
        ("fail_once", {}, 0),
        ("fail", {}, JOBS),
    ],
    ids=["plain", "kept results", "groups", "retries", "dead jobs"],
)
def test_a_worker_drains_the_queue(store: Store, name: str, options: Any, dead: int) -> None:
    with Queue(store.dsn) as queue:
        queue.limit("default", "tenant", concurrency=10)
        push_jobs(queue, name, **options)
    store.fill()
    with Queue(store.dsn) as queue:
        drain(queue)
        stats = queue.stats("default")
        assert (stats.backlog, stats.dead) == (0, dead)


def test_a_flow_crosses_queues(store: Store) -> None:
    with Queue(store.dsn) as queue:
        members = [("ok", PAYLOAD, {"queue": name}) for name in ["default", "other"] * 3]
        flows = [queue.chain(members, then="ok"), queue.batch(members * 20, then="ok")]
    store.fill()
    with Queue(store.dsn) as queue:
        drain(queue)
        assert [queue.find_flow(id).state for id in flows] == ["done"] * 2


def test_jobs_and_flows_are_cancelled(store: Store) -> None:
    with Queue(store.dsn) as queue:
        jobs = [queue.push("fail"), queue.push("fail", delay=60), queue.push("fail", group="g")]
        flow = queue.batch([("fail", PAYLOAD, {"queue": "other"}), ("fail", PAYLOAD)] * 50)
    store.fill()
    with Queue(store.dsn) as queue:
        assert all(queue.cancel(id) for id in [*jobs, flow])
        drain(queue)
        assert [queue.stats(name).backlog for name in ("default", "other")] == [0, 0]
        assert {job.id for job in queue.jobs(state="dead", reason="any")} == set(jobs)


def test_a_flow_with_an_id_is_refused_like_any_other(store: Store) -> None:
    with Queue(store.dsn) as queue:
        stored = queue.chain(["ok"], id="stored")
    store.fill()
    with Queue(store.dsn) as queue:
        with pytest.raises(StoreError, match="disk is full|maxmemory"):
            for n in range(100_000):
                queue.chain([("ok", PAYLOAD * 20)], id=f"order-{n}")
        assert queue.chain(["ok"], id="stored", idempotent=True) == stored
        drain(queue)


def test_jobs_are_deleted(store: Store) -> None:
    with Queue(store.dsn) as queue:
        dead = queue.push("fail", id="custom-id")
        push_jobs(queue, "fail", tries=1)
        push_jobs(queue, "fail", tries=1, queue="other")
        drain(queue)
        for options in ({}, {"delay": 60}, {"group": "tenant"}):
            push_jobs(queue, "ok", **options)
    store.fill()
    with Queue(store.dsn) as queue:
        assert queue.clear("default") == 3 * JOBS
        assert queue.delete(dead)
        assert queue.delete(queue="other") == JOBS
        assert queue.delete(older_than=0.001) == JOBS


def test_the_sources_of_new_jobs_are_stopped(store: Store) -> None:
    with Queue(store.dsn) as queue:
        queue.limit("default", concurrency=1)
        queue.limit("default", "tenant", rate=1)
        for name in ("removed", "paused"):
            queue.schedule(name, "ok", every=1)
    store.fill()
    with Queue(store.dsn) as queue:
        assert queue.remove_schedule("removed")
        queue.pause_schedule("paused")
        assert queue.remove_limit("default", "tenant")
        queue.limit("default", concurrency=100)
        assert queue.remove_limit("default")
        queue.pause("default")
        queue.set_capacity("default", 1)
        queue.restart_workers()
        assert queue.stats("default").paused
        queue.resume("default")
        assert queue.doctor()


def test_producers_leave_room_for_draining(store: Store) -> None:
    with Queue(store.dsn) as queue:
        push_jobs(queue, "fail")
    store.fill()
    with Queue(store.dsn) as queue:
        for produce in (lambda: queue.push("ok", PAYLOAD), lambda: queue.chain(["ok", "ok"])):
            with pytest.raises(StoreError, match="disk is full|maxmemory"):
                for _ in range(100_000):
                    produce()
        drain(queue)
        assert queue.stats("default").backlog == 0
        assert queue.delete(all=True) == JOBS
