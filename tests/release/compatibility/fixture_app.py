# SPDX-License-Identifier: MIT
"""The application whose stores are kept: its handlers, and the jobs that it leaves behind.

`fixture_app.py DSN` fills an empty store. The handlers must keep working for the jobs of every
release, so only add to them.
"""
from __future__ import annotations

import math
import os
import subprocess
import sys
import time
from datetime import UTC, date, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any

from dumps import set_clock
from jobqueue import Job, Queue, Step, StepFailed, Worker, task

HOUR = 3600
VALUES = {
    "nil": None,
    "booleans": [True, False],
    "integers": [0, -1, 128, 65536, -(2**63), 2**63 - 1, 2**64 - 1],
    "doubles": [1.0, -0.0, 0.1, math.inf, math.nan],
    "strings": ["", "é 💥", "'\"\\\0\r\n"],
    "bytes": b"\xff\x00\x80",
    "empty": [[], {}],
    "map": {7: "integer key", "nested": {"list": [1, [2]]}},
    "timestamp": datetime(2001, 2, 3, 4, 5, 6, 789012, UTC),
}

# What the handlers have done, in order.
ledger: list[str] = []


class Declined(Exception):
    pass


def record(line: str, result: Any = None) -> Any:
    ledger.append(line)
    return result


def run_php(dsn: str, command: str) -> list[str]:
    php = [os.environ.get("TEST_PHP_EXECUTABLE", "php"), "-n"]
    php += ["-d", f"extension={os.environ['JOBQUEUE_EXTENSION']}"]
    script = Path(__file__).with_suffix(".php")
    return subprocess.check_output([*php, script, command, dsn], encoding="utf-8").splitlines()


# ---- handlers ------------------------------------------------------------------------------------


def note(job: Job, text: str) -> str:
    return record(f"{job.queue}: {text}", text.upper())


def values(job: Job, payload: dict[str, Any]) -> None:
    for key, value in payload.items():
        record(f"Python reads {job.id}: {key} = {value!r}")


@task("typed")
def typed(price: Decimal, day: date, untyped: dict[str, Any]) -> None:
    record(f"typed arguments: {price!r}, {day!r}, {untyped!r}")


@task("greet", group="api_key")
def greet(customer_id: str, email: str, api_key: str) -> None:
    """Its summary keeps the id, a digest of the address, and nothing of the key."""


def ask(job: Job, true_cost: int) -> None:
    job.report_cost(true_cost)


def fail_first(job: Job, text: str) -> None:
    """The exception is not raised, so that no stack trace puts paths into the store."""
    if job.enqueued_at.hour != datetime.now(UTC).hour:
        record(f"{job.queue}: {text}, attempt {job.attempt}")
    else:
        job.fail(ValueError(f"rejected {text}"))


def collect(job: Job, keys: list[Any]) -> str:
    results = [job.result_of(key) for key in keys]
    return record(f"flow member reads {keys}: {results}", "+".join(results))


def callback(job: Job, text: str) -> None:
    record(f"callback: {text}, first failure: {job.context.get('failed_error')}")


def periodic(job: Job, payload: Any) -> None:
    record(f"schedule {job.context['schedule']} for {job.context['scheduled_at'][:16]}: {payload}")


def decline() -> None:
    raise Declined(record("step of order: card", "no funds"))


def order(job: Job, payload: None) -> None:
    """Stops at the call, because no worker serves the child's queue."""
    try:
        job.using(tries=1).step("card", decline)
    except StepFailed as error:
        declined = str(error)
    items = [job.step("item", lambda: record("step of order: item", n)) for n in (1, 2)]
    first = job.call("first", "note", "first child")
    rest = job.call_all(
        "rest", [("note", "finished child"), ("note", "waiting child", {"queue": "later"})]
    )
    early = job.wait_for("early")
    job.step("ship", record, f"step of order: ship {[declined, items, first, rest, early]}")


