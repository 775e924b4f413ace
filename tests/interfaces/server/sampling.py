# SPDX-License-Identifier: MIT
"""Helpers for tests of the routes that the server answers from its periodic sample of the store."""
from __future__ import annotations

import sqlite3
import subprocess
import time
from collections.abc import Callable
from contextlib import closing
from typing import Any

from serving import PROGRAM, Server

# Counters in SQLite's metrics table. RUNS and WAITS are the first buckets of the histograms.
DONE, FAILED, RUN_SUM, RUNS, WAITS = 3, 4, 0, 11, 35  # see jobq__metrics_counter
HANDED_OVER = 9


def eventually(check: Callable[[], Any]) -> Any:
    """Returns the first true result. The server samples less often on a busy machine."""
    deadline = time.monotonic() + 120
    while not (result := check()):
        assert time.monotonic() < deadline, "the condition was not met within two minutes"
        time.sleep(0.1)
    return result


def scrape(server: Server) -> dict[str, float]:
    """Maps each sample's name and labels, without the prefix "jobqueue_", to its value."""
    reply = server.request("GET", "/metrics")
    assert reply.status == 200, reply.text
    samples = [line.rpartition(" ") for line in reply.text.split("\n") if line[:1] not in "#"]
    return {name.removeprefix("jobqueue_"): float(value) for name, _, value in samples}


def await_sample(server: Server) -> dict[str, float]:
    """Scrapes until the server has a complete sample that began after this call."""
    start = time.time()

    def check() -> dict[str, float] | None:
        before = time.time()
        samples = scrape(server)
        return samples if before - samples.get("sample_age_seconds", before) > start else None

    return eventually(check)


def work(dsn: str, queue: str, command: str = "true") -> None:
    """Runs a worker until the queue is empty."""
    options = [f"--dsn={dsn}", f"--queue={queue}", f"--exec={command}", "--processes=1"]
    subprocess.run([PROGRAM, "work", *options, "--stop-when-empty"], check=True, timeout=120)


def set_metrics(dsn: str, queue: str, minute: int, counters: dict[int, int]) -> None:
    """Writes to a SQLite store directly, because the API cannot record metrics in the past."""
    path = dsn.removeprefix("sqlite://").partition("?")[0]
    with closing(sqlite3.connect(path, timeout=60)) as database, database:
        for counter, value in counters.items():
            key = (queue, minute * 60000, bytes([counter // 4]))
            database.execute(
                "INSERT OR IGNORE INTO jobqueue_activity VALUES (3, ?, ?, ?, 1, 0, 0, 0, 0, 0, x'')",
                key,
            )
            database.execute(
                f"UPDATE jobqueue_activity SET sum{counter % 4 + 1} = ? "
                "WHERE kind = 3 AND (queue, at, label) = (?, ?, ?)",
                (value, *key),
            )


def set_backlog(dsn: str, queue: str, minute: int, jobs: int) -> None:
    path = dsn.removeprefix("sqlite://").partition("?")[0]
    with closing(sqlite3.connect(path, timeout=60)) as database, database:
        database.execute(
            "INSERT INTO jobqueue_activity VALUES (2, ?, ?, x'', 1, 0, 0, 0, 0, ?, x'')",
            (queue, minute * 60000, jobs),
        )


def current_minute() -> int:
    return int(time.time() // 60)
