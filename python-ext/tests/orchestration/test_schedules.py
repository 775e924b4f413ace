# SPDX-License-Identifier: MIT
"""Schedules: the Python API, declarations on @task, and several workers on each store.

tests/unit/orchestration/test_schedules.c tests the policies.
"""
from __future__ import annotations

import asyncio
from collections.abc import Iterator
from datetime import datetime, timedelta
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest

from conftest import Program, wait_for
from jobqueue import Job, NotFound, Queue, Worker, task
from jobqueue.testing import JobTester
from stores import STORES, fresh_store

HOUR = 3600


@pytest.fixture(params=STORES)
def store(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    yield from fresh_store(request.param, directory)


def test_job_has_payload_options_and_context(store: str) -> None:
    """Rules T1, T3, T5."""

    @task("sync", queue="shops", group="shop", priority=4)
    def sync(shop: int) -> None:
        pass

    with Queue(store) as queue:
        options: dict[str, Any] = {"cron": "@yearly", "tries": 7, "context": {"a": "b"}}
        assert queue.schedule("sync-42", sync.message(42), queue="old", **options)
        assert queue.schedule("sync-42", sync.message(42), **options)
        assert not queue.schedule("sync-42", sync.message(42), **options)
        job = queue.find(queue.run_schedule("sync-42"))
        assert (job.queue, job.group, job.priority) == ("shops", "shop:42", 4)
        assert (job.payload, job.options) == ({"shop": 42}, {"tries": 7})
        assert job.context.keys() == {"a", "schedule", "scheduled_at"}
        assert job.context["schedule"] == "sync-42"
        queue.clear("shops")
        assert queue.schedules() == [
            {
                **{"name": "sync-42", "queue": "shops", "job": "sync", "cron": "@yearly"},
                **{"timezone": "UTC", "every": None, "missed": "once", "overlap": "allow"},
                **{"declared": False, "paused": False, "held": None, "last_run_at": None},
                "next_run_at": queue.next_runs("sync-42")[0],
                "skipped_runs": 0,
            }
        ]
        assert queue.schedules("old") == []
        assert queue.remove_schedule("sync-42") and not queue.remove_schedule("sync-42")


def test_track_is_part_of_the_definition() -> None:
    queue = Queue("memory:")
    assert queue.schedule("s", "job", every=HOUR)
    assert queue.schedule("s", "job", every=HOUR, track=True)
    assert queue.find(queue.run_schedule("s")).options == {"track": True}


def test_invalid_calls() -> None:
    queue = Queue("memory:")
    with pytest.raises(NotFound, match='no schedule "s"'):
        asyncio.run(queue.apause_schedule("s"))
    with pytest.raises(ValueError, match='"id" belongs to push, not to a schedule'):
        asyncio.run(queue.aschedule("s", "job", every=1, id="a"))
    with pytest.raises(ValueError, match="set by the schedule"):
        queue.schedule("s", "job", every=1, context={"schedule": "a"})
    with pytest.raises(TypeError, match="task.message"):
        queue.schedule("s", ("job", 1), 2, every=1)
    with pytest.raises(ValueError, match="1 to 1000"):
        queue.preview_schedule(every=1, count=1001)
    with pytest.raises(ValueError, match="invalid minute"):
        task("job", cron="61 * * * *")(lambda: None)
    with pytest.raises(ValueError, match="required parameters"):
        task("job", every=1)(lambda invoice: None)


def test_declared_schedule_runs_in_job_tester() -> None:
    """Rule T7."""
    runs = []

    @task("report", queue="reports", every=timedelta(hours=1), missed="all")
    def report(job: Job, kind: str = "short") -> None:
        runs.append((job.context["schedule"], kind))

    with JobTester() as tester:
        tester.worker.register(report)
        tester.advance(3 * HOUR)
        assert tester.run_pending() == 3
        assert tester.run_pending() == 0
    assert runs == [("report", "short")] * 3


@pytest.mark.parametrize("keeps_handler", [True, False])
def test_schedule_stops_when_declaration_is_removed(keeps_handler: bool) -> None:
    """Rule T7."""
    queue = Queue("memory:")
    old = Worker(queue, tasks=[task("bill", every=HOUR)(lambda: None)])
    new = Worker(queue, tasks=[task("bill" if keeps_handler else "other")(lambda: None)])
    assert not old.run_next()
    queue._advance_time(HOUR)
    assert not new.run_next()
    assert queue.stats("default").backlog == 0
    assert queue.schedules()[0]["held"] == "not_declared"
    assert old.run_next()  # the deployment was rolled back


def test_workers_push_each_tick_once(store: str, directory: Path) -> None:
    """Rules T1, T7: three workers declare the same schedule, and a fourth does not."""
    program = Program(directory, store)
    program.queue.migrate()
    source = """
        @task("tick", **(dict(every=1, missed="all") if os.environ["DECLARES"] else {}))
        def tick(job: Job):
            record(job.context["scheduled_at"])
        worker.register(tick)
        """
    workers = []
    with pytest.MonkeyPatch.context() as environment:
        for declares in ("yes", "yes", "yes", ""):
            environment.setenv("DECLARES", declares)
            workers.append(program.start(source, stop_when_empty=False))
            wait_for(lambda: len(program.queue.workers()) == len(workers), "the worker")
    try:
        seen = len(program.records())
        wait_for(lambda: len(program.records()) >= seen + 3, "three more ticks")
        program.queue.pause_schedule("tick")
        wait_for(lambda: program.queue.stats("default").backlog == 0, "the last job")
    finally:
        for worker in workers:
            worker.terminate()
        runs = [program.wait(worker) for worker in workers]
    assert [(run.code, run.err) for run in runs] == [(0, "")] * 4
    ticks = sorted(map(datetime.fromisoformat, program.records()))
    assert {later - earlier for earlier, later in pairwise(ticks)} == {timedelta(seconds=1)}


def test_idle_worker_notices_new_schedule(store: str, directory: Path) -> None:
    """Rule T1. The lease is so long that no renewal wakes the worker."""
    program = Program(directory, store)
    program.queue.migrate()
    worker = program.start(
        'on("tick")(lambda job, payload: record(1))', stop_when_empty=False, lease=600
    )
    try:
        wait_for(program.queue.workers, "the worker")
        program.queue.schedule("s", "tick", every=1)
        wait_for(program.records, "the first tick")
    finally:
        worker.terminate()
        program.wait(worker)


def test_declared_schedule_follows_live_workers(store: str, directory: Path) -> None:
    """Rule T7."""
    program = Program(directory, store)
    queue = program.queue
    queue.migrate()
    workers = []

    def stored(name: str) -> list[tuple[float, str, bool]]:
        return [
            (s["every"], s["queue"], s["paused"]) for s in queue.schedules() if s["name"] == name
        ]

    def start(witness: str, every: int, job_queue: str) -> None:
        source = f"""
            worker.register(task("report", every={every}, queue="{job_queue}")(lambda: None))
            worker.register(task("{witness}", every=3600)(lambda: None))
            """
        workers.append(program.start(source, stop_when_empty=False, lease=3))
        wait_for(lambda: stored(witness), "the declarations")

    try:
        start("main", HOUR, "default")
        queue.pause_schedule("report")
        start("canary", 2 * HOUR, "other")
        for witness in ("main", "canary"):  # its return shows that the worker has checked "report"
            queue.remove_schedule(witness)
            wait_for(lambda: stored(witness), "the missing schedule")
            assert stored("report") == [(2 * HOUR, "other", True)]
        workers[1].terminate()
        wait_for(lambda: stored("report") == [(HOUR, "default", True)], "the old definition")
    finally:
        for worker in workers:
            worker.terminate()
            program.wait(worker)


def test_skipped_runs_are_logged_and_counted(store: str, directory: Path) -> None:
    """Rule T4. The first job is delayed, so it keeps the unique key."""
    program = Program(directory, store)
    queue = program.queue
    queue.migrate()
    queue.push("poll", unique="schedule:s", delay=HOUR)
    worker = program.start('on("poll")(lambda job, payload: None)', stop_when_empty=False)

    def is_counted() -> bool:
        (schedule,) = queue.schedules()
        return schedule["skipped_runs"] >= 2 and schedule["last_run_at"] is None

    try:
        wait_for(queue.workers, "the worker")
        queue.schedule("s", "poll", every=1, overlap="skip")
        wait_for(is_counted, "two skipped runs")
    finally:
        worker.terminate()
        log = program.wait(worker).out
    assert log.count('Schedule "s" skipped') == 1 and "has not finished" in log


def test_worker_that_starts_on_a_paused_queue_holds_the_tick(store: str, directory: Path) -> None:
    """Rule T6."""
    program = Program(directory, store)
    queue = program.queue
    queue.pause("default")
    queue.schedule("s", "tick", every=1)
    worker = program.start('on("tick")(lambda job, payload: None)', stop_when_empty=False)
    try:
        wait_for(lambda: queue.schedules()[0]["held"] == "queue_paused", "the reason")
    finally:
        worker.terminate()
        program.wait(worker)


def test_doctor_reports_overdue_schedules() -> None:
    """Rule N5."""
    queue = Queue("memory:")
    for name in ("unserved", "paused-queue", "paused-schedule"):
        queue.schedule(name, "job", every=HOUR, queue=name)
    queue.pause("paused-queue")
    queue.pause_schedule("paused-schedule")

    def findings() -> list[tuple[str, str]]:
        found = [finding for finding in queue.doctor() if finding["check"] == "schedules"]
        return [(finding["text"].split('"')[1], finding["severity"]) for finding in found]

    queue._advance_time(HOUR)
    assert findings() == []
    queue._advance_time(61)
    assert findings() == [("paused-queue", "note"), ("unserved", "problem")]