def approval(job: Job, payload: None) -> None:
    draft = job.step("draft", record, "step of approval: draft", b"\xffdraft")
    votes = [job.wait_for("vote", timeout=24 * HOUR) for _ in range(2)]
    job.step("publish", record, f"step of approval: publish {draft!r} with {votes}")


def reminder(job: Job, payload: None) -> None:
    sent = job.step("send", record, "step of reminder: send", VALUES["timestamp"])
    job.sleep("pause", 4 * HOUR)
    job.step("remind", record, f"step of reminder: remind of {sent}")


def import_rows(job: Job, payload: None) -> None:
    def rows(step: Step[int]) -> None:
        record(f"step of import: rows after {step.cursor}")

    job.step("rows", rows)


def compare(job: Job, payload: None) -> None:
    children = {"post": ("note", "by post"), "courier": ("note", "by courier", {"queue": "later"})}
    record(f"step of compare: {job.call_all('quotes', children)}")


def trip(job: Job, payload: None) -> None:
    job.step(
        "hotel", lambda: record("step of trip: hotel"), undo=lambda: record("undo of trip: hotel")
    )
    job.wait_for("payment")


def new_worker(queue: Queue) -> Worker:
    worker = Worker(queue, tasks=[typed, greet], processes=0, output="quiet")
    for handler in note, values, ask, fail_first, collect, callback, periodic:
        worker.handle(handler.__name__, handler)
    for workflow in order, approval, reminder, import_rows, compare, trip:
        worker.handle(workflow.__name__, workflow)
    worker.handle("note", lambda job, text: record(f"{job.queue}: {text} (handler 2)"), version=2)
    return worker


def work(queue: Queue, names: list[str]) -> None:
    """Runs jobs until the queues have none that can run now."""
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        worker = new_worker(queue)
        assert worker.run(names, stop_when_empty=True) == 0
        counts = [queue.stats(name, 0) for name in names]
        if not any(c.reserved or (c.ready and not c.paused) for c in counts):
            return
    raise TimeoutError(f"the queues still have jobs: {counts}")


# ---- the contents of the store -------------------------------------------------------------------


def add_started_work(queue: Queue) -> None:
    queue.push("note", "tracked", id="done", track=True)
    queue.push("note", "once", id="idempotent", idempotent=True, idempotent_for=24 * HOUR)
    queue.push("fail_first", "dead job", id="dead", tags=["user:7"])

    for name in "order", "approval", "reminder":
        queue.push(name, id=name)
    queue.push("compare", id="compare")
    queue.push("trip", id="trip", unique="trip")
    greet.using(id="greeted").push(queue, "c-7", "ada@example.com", "not-a-real-key")
    queue.signal("order", "early", {"sent": "before the wait"})
    queue.signal("approval", "vote", "Ada")

    def callbacks(flow: str) -> dict[str, Any]:
        names = "then", "catch", "finally_"
        return {name: ("callback", f"{name.rstrip('_')} of {flow}") for name in names}

    later = {"queue": "later"}
    chain = [("note", "chain 0"), ("collect", [0], later), ("collect", [1])]
    queue.chain(chain, id="chain", **callbacks("chain"))
    batch = [("note", "batch 0"), ("fail_first", "batch 1"), ("note", "batch 2", later)]
    queue.batch(batch, id="batch", **callbacks("batch"))
    graph = {
        "left": ("note", "graph left"),
        "right": ("note", "graph right", later),
        "join": ("collect", ["left", "right"], {"after": ["left", "right"]}),
    }
    queue.graph(graph, id="graph", **callbacks("graph"))

    queue.limit("limited", concurrency=5, quota=100, per=4 * HOUR)
    queue.limit("limited", "api:*", rate=2, per=4 * HOUR, weight=3)
    queue.limit("limited", "account:7", ordered=True)
    for n in 1, 2, 3:
        options = {"queue": "limited", "group": "api:1", "cost": 30}
        queue.push("note", f"request {n}", id=f"request-{n}", **options)
    queue.limit("default", "budget:*", quota=10, per=4 * HOUR)
    for n in 1, 2:
        queue.push("note", f"question {n}", id=f"question-{n}", group="budget:ada", cost=8)
    queue.push("ask", 2, id="corrected", group="budget:bob", cost=8)

    queue.schedule("hourly", "periodic", cron="0 * * * *", missed="all", queue="periodic")
    queue.schedule("interval", "periodic", {"n": 1}, every=2 * HOUR, queue="periodic", priority=3)
    queue.schedule(
        "berlin", "periodic", cron="30 7 * * *", timezone="Europe/Berlin", queue="periodic"
    )
    queue.schedule("paused", "periodic", every=60, overlap="skip", missed="skip", queue="periodic")
    queue.pause_schedule("paused")
    work(queue, ["default", "limited", "periodic"])


