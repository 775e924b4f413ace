# SPDX-License-Identifier: MIT
"""Tests chain(), batch(), graph() and the flow methods of Job (rules V1 to V8)."""
from __future__ import annotations

import asyncio
import subprocess
import sys
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest

from jobqueue import (
    ActionIncomplete,
    DuplicateJob,
    Job,
    JobDead,
    NotFound,
    PayloadError,
    Queue,
    WaitTimeout,
    Worker,
    task,
)

seen: list[Any] = []


@task("price")
def price(amount: Decimal) -> int:
    return int(amount * 100)


@task("total", queue="other")
def total(job: Job) -> int:
    return int(job.result_of("a") + job.result_of("b"))


@task("note")
def note(job: Job) -> None:
    seen.append(job.flow_id)


@task("split")
def split(job: Job) -> None:
    job.add_members(price.message(amount=Decimal(n)) for n in (1, 2))


@task("bad", tries=1, failed=lambda info, error: seen.append("hook"))
def bad() -> None:
    raise RuntimeError("no")


@task("odd")
def odd() -> object:
    return object()


@pytest.fixture
def store() -> Queue:
    seen.clear()
    return Queue("memory:")


def work(store: Queue) -> None:
    worker = Worker(store, tasks=[price, total, note, split, bad, odd], processes=0, output="quiet")
    assert worker.run(["default", "other"], stop_when_empty=True) == 0


@pytest.mark.smoke
def test_graph_passes_results_and_runs_its_callback(store: Queue) -> None:
    id = store.graph(
        {
            "a": price.message(amount=Decimal("1.5")),
            "sum": total.using(after=["a", "b"]).message(),
            "b": price.message(amount=Decimal(2)),
        },
        then=note,
    )
    with pytest.raises(WaitTimeout, match="^flow "):
        store.wait(id, 0)
    work(store)
    info = store.wait(id, 0)
    assert (info.kind, info.state, info.done, info.progress) == ("graph", "done", 3, 100)
    assert store.flows() == [info] == [store.find_flow(id)]
    assert (store.flow_result(id, "sum"), seen) == (350, [id])
    with pytest.raises(NotFound, match='"typo"'):
        store.flow_result(id, "typo")


def test_failed_chain_runs_the_failure_hook_and_can_be_retried(store: Queue) -> None:
    id = store.chain([bad, "note"], finally_="note")
    work(store)
    assert sorted(seen) == [id, "hook"]
    with pytest.raises(JobDead, match="1 failed, 1 skipped") as caught:
        store.wait(id, 0)
    assert (caught.value.id, caught.value.reason) == (id, "failed")
    assert store.jobs(state="dead")[0].flow_id == id
    assert store.retry(id) == 1
    assert store.cancel(id) == 1
    with pytest.raises(ActionIncomplete, match="already finished"):
        store.cancel(id)
    assert store.flows()[0].state == "cancelled"


def test_catch_finds_the_failed_member_and_its_error(store: Queue) -> None:
    """Rule V5: the status names the first failure, until that job is retried."""
    id = store.batch([note, bad, bad], catch="alert")

    def alert(job: Job, payload: Any) -> None:
        flow = store.find_flow(id)
        assert flow and flow.failed_job_id
        seen.append(store.find(flow.failed_job_id))

    worker = Worker(store, tasks=[note, bad], processes=0, output="quiet").handle("alert", alert)
    assert worker.run(stop_when_empty=True) == 0
    (failed,) = [item for item in seen if not isinstance(item, str)]
    assert (failed.id, failed.last_error["message"]) == (
        min(job.id for job in store.jobs(state="dead")),
        "no",
    )
    store.retry(id)
    assert store.flows()[0].failed_job_id is None


def test_catch_gets_the_failure_of_a_deleted_job_in_another_queue(store: Queue) -> None:
    """Rule V5."""
    id = store.graph(
        {"first": note, "pay": bad.using(queue="other").message()},
        catch=("alert", None, {"queue": "alerts", "context": {"tenant": "7"}}),
    )
    Worker(store, tasks=[bad], processes=0, output="quiet").run(["other"], stop_when_empty=True)
    job_id = store.jobs(state="dead")[0].id
    assert store.delete(job_id) == 1
    job, flow = store.reserve("alerts"), store.find_flow(id)
    assert job and flow
    failure = {"key": "pay", "name": "bad", "error": "RuntimeError: no", "job_id": job_id}
    assert job.context == {"tenant": "7", **{f"failed_{k}": v for k, v in failure.items()}}
    assert {k: getattr(flow, f"failed_{k}") for k in failure} == failure
    job.done()


def test_members_are_listed_by_state_in_pages(store: Queue) -> None:
    id = store.batch(bad if i in (3, 70, 71) else ("idle", None, {"delay": 600}) for i in range(80))
    worker = Worker(store, tasks=[bad], processes=0, output="quiet")
    worker.run(stop_when_empty=True)
    first, second = store.flow_members(id, state="dead", limit=2)
    assert (first["key"], first["error"], second["position"]) == ("3", "RuntimeError: no", 70)
    assert [member["key"] for member in store.flow_members(id, "dead", after=70)] == ["71"]
    assert [member["state"] for member in store.flow_members(id, limit=2, after=2)] == [
        "dead",
        "delayed",
    ]
    assert len(store.flow_members(id, "delayed", limit=100)) == 77
    with pytest.raises(ValueError, match='skipped or unreadable, got "lost"'):
        store.flow_members(id, "lost")


