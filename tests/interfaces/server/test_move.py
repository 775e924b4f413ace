# SPDX-License-Identifier: MIT
"""Moving jobs to another queue, on the command line and through the HTTP API (rule F11)."""
from __future__ import annotations

import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest
from openapi import Api
from serving import PROGRAM, Server
from stores import STORES

from jobqueue import Job, Queue, Suspended, Worker

on_all_stores = pytest.mark.parametrize("dsn", STORES, indirect=True)
Command = Callable[..., str]


@pytest.fixture
def jobqueue(dsn: str) -> Command:
    def run(*arguments: str, status: int | None = 0) -> str:
        command = [PROGRAM, *arguments, f"--dsn={dsn}"]
        result = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
        assert status in (None, result.returncode), result.stdout + result.stderr
        return result.stdout + result.stderr

    return run


@pytest.fixture
def move(jobqueue: Command) -> Command:
    return lambda *selection, status=0: jobqueue(
        "move", "--to=slow", *(selection or ["--queue=default"]), status=status
    )


def reserve(queue: Queue, name: str = "default") -> Job:
    job = queue.reserve(name)
    assert job is not None
    return job


def run_all(queue: Queue, name: str = "slow") -> list[str]:
    ids = []
    while job := queue.reserve(name):
        ids.append(job.id)
        job.done()
    return ids


@on_all_stores
def test_misspelt_queue_is_emptied(queue: Queue, jobqueue: Command, move: Command) -> None:
    due = [queue.push("a"), queue.push("a", group="g"), queue.push("a", unique="key")]
    delayed = queue.push("a", delay=3600)
    times = {job.id: job.available_at for job in queue.jobs()}
    assert "jobqueue move --queue=default --to=" in jobqueue("doctor", status=None)
    assert "4 would be moved" in move("--all", "--dry-run")
    output = move()
    assert "4 moved" in output and 'no worker is known to serve queue "slow"' in output
    assert 'queue "default"' not in jobqueue("doctor", status=None)
    assert {job.id: job.available_at for job in queue.jobs("slow")} == times
    assert sorted(run_all(queue)) == sorted(due)
    assert queue.cancel(delayed)


@pytest.mark.parametrize("dsn", [name for name in STORES if "postgres" in str(name)], indirect=True)
def test_emptied_queue_disappears(queue: Queue, move: Command) -> None:
    """The other stores forget an unused queue only after some time."""
    queue.push_many(("a", None, {"queue": "typo", "group": f"g{i}"}) for i in range(1200))
    move("--queue=typo")
    assert "typo" not in queue.queues()


@on_all_stores
def test_admitted_blocked_and_ready_jobs_keep_their_order(queue: Queue, move: Command) -> None:
    queue.limit("default", tag="flood", concurrency=2)
    ids = queue.push_many([("a", None, {"tags": ["flood"]})] * 8)
    running = [reserve(queue), reserve(queue)]
    assert queue.reserve() is None
    for job in running:
        job.done()
    reserve(queue).done()
    ids += queue.push_many([("a", None, {"tags": ["flood"]})] * 120)
    other = queue.push("a")
    assert "125 moved" in move("--tag=flood")
    assert run_all(queue) == ids[3:]
    assert queue.limits("default")[0]["concurrency_used"] == 0
    assert run_all(queue, "default") == [other]


@on_all_stores
def test_ordered_group_moves_only_as_a_whole(queue: Queue, move: Command) -> None:
    queue.limit("default", "g", ordered=True)
    ids = [queue.push(name, group="g") for name in "aab"]
    first = reserve(queue)
    assert "not in the target queue" in move(status=1)
    queue.limit("slow", "g", ordered=True)
    assert "pause the group" in move(status=1)
    queue.pause("default", group="g")
    assert "0 moved, 2 skipped" in move(status=1)
    first.release(3600)
    assert "0 moved, 3 skipped" in move(status=1)
    queue.retry(first.id)
    assert "only as a whole" in move("--name=a", status=1)
    assert "only as a whole" in move(ids[1], status=1)
    move("--group=g")
    assert run_all(queue) == ids


def test_pauses_of_the_target_apply(queue: Queue, move: Command) -> None:
    queue.pause("slow", name="a")
    ids = [queue.push(name) for name in "ab"]
    move()
    assert run_all(queue) == ids[1:]


