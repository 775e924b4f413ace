# SPDX-License-Identifier: MIT
"""The workers and producers of test_upgrade.py. LD_LIBRARY_PATH selects their library.

Usage: application.py work|produce DSN LEDGER VERSION

Each process appends what it does to LEDGER, one JSON object per line, and stops on SIGTERM.
"""
from __future__ import annotations

import itertools
import json
import os
import signal
import sys
import time
from typing import Any

from jobqueue import Job, Queue, Worker

QUEUES = ["main", "other"]
SHOP_CONCURRENCY = 2


def log(event: str, **fields: Any) -> None:
    entry = {"event": event, "version": VERSION, "time": time.monotonic(), **fields}
    with open(LEDGER, "a") as ledger:
        ledger.write(json.dumps(entry) + "\n")


def work(job: Job, payload: dict[str, Any]) -> None:
    started = time.monotonic()
    if payload["kind"] == "retried" and job.failures == 0:
        raise RuntimeError("fails on purpose")
    time.sleep(0.02 if payload["kind"] == "shop" else 0)
    log("ran", **payload, started=started)


def tick(job: Job, payload: None) -> None:
    log("tick", at=job.context["scheduled_at"])


def order(job: Job, payload: dict[str, Any]) -> None:
    """Stays suspended between its steps until the test has replaced all workers."""

    def reserve() -> str:
        log("reserved", **payload, id=job.id)
        return payload["key"]

    assert job.step("reserve", reserve) == payload["key"]
    job.wait_for("go")
    job.step("ship", lambda: log("ran", **payload))


def run_worker(queue: Queue) -> None:
    worker = Worker(queue, processes=3, output="quiet", tries=2, backoff=0.05)
    worker.handle("work", work).handle("tick", tick).handle("order", order).run(QUEUES)


def push_round(queue: Queue, number: int) -> None:
    def payload(kind: str, index: int = 0) -> dict[str, Any]:
        fields = {"kind": kind, "producer": os.getpid(), "number": number}
        fields["key"] = f"{os.getpid()}-{number}-{kind}-{index}"
        log("pushed", **fields)
        return fields

    def member(kind: str, index: int = 0, name: str = "work") -> tuple[str, Any, dict[str, str]]:
        return name, payload(kind, index), {"queue": QUEUES[index % 2]}

    queue.push("work", payload("tracked"), queue="other", track=True)
    queue.push("work", payload("delayed"), queue="other", delay=0.5)
    queue.push("work", payload("retried"), queue="other", track=True)
    queue.push("work", payload("ordered"), queue="main", group=f"ordered:{os.getpid()}")
    for index in range(2 * SHOP_CONCURRENCY):
        queue.push("work", payload("shop", index), queue="main", group="shop")
    queue.batch([member("member", 0), member("member", 1)], then=member("callback"))
    queue.chain([member("order", name="order"), member("after-order", 1)])


def run_producer(queue: Queue) -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    # Every release of an application declares these again.
    queue.limit("main", "shop", concurrency=SHOP_CONCURRENCY)
    queue.limit("main", "ordered:*", ordered=True)
    queue.schedule("tick", "tick", queue="main", every=1, missed="all")
    for number in itertools.count():
        push_round(queue, number)
        # Waits for the workers, so that a slow machine builds no backlog.
        while not (is_stopped := signal.sigtimedwait([signal.SIGTERM], 0.2)):
            if sum(stats.ready + stats.blocked for stats in map(queue.stats, QUEUES)) < 5:
                break
        if is_stopped:
            return


if __name__ == "__main__":
    ROLE, DSN, LEDGER, VERSION = sys.argv[1:]
    {"work": run_worker, "produce": run_producer}[ROLE](Queue(DSN))