@pytest.mark.parametrize("size", [2, 501])
def test_flow_with_an_id_is_created_once(store: Queue, size: int) -> None:
    """Rule V2: the second creation overtakes the first, which has already looked up the id."""
    pushed: list[Any] = []
    ids = []

    def members() -> Iterator[str]:
        yield "slow"
        ids.append(store.batch(["fast"] * size, id="order-42", idempotent=True))
        yield from ["slow"] * (size - 1)

    store.on("job.pushed", lambda event: pushed.append(event.data["name"]))
    ids.append(store.batch(members(), id="order-42", idempotent=True))
    ids.append(store.chain(["late"], id="order-42", idempotent=True))
    assert ids == [flow.id for flow in store.flows()] * 3
    assert pushed == ["fast"] * size and store.flows()[0].total == size
    with pytest.raises(DuplicateJob, match='"order-42" belongs to flow') as caught:
        store.chain(["late"], id="order-42")
    assert caught.value.id == ids[0]
    with pytest.raises(ValueError, match='"idempotent" requires "id"'):
        store.chain(["late"], idempotent=True)


def test_cancel_is_final_in_queues_that_are_paused_and_full(store: Queue) -> None:
    """Rule V6."""
    names = ["default", "other"]
    id = store.batch([note.using(queue=name).message() for name in names * 10], finally_="end")
    for name in names:
        store.pause(name)
        store.set_capacity(name, 10)
    assert store.cancel(id) and store.flows()[0].state == "cancelled"
    for name in names:
        store.resume(name)
    worker = Worker(store, tasks=[note], processes=0, output="quiet")
    worker.handle("end", lambda job, payload: seen.append("end"))
    assert worker.run(names, stop_when_empty=True) == 0
    assert (seen, store.flows()[0].skipped, store.jobs(state="dead")) == (["end"], 20, [])


def test_added_members_and_results_that_cannot_be_stored(store: Queue) -> None:
    id = asyncio.run(store.abatch([split, odd]))
    work(store)
    assert store.wait(id, 0).total == 4
    assert (store.flow_result(id, 0), store.flow_result(id, "#1")) == (None, 200)
    with pytest.raises(PayloadError, match="could not be stored"):
        store.flow_result(id, 1)


def test_generator_that_raises_abandons_the_batch(store: Queue) -> None:
    def jobs() -> Iterator[str]:
        yield from ["note"] * 501
        assert store.stats("default").ready == 500
        raise KeyError("source")

    with pytest.raises(KeyError):
        store.batch(jobs())
    assert [(flow.state, flow.total) for flow in store.flows()] == [("abandoned", 500)]


@pytest.mark.parametrize(
    "method, jobs, options, error, text",
    [
        ("graph", {"a": ("x", None, {"after": "a"})}, {}, ValueError, 'cycle: "a" after "a"'),
        ("graph", ["x"], {}, TypeError, "expected a dict"),
        ("graph", {1: "x"}, {}, TypeError, "key"),
        ("batch", "name", {}, TypeError, "got str"),
        ("batch", ["x", 5], {}, TypeError, "got int"),
        ("batch", [price], {}, TypeError, "amount"),
        ("chain", [("x", None, {"unique": "k"})], {}, ValueError, "unique"),
        ("chain", ["x"], {"then": ("y", None, {"id": "k"})}, ValueError, '"id"'),
        ("chain", ["x"], {"on_failure": "stop"}, ValueError, "continue or cancel"),
    ],
)
def test_invalid_flows_store_nothing(
    store: Queue, method: str, jobs: Any, options: Any, error: type[Exception], text: str
) -> None:
    with pytest.raises(error, match=text):
        getattr(store, method)(jobs, **options)
    assert store.flows() == [] and store.stats("default").backlog == 0


POOL = """
import sys
from jobqueue import Job, Queue, Worker

queue = Queue(sys.argv[1])
worker = Worker(queue, processes=2, output="quiet")
worker.handle("first", lambda job, payload: "x" * 300_000)
worker.handle("second", lambda job, payload: len(job.result_of()))
id = queue.chain(["first", "second"])
worker.run(stop_when_empty=True)
print(queue.flow_result(id))
"""


def test_child_processes_pass_on_large_results(tmp_path: Path) -> None:
    command = [sys.executable, "-c", POOL, f"sqlite:{tmp_path}/queue.db"]
    assert subprocess.run(command, capture_output=True, text=True, timeout=60).stdout == "300000\n"


def test_job_pushed_reports_each_member_once_it_is_stored() -> None:
    """rule M1: a large batch reports a chunk at a time, so that it needs constant memory."""
    queue, ids, counts = Queue("memory:"), [], []
    queue.on("job.pushed", lambda event: ids.append(event.data["id"]))

    def jobs() -> Iterator[str]:
        for _ in range(1100):
            counts.append(len(ids))
            yield "a"

    with pytest.raises(ValueError, match="cycle|itself"):
        queue.graph({"a": "a", "b": ("b", None, {"after": "b"})})
    queue.batch(jobs(), then="b")
    assert sorted(set(counts)) == [0, 500, 1000]
    assert len(set(ids)) == len(ids) == 1100 and all(map(queue.find, ids))


def test_added_members_continue_the_trace() -> None:
    queue, contexts = Queue("memory:"), []
    trace = {"traceparent": "parent", "tracestate": "state"}
    added = ["added", ("added", None, {"context": {"traceparent": "own"}})]
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("adds", lambda job, payload: job.add_members(added))
    worker.handle("added", lambda job, payload: contexts.append(job.context))
    queue.batch([("adds", None, {"context": {"tenant": "a", **trace}})])
    worker.run(stop_when_empty=True)
    assert contexts == [trace, {"traceparent": "own"}]
