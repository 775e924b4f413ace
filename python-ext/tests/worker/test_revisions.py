# SPDX-License-Identifier: MIT
"""Tests the retries that replace a job's payload, as those of Celery and Symfony do (rule E4)."""
from __future__ import annotations

import pytest
from conftest import Program

from jobqueue import PayloadError, Queue

MODES = {
    "pool": ("", 1, {}),
    "inline": ("", 0, {}),
    "concurrent": ("async ", 1, {"async_concurrency": 4}),
}


@pytest.mark.parametrize("mode", MODES)
def test_a_worker_retries_the_same_job_with_each_new_payload(program: Program, mode: str) -> None:
    keyword, processes, options = MODES[mode]
    id = program.queue.push("grow", "x", tags=["a"], priority=3, context={"k": "v"})
    run = program.run(
        f"""
        @on("grow")
        {keyword}def grow(job, text):
            record(job.id, job.attempt, len(text))
            if job.attempt < 3:
                job._revise(("grow", text * 800, dict()))
            raise KeyError(job.attempt)
        """,
        processes=processes,
        **options,
        stop_when_empty=False,
        max_jobs=3,
    )
    assert run.records() == [[id, 1, 1], [id, 2, 800], [id, 3, 640_000]]
    job = run.dead("grow")
    assert [attempt["message"] for attempt in job.history] == ["1", "2", "3"]
    assert (job.attempt, job.priority, job.context) == (3, 3, {"k": "v"})
    assert job.options == {"tags": ["a"]}


def test_a_crash_discards_both_the_revision_and_its_outcome(program: Program) -> None:
    program.queue.push("crash", "old")
    run = program.run(
        """
        @on("crash")
        def crash(job, payload):
            job._revise(("crash", "new", {}))
            job.release(600, error=KeyError())
            os.kill(os.getpid(), signal.SIGKILL)
        """
    )
    assert (run.dead("crash").reason, run.dead("crash").payload) == ("crashed", "old")


def test_a_reserved_job_takes_the_given_options(queue: Queue) -> None:
    id = queue.push("mail", "old", tries=1, unique="key", tags=["a"])
    job = queue.reserve()
    job._revise(("mail", "new", {"priority": 8, "group": "shop", "tags": ["b"], "timeout": 7}))
    assert queue.find(id).payload == "old"
    job.retry(0)
    job = queue.reserve()
    assert (job.id, job.payload, round(job.remaining()), job.tags) == (id, "new", 7, ["b"])
    assert (queue.find(id).group, queue.find(id).priority) == ("shop", 8)
    assert queue.push("mail", unique="key") == id


def test_a_pause_holds_a_retry_that_now_matches_it(queue: Queue) -> None:
    queue.pause("default", tag="b")
    id = queue.push("mail", group="shop")
    job = queue.reserve()
    job._revise(("mail", None, {"tags": ["b"]}))
    job.retry(0)
    assert queue.reserve() is None
    queue.resume("default", tag="b")
    assert queue.reserve().id == id


def test_a_revision_must_not_exceed_max_payload(queue: Queue) -> None:
    queue.push("mail")
    with pytest.raises(PayloadError, match="max_payload"):
        queue.reserve()._revise(("mail", "x" * 2**20, {}))


@pytest.mark.parametrize(("options", "cost"), [({}, 5), ({"cost": 8}, 8), ({"cost": 0}, 0)])
def test_a_retry_keeps_its_cost_unless_it_gives_another(
    queue: Queue, options: dict[str, int], cost: int
) -> None:
    """Rules E4 and U12."""
    id = queue.push("ask", cost=5)
    job = queue.reserve()
    job._revise(("ask", None, options))
    job.retry(0)
    assert queue.find(id).options["cost"] == cost
