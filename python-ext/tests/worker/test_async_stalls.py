# SPDX-License-Identifier: MIT
"""Rule G12: whatever happens to other jobs, an async job does not wait beside a free place.

Each test runs beside jobs that stay open until it ends, so the worker's only child is never empty.
Anything that waits for an empty child therefore waits forever. A crash ends those jobs, so the
tests of crashes (rule C5) start their own. The handlers are in concurrent_worker.py.
"""
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from conftest import HANG_SECONDS, wait_for
from stores import STORES, fresh_store

HELD_JOBS = 3
FURTHER_JOBS = 30  # more than the worker has places


class BusyWorker:
    def __init__(self, queue, directory):
        self.queue = queue
        self.ledger = directory / "ledger"
        self.ledger.touch()
        self.directory = directory

    def has_recorded(self, line):
        return line in self.ledger.read_text().splitlines()

    def expect(self, line):
        wait_for(lambda: self.has_recorded(line), line)

    def start_job(self, name, **options):
        id = self.queue.push(name, **options)
        self.expect(f"started {id}")
        return id

    def count_starts(self, ids):
        lines = self.ledger.read_text().splitlines()
        return sum(lines.count(f"started {id}") for id in ids)

    def crash_after_starts(self, ids, starts):
        wait_for(lambda: self.count_starts(ids) == starts, f"{starts} starts")
        (self.directory / "crash").touch()
        wait_for(lambda: not (self.directory / "crash").exists(), "the crash")

    def expect_postponements(self, ids, running):
        """Waits until all but `running` of the jobs have been fetched two more times."""
        before = {id: self.queue.find(id).deliveries for id in ids}

        def count_postponed():
            return sum(self.queue.find(id).deliveries >= before[id] + 2 for id in ids)

        wait_for(lambda: count_postponed() == len(ids) - running, "the postponements")

    def finish_further_jobs(self):
        for id in self.queue.push_many([("succeeds", None)] * FURTHER_JOBS):
            self.expect(f"job.processed {id}")


@pytest.fixture(
    params=[pytest.param(s, marks=() if s == "sqlite" else pytest.mark.slow) for s in STORES]
)
def dsn(request, directory):
    yield from fresh_store(request.param, directory)


@pytest.fixture
def idle_worker(request, queue, dsn, directory):
    """The optional parameter is a list of options for the `work` command."""
    worker = BusyWorker(queue, directory)
    program = Path(__file__).with_name("concurrent_worker.py")
    command = [sys.executable, program, "work", *getattr(request, "param", [])]
    process = subprocess.Popen(command, cwd=directory, env=os.environ | {"JOBQUEUE_DSN": dsn})
    try:
        yield worker
        (directory / "gate").touch()
        process.terminate()
        assert process.wait(HANG_SECONDS) == 0
    finally:
        process.kill()
        process.wait()


@pytest.fixture
def worker(idle_worker, directory):
    held = [idle_worker.start_job("holds") for _ in range(HELD_JOBS)]
    yield idle_worker
    (directory / "gate").touch()
    for id in held:  # each has only one try
        idle_worker.expect(f"job.processed {id}")


@pytest.mark.parametrize(
    "name, payload, options, reason",
    [
        ("fails", None, {}, "attempts_exhausted"),
        ("fails", None, {"tries": 3}, "attempts_exhausted"),
        ("holds", None, {"timeout": 0.1}, "timed_out"),
        ("succeeds", "no arguments", {}, "undecodable"),
        ("succeeds", None, {"version": 2}, "unsupported_version"),
    ],
)
def test_dead_job(worker, queue, name, payload, options, reason):
    id = queue.push(name, payload, **options)
    worker.expect(f"job.failed {id}")
    assert queue.find(id).reason == reason
    worker.finish_further_jobs()


def test_job_without_a_handler(worker, queue):
    id = queue.push("unknown")
    wait_for(lambda: queue.find(id).state == "dead", "the dead job")
    worker.finish_further_jobs()


