# SPDX-License-Identifier: MIT
"""A step's own timeout replaces the job's while it runs, in every kind of worker (rule S3)."""
import asyncio
import time

import pytest

from jobqueue import Queue, Worker


def sleep_in_step(job, payload):
    job.using(timeout=payload["timeout"], tries=2).step("slow", time.sleep, payload["inside"])
    time.sleep(payload["after"])


async def await_in_step(job, payload):
    steps = job.using(timeout=payload["timeout"], tries=2)
    await steps.astep("slow", asyncio.sleep, payload["inside"])
    await asyncio.sleep(payload["after"])


@pytest.fixture(params=["inline", "child", "concurrent"])
def run(request, tmp_path):
    """Runs one job until it is dead, and returns its reason and its step."""

    def run(job_timeout, **payload):
        id = queue.push("job", payload, timeout=job_timeout, tries=1, backoff=0)
        while queue.find(id).state != "dead":  # an inline worker stops after a timeout
            worker = Worker(queue, processes=int(request.param != "inline"), output="quiet")
            if request.param == "concurrent":
                worker.handle("job", await_in_step)
            else:
                worker.handle("job", sleep_in_step)
            worker.run(stop_when_empty=True, async_concurrency=2)
        (step,) = queue.steps(id)
        return queue.find(id).reason, step

    with Queue(f"sqlite:{tmp_path}/queue.db") as queue:
        yield run


@pytest.mark.parametrize("job_timeout", [0, 3600])
def test_a_step_times_out_before_its_job_would(run, job_timeout):
    reason, step = run(job_timeout, timeout=0.1, inside=3600, after=0)
    assert (reason, step.state, step.error_class) == ("timed_out", "failed", "timed_out")
    assert "0.1 s" in step.error_message


@pytest.mark.slow
@pytest.mark.parametrize("timeout", [0, 3600])
def test_a_step_may_outlast_the_timeout_of_its_job(run, timeout):
    reason, step = run(2, timeout=timeout, inside=2.5, after=3600)
    assert (reason, step.state) == ("timed_out", "done")
