# SPDX-License-Identifier: MIT
"""Rescheduling jobs on the command line and through the HTTP API (rule F14)."""
from __future__ import annotations

import json
import os
import subprocess
from datetime import datetime, timezone
from typing import Any

import pytest
from openapi import Api
from serving import PROGRAM, Server

from jobqueue import JobInfo, Queue, Worker

YEAR = datetime.now(timezone.utc).year + 2
NEW_YEAR = datetime(YEAR, 1, 1, tzinfo=timezone.utc)


def reschedule(dsn: str, *arguments: str, status: int = 0) -> str:
    result = subprocess.run(
        [PROGRAM, "reschedule", *arguments, f"--dsn={dsn}"],
        env=os.environ | {"TZ": "CET-1"},
        capture_output=True,
        text=True,
    )
    assert result.returncode == status, result.stdout + result.stderr
    return result.stdout + result.stderr


def find(queue: Queue, id: str) -> JobInfo:
    job = queue.find(id)
    assert job
    return job


@pytest.fixture
def parent(queue: Queue) -> str:
    """Has two waiting child jobs, and a third that holds the slot of an ordered group."""
    queue.limit("default", "shop", ordered=True)
    children = [("child", None, {"delay": 3600})] * 2 + [("child", None, {"group": "shop"})]
    worker = Worker(queue, processes=0, output="quiet", tries=2, backoff=3600)
    worker.handle("parent", lambda job, _: job.call_all("children", children))
    worker.handle("child", lambda job, _: 1 / 0)
    id = queue.push("parent")
    while worker.run_next():
        pass
    return id


@pytest.mark.parametrize(
    "time", [f"{YEAR}-01-01T00:00:00Z", f"{YEAR}-01-01 01:00", f"@{NEW_YEAR.timestamp():.0f}"]
)
def test_command_sets_a_time(dsn: str, queue: Queue, time: str) -> None:
    id = queue.push("a", priority=3)
    assert reschedule(dsn, id[-8:], f"--at={time}").startswith("1 rescheduled\n")
    assert (find(queue, id).available_at, find(queue, id).priority) == (NEW_YEAR, 3)


def test_command_takes_zeros(dsn: str, queue: Queue) -> None:
    id = queue.push("a", priority=3, delay=3600)
    reschedule(dsn, id, "--priority=0", "--delay=0")
    assert (find(queue, id).state, find(queue, id).priority) == ("ready", 0)


def test_command_counts_child_jobs(dsn: str, parent: str) -> None:
    output = reschedule(dsn, parent, "--priority=9")
    assert output == "1 rescheduled (2 child jobs took the priority, 1 refused it)\n"
    report = json.loads(reschedule(dsn, parent, "--priority=8", "--json"))
    assert [report[key] for key in ("rescheduled", "children", "skipped_children")] == [1, 2, 1]


def test_command_fails_if_it_skips_a_job(dsn: str, queue: Queue, parent: str) -> None:
    output = reschedule(dsn, parent, queue.push("a"), "--delay=1h", status=1)
    assert "1 rescheduled, 1 skipped" in output and "change only its priority" in output


@pytest.mark.parametrize(
    "options, message",
    [
        ([], "needs priority, delay or at"),
        (["--priority=10"], 'from 0 to 9, got "10"'),
        (["--delay=-1"], 'got "-1"'),
        (["--at=tomorrow"], 'got "tomorrow"'),
        (["--delay=1", "--at=@1"], "not both"),
        (["--priority=1", "--queue=default"], "--queue"),
    ],
)
def test_command_rejects_invalid_options(
    dsn: str, queue: Queue, options: list[str], message: str
) -> None:
    assert message in reschedule(dsn, queue.push("a"), *options, status=2)


def test_api_sets_a_priority_and_a_time(server: Server, queue: Queue) -> None:
    api, id = Api(server), queue.push("a")
    api.post("jobs/{id}/reschedule", id, priority=4, at=f"{YEAR}-01-01T01:00:00+01:00")
    assert (find(queue, id).available_at, find(queue, id).priority) == (NEW_YEAR, 4)
    api.post("jobs/{id}/reschedule", id, delay=0)
    assert (find(queue, id).state, find(queue, id).priority) == ("ready", 4)


def test_api_counts_child_jobs(server: Server, parent: str) -> None:
    reply = Api(server).post("jobs/{id}/reschedule", parent, priority=9)
    assert [reply[key] for key in ("affected", "children", "skipped_children")] == [1, 2, 1]


@pytest.mark.parametrize(
    "query, status",
    [({}, 400), ({"priority": 10}, 400), ({"at": "noon"}, 400), ({"delay": 0}, 409)],
)
def test_api_refusals(server: Server, parent: str, query: Any, status: int) -> None:
    assert Api(server).request("POST", "jobs/{id}/reschedule", parent, **query).status == status


def test_api_does_not_find_an_unknown_id(server: Server) -> None:
    assert Api(server).request("POST", "jobs/{id}/reschedule", "typo", delay=0).status == 404