def test_cancelled_running_job(worker, queue):
    id = worker.start_job("holds")
    queue.cancel(id, hard=True)
    worker.expect(f"job.failed {id}")
    worker.finish_further_jobs()


@pytest.mark.parametrize("delay", [0, 3600])
def test_cancelled_job_of_a_synchronous_handler(worker, queue, delay):
    id = queue.push("synchronous", delay=delay)
    if delay == 0:
        wait_for(lambda: queue.stats("default").reserved > HELD_JOBS, "the child to be drained")
    queue.cancel(id)
    worker.expect(f"job.failed {id}")
    worker.finish_further_jobs()


@pytest.mark.parametrize("kind", ["batch", "chain"])
def test_flow_with_a_dead_member(worker, queue, kind):
    members = ["succeeds", "fails", "succeeds"]
    getattr(queue, kind)(members, on_failure="cancel", catch="catches")
    worker.expect("caught")
    for info in queue.jobs(state="dead", name="fails"):
        worker.expect(f"job.failed {info.id}")
    worker.finish_further_jobs()


def test_job_that_is_undone_after_its_child_job_failed(worker, queue):
    id = queue.push("takes_steps")
    worker.expect("undone")
    worker.expect(f"job.failed {id}")
    worker.finish_further_jobs()


def test_async_hook_that_waits(worker, queue):
    queue.push("has_waiting_hook")
    worker.expect("hook")
    worker.finish_further_jobs()


def test_async_hook_that_is_retried(worker, queue):
    queue.push("has_failing_hook")
    worker.expect("hook 2")
    worker.finish_further_jobs()


@pytest.mark.parametrize("event", ["job.exception", "job.retrying", "job.timed_out", "job.failed"])
def test_async_listener_that_waits(worker, queue, event):
    queue.push("holds", {"waiting_listener": event}, timeout=0.1, tries=2)
    worker.expect(f"waiting in {event}")
    worker.finish_further_jobs()


@pytest.mark.parametrize("name", ["holds_thread", "holds_subprocess"])
def test_timeouts_that_replace_one_child_after_another(worker, queue, directory, name):
    ids = []
    for _ in range(3):  # one process can have only one replacement at a time (rule I4)
        worker.start_job("holds")
        ids.append(queue.push(name, timeout=1))
        worker.expect(f"abandoned {ids[-1]}")
        worker.finish_further_jobs()
    assert {queue.find(id).state for id in ids} == {"reserved"}  # no retry meets what they left

    (directory / "gate").touch()
    for id in ids:
        worker.expect(f"job.failed {id}")
        assert queue.find(id).reason == "timed_out"


def test_large_results_pass_an_outcome_that_awaits_the_exit(worker, queue, directory):
    """Together, the results exceed the buffer between the child and the dispatcher."""
    ids = [worker.start_job("returns_text", track=True) for _ in range(6)]
    timed_out = queue.push("holds_thread", timeout=0.1)
    worker.expect(f"abandoned {timed_out}")
    worker.finish_further_jobs()
    (directory / "gate").touch()
    for id in ids:
        assert queue.wait(id, timeout=HANG_SECONDS) == "x" * 60_000
    worker.expect(f"job.failed {timed_out}")


@pytest.mark.parametrize("idle_worker", [["--recycle-jobs=5"], ["--prefetch=50"]], indirect=True)
def test_many_dead_jobs(worker, queue):
    ids = queue.push_many([("fails", None)] * FURTHER_JOBS)
    worker.finish_further_jobs()
    for id in ids:
        worker.expect(f"job.failed {id}")


@pytest.mark.parametrize("idle_worker", [["--processes=2"]], indirect=True)
def test_synchronous_hook_drains_only_one_child(worker, queue, directory):
    while len(set(re.findall(r"child \d+", worker.ledger.read_text()))) < 2:
        worker.start_job("holds")
    id = queue.push("has_synchronous_hook")
    wait_for(lambda: queue.find(id).state == "dead", "the dead job")
    worker.finish_further_jobs()
    assert not worker.has_recorded("synchronous hook")
    (directory / "gate").touch()
    worker.expect("synchronous hook")