def test_full_target_takes_the_first_jobs(queue: Queue, move: Command) -> None:
    queue.set_capacity("slow", 3)
    ids = [queue.push("a", queue="slow", unique="key")]
    queue.push("a", unique="key")
    ids += [queue.push("a") for _ in range(3)]
    assert "2 would be moved, 2 would be skipped" in move("--all", "--dry-run", status=1)
    assert "2 moved, 2 skipped" in (output := move(status=1)) and "is full" in output
    queue.set_capacity("slow", 0)
    assert "has its unique key" in move(status=1)
    assert run_all(queue) == ids


def test_members_parents_and_children_stay(queue: Queue, move: Command) -> None:
    queue.push("parent")
    parent = reserve(queue)
    with pytest.raises(Suspended):
        parent.call("ship", "child")
    parent.release()
    queue.batch([("member", None)])
    output = move(status=1)
    assert "0 moved, 3 skipped" in output and "child jobs" in output and "a flow" in output


@on_all_stores
def test_signal_and_wait_follow_the_job(dsn: str, queue: Queue, move: Command) -> None:
    job_id = queue.push("a", track=True)
    job = reserve(queue)
    with pytest.raises(Suspended):
        job.wait_for("go")
    job.release()
    with subprocess.Popen([PROGRAM, "wait", job_id, "--timeout=60", f"--dsn={dsn}"]) as waiter:
        time.sleep(0.3)
        move(job_id)
        queue.signal(job_id, "go", 7)
        job = reserve(queue, "slow")
        assert job.wait_for("go") == 7
        job.done()
    assert waiter.returncode == 0


@on_all_stores
def test_dead_job_keeps_its_failure_hook(queue: Queue, move: Command) -> None:
    job_id = queue.push("a", "payload")
    reserve(queue).fail("bug")
    assert "0 moved" in move()
    move("--state=dead")
    payloads = []
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("a", print, failed=lambda info, error: payloads.append(info.payload))
    worker.run_next()
    assert payloads == ["payload"]
    queue.retry(job_id)
    assert run_all(queue) == [job_id]


def test_summary_of_a_moved_job_is_found(queue: Queue, jobqueue: Command, move: Command) -> None:
    job_id = queue.push("a")
    move()
    queue.push("b")  # keeps the queue that the id names
    jobqueue("work", "--exec=true", "--queue=slow", "--stop-when-empty")
    assert "slow" in jobqueue("show", job_id)
    assert (queue.delete(job_id), queue.jobs("slow")) == (1, [])


@on_all_stores
def test_each_job_runs_once_while_workers_run(dsn: str, queue: Queue, move: Command) -> None:
    groups = [None, "g", "h"]
    ids = queue.push_many(("a", None, {"group": groups[i % 3]}) for i in range(600))
    with ThreadPoolExecutor() as threads:
        in_source = threads.submit(lambda: run_all(Queue(dsn), "default"))
        output = move(status=None)
    moved = run_all(queue)
    assert f"{len(moved)} moved\n" in output
    assert sorted(in_source.result() + moved) == sorted(ids)


@pytest.mark.parametrize(
    "arguments, message",
    [
        ("--all", "needs --to"),
        ("--to=a", "specify ids"),
        ("--to=a --queue=a", "must differ"),
        ("--to=a,b --all", "a,b"),
        ("--to=a --all --state=any", "needs the state waiting"),
    ],
)
def test_invalid_move_is_rejected(jobqueue: Command, arguments: str, message: str) -> None:
    assert message in jobqueue("move", *arguments.split(), status=2)


def test_api_moves_one_job(server: Server, queue: Queue) -> None:
    api, job_id = Api(server), queue.push("a")
    statuses = [
        api.request("POST", "jobs/{id}/move", each, to="slow").status
        for each in (job_id, job_id, "unknown")
    ]
    assert (statuses, run_all(queue)) == ([200, 409, 404], [job_id])


def test_api_counts_each_job_once_across_requests(server: Server, queue: Queue) -> None:
    queue.batch([("member", None)])
    for name in "default", "other":
        queue.push_many([("a", None, {"queue": name})] * 4000)
    pages = Api(server).pages("bulk/move", "POST", all=1, to="slow")
    assert [sum(page[key] for page in pages) for key in ("affected", "skipped")] == [8000, 1]
