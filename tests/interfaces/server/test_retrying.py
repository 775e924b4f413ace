# SPDX-License-Identifier: MIT
"""The count and the list of retrying jobs follow each change of a job (rule F7)."""
from __future__ import annotations

import subprocess

import pytest
from openapi import Api
from sampling import eventually
from serving import PROGRAM
from stores import STORES

from jobqueue import Queue, Worker

pytestmark = pytest.mark.parametrize("dsn", STORES, indirect=True)


def retrying(queue, name="default"):
    ids = sorted(job.id for job in queue.jobs(queue=name, state="retrying"))
    assert queue.stats(name).retrying == len(ids)
    return ids


def push_and_fail(queue, id, delay=0, **options):
    queue.push("mail", id=id, tries=5, **options)
    queue.reserve().retry(delay, TypeError("broken"))


def work(queue, handler):
    Worker(queue, processes=0, output="quiet").handle("mail", handler).run(stop_when_empty=True)


def test_the_list_reads_only_the_retrying_jobs(queue, serve):
    push_and_fail(queue, "delayed", 900)
    queue.push("mail", id="blocked", tries=5, group="g")
    blocked = queue.reserve()
    push_and_fail(queue, "ready")
    queue.pause("default", group="g")
    blocked.retry(0, TypeError("broken"))
    queue.push_many([("mail", None)] * 200)
    api = Api(serve())
    page = api.get("jobs", state="retrying")
    assert page["scanned"] == 3
    assert {job["id"]: (job["state"], job["blocked_by"]) for job in page["jobs"]} == {
        "ready": ("ready", None),
        "delayed": ("delayed", None),
        "blocked": ("blocked", "paused"),
    }
    assert sorted(api.job_ids(state="retrying", limit=1)) == retrying(queue)
    eventually(lambda: api.get("overview")["totals"]["retrying"] == 3)
    assert api.get("queues")["queues"][0]["retrying"] == 3


def test_a_running_or_completed_retry_is_not_retrying(queue):
    for options in ({}, {"unique": "k"}, {"track": True}):
        push_and_fail(queue, "a", **options)
        assert retrying(queue) == ["a"]
        reservation = queue.reserve()
        assert retrying(queue) == []
        reservation.delete()
        assert retrying(queue) == []


def test_a_job_that_is_removed_or_starts_afresh_is_not_retrying(queue):
    for id in ("cancelled", "cleared", "deleted", "replaced"):
        push_and_fail(queue, id, 900, unique=id, tags=[id])
    queue.cancel("cancelled")
    queue.delete(state="delayed", tag="deleted")
    queue.push("mail", unique="replaced", on_duplicate="replace")
    assert retrying(queue) == ["cleared"]
    queue.retry(["cancelled"])
    assert retrying(queue) == ["cleared"]
    queue.clear("default")
    assert retrying(queue) == []


def test_a_failed_step_is_retrying_during_its_backoff(queue):
    queue.push("mail", id="a", tries=5, backoff=900)
    work(queue, lambda job, payload: job.step("send", lambda: 1 / 0))
    assert retrying(queue) == ["a"]
    queue.retry(state="retrying")
    assert retrying(queue) == []


def test_a_sleeping_job_is_not_retrying(queue):
    push_and_fail(queue, "a")
    work(queue, lambda job, payload: job.sleep("wait", 900))
    assert retrying(queue) == []


def test_a_copy_has_the_retrying_jobs(dsn, queue, tmp_path):
    source = Queue(f"sqlite://{tmp_path}/source.db")
    push_and_fail(source, "a")
    source.push("mail")
    source.close()
    subprocess.run([PROGRAM, "copy", f"sqlite://{tmp_path}/source.db", dsn], check=True)
    assert retrying(queue) == ["a"]


def test_a_moved_job_is_retrying_in_its_new_queue(dsn, queue):
    push_and_fail(queue, "delayed", 900)
    push_and_fail(queue, "ready")
    subprocess.run([PROGRAM, "move", f"--dsn={dsn}", "delayed", "ready", "--to=other"], check=True)
    assert (retrying(queue), retrying(queue, "other")) == ([], ["delayed", "ready"])