@pytest.mark.parametrize(
    "idle_worker, suffix",
    [
        (["--tries=3"], ""),
        (["--tries=0"], ""),  # max_crashes is 3
        (["--tries=3"], "_in_step"),
    ],
    indirect=["idle_worker"],
)
def test_crash_kills_only_its_culprit(idle_worker, queue, directory, suffix):
    worker = idle_worker
    healthy = [queue.push(f"holds{suffix}") for _ in range(HELD_JOBS)]
    ids = [*healthy, culprit := queue.push(f"crashes{suffix}")]
    for crashes in 1, 2:
        worker.crash_after_starts(ids, crashes * len(ids))

    wait_for(lambda: worker.count_starts(ids) > 2 * len(ids), "a last try")
    worker.finish_further_jobs()
    worker.expect_postponements(ids, running=1)
    assert worker.count_starts(ids) == 2 * len(ids) + 1

    (directory / "gate").touch()
    worker.crash_after_starts([culprit], 3)
    worker.expect(f"job.failed {culprit}")
    for id in healthy:
        worker.expect(f"job.processed {id}")
    assert [info.id for info in queue.jobs(state="dead")] == [culprit]


@pytest.mark.parametrize("name, tries", [("holds", 2), ("fails_then_holds_in_step", 3)])
def test_job_with_fewer_tries_left_than_the_culprit_survives(
    idle_worker, queue, directory, name, tries
):
    worker = idle_worker
    ids = healthy, culprit = queue.push(name, tries=tries), queue.push("crashes", tries=3)
    worker.crash_after_starts(ids, 2)
    wait_for(lambda: worker.count_starts(ids) > 2, "a second try")
    worker.expect_postponements(ids, running=1)

    (directory / "gate").touch()
    for starts in 2, 3:
        worker.crash_after_starts([culprit], starts)
    worker.expect(f"job.failed {culprit}")
    worker.expect(f"job.processed {healthy}")


def test_job_that_crashed_less_often_runs_beside_a_last_try(idle_worker, queue):
    worker = idle_worker
    long_job, culprit = queue.push("holds", tries=3), queue.push("crashes", tries=1)
    worker.crash_after_starts([long_job, culprit], 2)
    later_job, culprit = queue.push("holds", tries=3), queue.push("crashes", tries=1)
    worker.crash_after_starts([long_job, later_job, culprit], 4)
    wait_for(lambda: worker.count_starts([long_job, later_job]) == 5, "both jobs")


@pytest.mark.parametrize("idle_worker", [["--processes=2"]], indirect=True)
def test_each_child_runs_one_last_try(idle_worker, queue):
    worker, ids = idle_worker, []
    for _ in range(3):
        ids.append(queue.push("crashes_twice", tries=3, backoff=[0, 3600]))
        wait_for(lambda: queue.find(ids[-1]).crashes == 2, "two crashes")
    queue.retry(ids)  # ends the backoff
    wait_for(lambda: worker.count_starts(ids) >= 2, "a job in each child")
    worker.expect_postponements(ids, running=2)
    worker.finish_further_jobs()
    assert len(set(re.findall(r"child \d+", worker.ledger.read_text()))) == 2
    assert worker.count_starts(ids) == 2


@pytest.mark.parametrize("idle_worker", [["--async-concurrency=100"]], indirect=True)
def test_briefly_blocked_event_loop_wastes_no_quota(idle_worker, queue):
    """Rule U12. A job that is taken back from the child after its start was stored pays again."""
    queue.limit("default", quota=1000, per=3600)
    ids = queue.push_many([("blocks_event_loop", None)] + [("holds", None, {"cost": 1})] * 90)
    wait_for(lambda: idle_worker.count_starts(ids) == 90, "all starts")
    assert queue.limits()[0]["quota_used"] == 90