def add_waiting_jobs(queue: Queue, dsn: str) -> None:
    queue.push("note", "ready", id="ready", tags=["user:7", "é"], context={"trace": "abc"})
    queue.push("note", "urgent", id="urgent", priority=9, timeout=30, backoff=[1, 2], tries=7)
    queue.push("note", "version 2", id="version-2", version=2, retry_until=24 * HOUR)
    queue.push("note", "delayed", id="delayed", delay=4 * HOUR)
    queue.push("note", "expired", id="expires", expires=HOUR)
    queue.reschedule("question-2", priority=5)  # leaves a message in the journal
    queue.push("note", "unique", id="unique", unique="only")
    queue.cancel(queue.push("note", "cancelled", id="cancelled"))
    queue.cancel("trip")  # its undo is pending, so the next push of its key is not merged
    queue.push("note", "after the undo", id="after-undo", unique="trip")
    queue.set_capacity("paused", 1)
    queue.push("note", "paused", id="paused", queue="paused")
    queue.pause("paused")

    queue.push("values", VALUES, id="python-values", queue="python")
    queue.push("values", VALUES, id="python-values-for-php", queue="php")
    arguments = Decimal("1.10"), date(2001, 2, 3), {"tagged": date(2004, 5, 6)}
    typed.using(id="typed", queue="python").push(queue, *arguments)
    json = '{"from": "the command line", "bytes": {"$bytes": "/wA="}}'
    push = [os.environ["JOBQUEUE_BIN"], "push", "values", json, "--id=json", "--queue=python"]
    subprocess.run([*push, f"--dsn={dsn}"], check=True, stdout=subprocess.DEVNULL)


def reserve_jobs_and_crash(queue: Queue) -> None:
    queue.push("fail_first", "retried job", id="retried", queue="crashed", tries=5)
    queue.reserve("crashed").retry(4 * HOUR, ConnectionError("try later"))
    for n in 1, 2, 3:
        queue.push("note", f"entry {n}", id=f"entry-{n}", queue="limited", group="account:7")
    queue.push("note", "predecessor", id="predecessor", queue="crashed", unique="key")
    queue.push("import_rows", id="import", queue="crashed")
    # On a server, a rescue waits for the length of the lease.
    lease = 60 if queue.driver == "sqlite" else 3
    jobs = [queue.reserve(name, lease) for name in ("limited", "crashed", "crashed")]
    assert [job and job.id for job in jobs] == ["entry-1", "predecessor", "import"]
    queue.push(
        "note", "successor", id="successor", queue="crashed", unique="key", on_duplicate="replace"
    )

    def crash(step: Step[int]) -> None:
        step.checkpoint(200)
        step.preview("row 201")
        os._exit(0)

    jobs[1].progress(40, "page 4")
    jobs[2].step("rows", crash)


def fill(dsn: str) -> None:
    set_clock("00:10")
    queue = Queue(dsn)
    add_started_work(queue)
    run_php(dsn, "fill")
    add_waiting_jobs(queue, dsn)
    reserve_jobs_and_crash(queue)


if __name__ == "__main__":
    # A stored step failure names the module of its class, which must not be __main__.
    import fixture_app

    fixture_app.fill(sys.argv[1])
