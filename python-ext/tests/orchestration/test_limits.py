# SPDX-License-Identifier: MIT
"""Tests limit(), remove_limit(), limits() and JobInfo.blocked_by (rules U1, U4, U7)."""
from __future__ import annotations

import asyncio
from datetime import timedelta
from unittest.mock import ANY

import pytest

from jobqueue import Queue, Worker


def test_sets_lists_and_removes_limits() -> None:
    queue = Queue("memory:")
    queue.limit("sync", "shop:1", rate=100, per=timedelta(minutes=1), weight=3, ordered=False)
    assert queue.limits() == [
        {
            "queue": "sync",
            "group": "shop:1",
            "name": None,
            "tag": None,
            "arg": None,
            "concurrency": None,
            "rate": 100,
            "quota": None,
            "per": 60.0,
            "weight": 3,
            "ordered": False,
            "concurrency_used": 0,
            "rate_used": 0,
            "quota_used": None,
            "unreadable": False,
            "set_by": ANY,
            "set_at": ANY,
            "note": None,
        }
    ]
    assert queue.limits("other") == []
    assert queue.remove_limit("sync") is False
    assert asyncio.run(queue.aremove_limit("sync", group="shop:1")) is True
    assert queue.limits() == []


def test_inline_worker_obeys_a_rate() -> None:
    queue = Queue("memory:")
    queue.limit("default", rate=2, per=60)
    worker = Worker(queue, processes=0)
    worker.handle("a", lambda job, payload: None)
    ids = [queue.push("a", None) for _ in range(3)]
    assert [worker.run_next() for _ in ids] == [True, True, False]
    info = queue.find(ids[2])
    assert info and info.blocked_by == "queue_rate" and info.blocked_until
    assert info.blocked_until - info.enqueued_at >= timedelta(seconds=60)
    queue._advance_time(61)
    assert worker.run_next()


def test_rejects_impossible_limits() -> None:
    queue = Queue("memory:")
    with pytest.raises(ValueError, match="at least one of"):
        queue.limit("sync")
    with pytest.raises(ValueError, match="requires a rate"):
        queue.limit("sync", concurrency=1, per=60)
    with pytest.raises(TypeError, match="concurrency: expected a number"):
        queue.limit("sync", concurrency="2")  # type: ignore[arg-type]
    assert queue.limits() == []
