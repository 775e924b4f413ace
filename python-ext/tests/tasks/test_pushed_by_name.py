# SPDX-License-Identifier: MIT
"""A task whose job is pushed by name, as another language does it."""
from __future__ import annotations

from typing import Any

import pytest

from conftest import Program
from jobqueue import Queue, Worker, task

TASKS = """
@task("summarize", group="tenant", track=True)
def summarize(tenant: int) -> None: ...

@task("parent")
def parent(job: Job) -> None:
    job.call("child", "summarize", {"tenant": 7}, group="tenant:7")

worker.register(summarize, parent)
"""
LACKS_GROUP = 'note: a job "summarize" was pushed without the group'
LACKS_TRACK = 'note: a job "summarize" was pushed without the option track'


@pytest.mark.parametrize("payload", [None, {}, []])
def test_an_empty_payload_stands_for_no_arguments(queue: Queue, payload: Any) -> None:
    """Rule A3: PHP stores an empty array as a list."""

    @task("count")
    def count(start: int = 5) -> int:
        return start

    id = queue.push("count", payload, track=True)
    assert Worker(queue, tasks=[count]).run_next()
    assert queue.wait(id, 0) == 5


@pytest.mark.parametrize("processes", [0, 2])
def test_a_missing_group_or_track_is_noted_once(program: Program, processes: int) -> None:
    """Rule G6."""
    for options in {"track": True}, {"track": True}, {}, {}:
        program.queue.push("summarize", {"tenant": 7}, **options)
    err = program.run(TASKS, processes=processes).err
    assert (err.count(LACKS_GROUP), err.count(LACKS_TRACK)) == (1, 1)
    assert '"tenant:VALUE"' in err


def test_a_missing_cost_is_noted_once(program: Program) -> None:
    tasks = """
@task("ask", cost="tokens")
def ask(tokens: int) -> None: ...

worker.register(ask)
"""
    program.queue.push("ask", {"tokens": 7}, cost=0)
    assert "note:" not in program.run(tasks).err
    program.queue.push_many([("ask", {"tokens": 7})] * 2)
    assert program.run(tasks).err.count('note: a job "ask" was pushed without the cost') == 1


def test_a_limit_of_the_queue_does_not_hide_a_missing_group(program: Program) -> None:
    program.queue.limit("default", concurrency=1)
    program.queue.push("summarize", {"tenant": 7})
    assert LACKS_GROUP in program.run(TASKS).err


def test_a_job_that_has_its_options_gets_no_note(program: Program) -> None:
    program.queue.push("summarize", {"tenant": 7}, group="tenant:7", track=True)
    program.queue.push("parent")  # it gets its child's result without `track`
    run = program.run(TASKS, stop_when_empty=False, max_jobs=4)
    assert "note:" not in run.err and run.out.count("Processed: summarize") == 2


def test_keep_done_replaces_track(program: Program) -> None:
    program.queue.push("summarize", {"tenant": 7}, group="tenant:7")
    assert "note:" not in program.run(TASKS, keep_done=60).err


def test_the_declared_sensitive_arguments_are_hidden(queue: Queue) -> None:
    """Rules G6 and P4."""
    task("enroll", sensitive=["ssn"])(lambda user, ssn: None)
    payload = {"user": 7, "ssn": "078-05-1120"}
    queue.push("enroll", payload)
    queue.push_many([("enroll", payload)])
    queue.batch([("enroll", payload)])
    assert [job.arguments for job in queue.jobs()] == [{"user": 7}] * 3


def test_each_version_has_its_own_sensitive_arguments(queue: Queue) -> None:
    task("verify", sensitive=["a"])(lambda a, b: None)
    task("verify", sensitive=["b"], version=2)(lambda a, b: None)
    for version in 1, 2:
        queue.push("verify", {"a": 1, "b": 2}, version=version)
    assert {job.version: job.arguments for job in queue.jobs()} == {1: {"b": 2}, 2: {"a": 1}}
