# SPDX-License-Identifier: MIT
"""Limits, schedules and flows keep their guarantees while workers are killed and frozen at random.

application.py runs the workload and writes a ledger. The checks below use only that ledger, and
not the library's own counters. JOBQUEUE_TEST_FAULTS sets the number of faults per store.
"""
from __future__ import annotations

import json
import os
import subprocess
import sys
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import accumulate
from pathlib import Path
from typing import Any

import application
import pytest
from cluster import redis_cluster
from seeds import get_seed
from stores import STORES, fresh_store

FAULTS = int(os.environ.get("JOBQUEUE_TEST_FAULTS", 200))
Entry = dict[str, Any]


class Ledger:
    def __init__(self, path: Path) -> None:
        self.events: dict[str, list[Entry]] = defaultdict(list)
        for entry in map(json.loads, path.read_text().splitlines()):
            self.events[entry["event"]].append(entry)
        self.cancelled = {entry["id"] for entry in self.events["cancel"]}
        self.cancelled_flows = {
            flow["flow"] for flow in self.events["flow"] if flow["id"] in self.cancelled
        }
        self.starts = self.events["start"]

    def completed_attempts(self) -> list[Entry]:
        """Returns the attempts whose outcome the store accepted, with their `end` times.

        These had a valid lease from start to end. Limits cannot restrain the others, because a
        frozen worker may resume a handler after its job was given to another worker.
        """
        ends = {(end["id"], end["fence"]): end["time"] for end in self.events["end"]}
        by_job = defaultdict(list)
        for start in sorted(self.starts, key=lambda start: start["fence"]):
            by_job[start["id"]].append(start)
        completed = []
        for attempts in by_job.values():
            for attempt, following in zip(attempts, [*attempts[1:], None]):
                if following:
                    is_accepted = following["failures"] > attempt["failures"]
                else:
                    is_accepted = (
                        attempt["id"] not in self.cancelled
                        and attempt.get("flow") not in self.cancelled_flows
                    )
                if is_accepted and (end := ends.get((attempt["id"], attempt["fence"]))):
                    completed.append(attempt | {"end": end})
        return sorted(completed, key=lambda attempt: attempt["time"])


def peak_concurrency(attempts: list[Entry]) -> int:
    changes = [(a["time"], 1) for a in attempts] + [(a["end"], -1) for a in attempts]
    return max(accumulate(change for _, change in sorted(changes)))


def check_limits(ledger: Ledger) -> None:
    by_limit = defaultdict(list)
    for attempt in ledger.completed_attempts():
        by_limit[attempt.get("limit")].append(attempt)
    slots = dict.fromkeys(application.SHOPS, application.SHOP_CONCURRENCY)
    slots |= {"capped": application.QUEUE_CONCURRENCY, "ordered": 1}
    for limit, allowed in slots.items():
        assert peak_concurrency(by_limit[limit]) <= allowed, limit
    numbers = [attempt["number"] for attempt in by_limit["ordered"]]
    assert numbers == sorted(numbers)
    # No slot has leaked: at the end, each limit let all of its probes run at once.
    assert Counter(probe["limit"] for probe in ledger.events["probed"]) >= Counter(slots)


class RateLimitNotReached(AssertionError):
    """The rate limit held, but too few jobs completed to put it to the test."""


def check_rate(ledger: Ledger) -> None:
    attempts = [attempt for attempt in ledger.completed_attempts() if attempt.get("limit") == "api"]
    attempts.sort(key=lambda attempt: attempt["ready"])
    last_fault = max(fault["time"] for fault in ledger.events["kill"] + ledger.events["freeze"])
    held_back = 0
    for i in range(len(attempts) - application.RATE):
        *allowed, following = window = attempts[i : i + application.RATE + 1]
        begin = allowed[0]["ready"]
        # A freeze can delay a handler for any time after its start was counted. The count must have
        # been made between the moment when the job became ready and the handler's first statement.
        assert max(a["started"] for a in window) - begin >= application.RATE_SECONDS
        held_back += (
            allowed[0]["time"] < last_fault
            and max(a["started"] for a in allowed) - begin < application.RATE_SECONDS
            and following["enqueued"] < begin
        )
    # During the faults, a period used all of its starts while another job was waiting.
    print("jobs held back by the rate limit:", held_back)
    if held_back == 0:
        raise RateLimitNotReached("the workload did not reach the rate limit")


def count_enqueues(starts: list[Entry]) -> int:
    """Counts the jobs behind these deliveries. A job pushed again under its id has a new time."""
    return len({(start["id"], start["enqueued"]) for start in starts})


def check_ticks(ledger: Ledger) -> None:
    ticks = defaultdict(list)
    for start in ledger.starts:
        if start["kind"] == "tick":
            ticks[json.dumps(start["context"], sort_keys=True)].append(start)  # schedule and time
    assert len(ticks) > FAULTS * application.SECONDS_PER_FAULT
    assert {count_enqueues(starts) for starts in ticks.values()} == {1}


def check_flows(ledger: Ledger) -> None:
    for flow in ledger.events["flow"]:
        starts = [start for start in ledger.starts if start.get("flow") == flow["flow"]]
        counts = {
            kind: count_enqueues([start for start in starts if start["kind"] == kind])
            for kind in ("member", "then", "catch", "finally")
        }
        if flow["flow"] in ledger.cancelled_flows:
            assert counts["member"] <= 4 and counts["then"] <= 1 and counts["catch"] <= 1, flow
            assert counts["finally"] == 1, flow
        else:
            assert counts == {
                "member": 4,
                "then": 1,
                "catch": int(flow["has_failure"]),
                "finally": 1,
            }, flow


@contextmanager
def new_store(store: str, directory: Path) -> Iterator[str]:
    yield from redis_cluster() if store == "redis-cluster" else fresh_store(store, directory)


def run_and_check(store: str, directory: Path, seconds_per_fault: float) -> None:
    directory.mkdir()
    with new_store(store, directory) as dsn:
        arguments = map(str, [dsn, directory, FAULTS, get_seed(), seconds_per_fault])
        process = subprocess.run([sys.executable, application.__file__, *arguments])
    process.check_returncode()
    ledger = Ledger(directory / "ledger")
    print({event: len(entries) for event, entries in ledger.events.items()})

    assert len(ledger.events["kill"]) + len(ledger.events["freeze"]) == FAULTS
    pushed = {entry["id"] for entry in ledger.events["pushed"]}
    assert pushed - ledger.cancelled <= {end["id"] for end in ledger.events["end"]}
    check_limits(ledger)
    check_ticks(ledger)
    check_flows(ledger)
    check_rate(ledger)  # last, so that RateLimitNotReached cannot hide a violation


@pytest.mark.slow
@pytest.mark.parametrize("store", [*STORES, "redis-cluster"])
def test_guarantees_hold_under_kills_and_freezes(store: str, tmp_path: Path) -> None:
    try:
        run_and_check(store, tmp_path / "fast", application.SECONDS_PER_FAULT)
    except RateLimitNotReached:
        # On a busy machine, workers complete fewer jobs between these faults than the limit allows.
        run_and_check(store, tmp_path / "slow", 4 * application.SECONDS_PER_FAULT)
