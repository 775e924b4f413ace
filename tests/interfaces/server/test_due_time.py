# SPDX-License-Identifier: MIT
"""When a job's wait begins, for the metrics and the health checks (rules N3, N12 and U9)."""
from __future__ import annotations

import json
import subprocess
import time

import pytest
from sampling import await_sample, eventually
from serving import PROGRAM
from stores import STORES

from jobqueue import Queue, Worker

pytestmark = pytest.mark.parametrize("dsn", STORES, indirect=True)

WAIT = 0.3  # how long the tests leave a due job alone, in seconds
ROUNDING = 0.01  # times are stored in milliseconds


def let_jobs_wait():
    time.sleep(WAIT + ROUNDING)


def command(dsn, *arguments):
    line = [PROGRAM, *arguments, f"--dsn={dsn}"]
    return subprocess.run(line, capture_output=True, text=True, timeout=60)


def oldest_due(dsn):
    (stats,) = json.loads(command(dsn, "stats", "default", "--json").stdout)["queues"]
    return stats["oldest_due_age"], stats["waiting_for"]


def run_due_jobs(dsn, handler=lambda job, payload: None):
    with Queue(dsn) as queue:
        worker = Worker(queue, processes=0)
        worker.handle("ask", handler)
        assert worker.run(stop_when_empty=True) == 0


def reported_wait(server):
    (job,) = eventually(lambda: server.request("GET", "/api/jobs?state=done").json["jobs"])
    return job["wait_time"]


# ---- the wait of an attempt -----------------------------------------------------------------------


@pytest.mark.parametrize("group", ["tenant", None])
def test_wait_includes_the_time_before_admission(dsn, queue, server, group):
    queue.limit("default", concurrency=1)
    queue.push("ask", group=group)
    let_jobs_wait()
    run_due_jobs(dsn)
    assert reported_wait(server) >= WAIT


@pytest.mark.parametrize("group", ["tenant", None])
def test_wait_continues_after_a_throttle(dsn, queue, server, group):
    queue.push("ask", group=group)
    let_jobs_wait()
    run_due_jobs(dsn, lambda job, payload: job.throttle(0) if job.deliveries < 3 else None)
    assert reported_wait(server) >= WAIT


@pytest.mark.parametrize("ending", ["release", "manual retry"])
def test_next_attempt_has_its_own_wait(dsn, queue, server, ending):
    job_id = queue.push("ask", group="tenant")
    let_jobs_wait()
    queue.reserve().throttle(0)
    job = eventually(queue.reserve)
    due = time.time()
    if ending == "release":
        job.release()
    else:
        job.fail("refused")
        queue.retry(job_id)
    run_due_jobs(dsn)
    longest = time.time() - due + ROUNDING
    assert reported_wait(server) <= longest


def test_stored_step_ends_the_wait_of_a_throttled_job(dsn, queue):
    def handler(job, payload):
        job.step("first page", lambda: None)
        job.throttle(3600)

    queue.push("ask")
    let_jobs_wait()
    started = time.time()
    run_due_jobs(dsn, handler)
    assert 0 <= oldest_due(dsn)[0] <= time.time() - started + ROUNDING


# ---- the oldest due job ---------------------------------------------------------------------------


@pytest.mark.parametrize("group", ["tenant", None])
@pytest.mark.parametrize("delay", [0, 3600])
def test_throttled_job_keeps_its_age(dsn, queue, group, delay):
    queue.limit("default", arg="customer=7", concurrency=1)
    queue.push("ask", group=group)
    let_jobs_wait()
    queue.reserve().throttle(delay)
    assert oldest_due(dsn)[0] >= WAIT


@pytest.mark.parametrize("group", ["tenant", None])
def test_status_and_prometheus_report_jobs_behind_a_throttle(dsn, queue, server, group):
    first, second = (queue.push("ask", group=group) for _ in range(2))
    queue.reserve().throttle(3600)
    queue.cancel(first)
    assert queue.reserve() is None
    let_jobs_wait()

    assert queue.find(second).blocked_by == "throttled"
    status = command(dsn, "status", f"--max-age={WAIT}s")
    assert status.returncode == 3 and "a handler has throttled" in status.stdout + status.stderr
    assert command(dsn, "status").returncode == 0
    samples = await_sample(server)
    assert samples['oldest_due_age_seconds{queue="default"}'] >= WAIT
    assert 'oldest_due_info{queue="default",waiting_for="throttled"}' in samples


@pytest.mark.parametrize(
    ("selector", "value"),
    [("group", "tenant"), ("group", "ten*"), ("name", "ask"), ("tag", "a"), ("arg", "customer=7")],
)
def test_another_pause_excuses_throttled_jobs(dsn, queue, selector, value):
    for _ in range(2):
        queue.push("ask", {"customer": 7}, group="tenant", tags=["a"])
    queue.reserve().throttle(3600)
    assert queue.reserve() is None
    assert oldest_due(dsn)[1] == "throttled"
    queue.pause("default", **{selector: value})
    assert oldest_due(dsn) == (None, None)


@pytest.mark.parametrize(("refused", "cause"), [(3, "throttled"), (1, "queue_rate")])
def test_throttling_is_the_cause_if_it_ends_most_attempts(dsn, queue, refused, cause):
    """The refused requests use up the rate limit, which then holds the jobs."""
    queue.limit("default", rate=4, per=3600)
    for number in range(8):
        queue.push("ask", group=f"tenant:{number}")
    with Queue(dsn) as consumer:
        for number in range(4):
            job = eventually(consumer.reserve)
            if number < refused:
                job.throttle(0.01)
            else:
                job.done()
    let_jobs_wait()
    assert queue.reserve() is None
    assert oldest_due(dsn)[1] == cause


def test_quota_is_the_cause_for_the_jobs_behind_a_large_one(dsn, queue, server):
    """Rule U12."""
    queue.limit("default", quota=100, per=3600)
    queue.push("ask", cost=60, priority=2)
    queue.push("ask", cost=1)  # the oldest waiting job, which would fit
    queue.push("ask", cost=60, priority=1)
    eventually(queue.reserve).done()
    assert queue.reserve() is None
    let_jobs_wait()
    assert oldest_due(dsn)[1] == "queue_quota"
    status = command(dsn, "status", "--max-age=0.1")
    assert status.returncode == 3 and "quota is used up" in status.stdout + status.stderr
    assert 'oldest_due_info{queue="default",waiting_for="queue_quota"}' in await_sample(server)
