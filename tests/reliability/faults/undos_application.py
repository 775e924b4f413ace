# SPDX-License-Identifier: MIT
"""Sagas with undos, while workers and the store fail and an operator interferes at random.

Usage: as steps_application.py. test_saga_faults.py judges the ledger.

The ledger is also the remote service. An effect exists if its idempotency key has an entry
`applied` and no entry `reverted`, so a repeated or late request changes nothing.
"""
from __future__ import annotations

import json
import os
import random
import secrets
import signal
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from application import LEASE_SECONDS, cancel_unless_ended
from steps_application import QUEUES, STUCK_SECONDS, StepsApplication, main, until_answered

from jobqueue import (
    ActionIncomplete,
    FlowInfo,
    InvalidStepValue,
    Job,
    JobInfo,
    NotFound,
    NotRetryable,
    OutcomeUnknown,
    Queue,
    Step,
    StepInfo,
    StoreError,
    Worker,
)

PARTS = ("left", "right")
PART_STEPS = ("make", "paint")
EFFECTS = ["reserve", "charge", "ship", *(f"{p} {step}" for p in PARTS for step in PART_STEPS)]
FAULT_PROBABILITY, BUG_PROBABILITY = 0.06, 0.04
MAX_OPEN_ORDERS = 12
TAGS = [f"customer:{number}" for number in range(8)]
REFUSALS = (ActionIncomplete, NotFound)
REPAIR_ROUNDS = 5
Payload = dict[str, Any]


class UndosApplication(StepsApplication):
    def work(self) -> None:
        options = {"backoff": 0.05, "lease": LEASE_SECONDS, "keep_done": 3600}
        worker = Worker(Queue(self.dsn), processes=2, output="quiet", **options)
        worker.on("child.started", lambda event: self.log("child", pid=os.getpid()))
        worker.handle("order", self.order).handle("part", self.part)
        worker.run(random.sample(QUEUES, len(QUEUES)))

    def configure(self) -> None:
        queue = Queue(self.dsn)
        queue.limit("orders", group="shop", concurrency=2)
        queue.limit("orders", group="account", ordered=True)

    # ---- the service -------------------------------------------------------------------------

    def happens(self, probability: float) -> bool:
        return random.random() < probability and not (self.directory / "repaired").exists()

    def suffer_fault(self, job: Job, when: str) -> None:
        time.sleep(random.uniform(0, 0.01))
        self.outlast_lease_if_asked(job)
        if not self.happens(FAULT_PROBABILITY):
            return
        fault = random.choice(["throw", "throw", "throw", "refuse", "crash", "hang"])
        self.note(job, "fault", fault=fault, when=when)
        if fault == "crash":
            os.kill(os.getpid(), signal.SIGKILL)
        while fault == "hang":
            time.sleep(1)
        raise NotRetryable("refused") if fault == "refuse" else ConnectionError("no reply")

    def request(self, job: Job, event: str, key: str, **fields: Any) -> str:
        self.suffer_fault(job, f"before {event}")
        self.note(job, event, key=key, **fields)
        self.suffer_fault(job, f"after {event}")
        return key

    # ---- handlers ----------------------------------------------------------------------------

    def undoable_step(self, job: Job, name: str, order: str) -> str:
        def apply(step: Step[None]) -> str:
            return self.request(job, "applied", step.key, step=name, order=order)

        def revert(step: Step[None]) -> None:
            self.request(job, "reverted", step.key)

        key: str = job.using(timeout=1).step(name, apply, undo=revert)
        if self.happens(BUG_PROBABILITY / 4 if job.is_undoing() else BUG_PROBABILITY):
            raise random.choice([InvalidStepValue, RuntimeError])("a bug between steps")
        return key

    def order(self, job: Job, order: Payload) -> None:
        def return_parts(step: Step[None]) -> None:
            for keys in step.result.values():
                for key in keys:
                    self.request(job, "reverted", key)

        self.start(job, order)
        self.undoable_step(job, "reserve", job.id)
        job.sleep("cool-off", 0.1)
        self.undoable_step(job, "charge", job.id)
        if order["needs_approval"] and not job.wait_for("approval", timeout=0.5):
            return job.fail("rejected")
        options = {"queue": order["queue_of_parts"], "tries": 2}
        parts = {part: ("part", {"order": job.id, "part": part}, options) for part in PARTS}
        job.using(timeout=1, within=order["within"]).call_all("parts", parts, undo=return_parts)
        self.undoable_step(job, "ship", job.id)
        job.commit()
        job.using(timeout=1).step("receipt", self.suffer_fault, job, "after the commit")

    def part(self, job: Job, part: Payload) -> list[str]:
        self.start(job, part)
        return [self.undoable_step(job, f"{part['part']} {s}", part["order"]) for s in PART_STEPS]

    # ---- the producer and operator -----------------------------------------------------------

    def push_orders(self, queue: Queue) -> None:
        order = {
            "needs_approval": random.random() < 0.3,
            "queue_of_parts": random.choice(QUEUES),
            "within": random.choice([None, None, None, 0.3]),
        }
        options: Payload = {"queue": "orders", "tries": random.randint(1, 3)}
        options["tags"] = [random.choice(TAGS)]
        if random.random() < 0.3:
            options["group"] = random.choice(["shop", "shop", "shop", "account"])
        if random.random() < 0.2:
            policy = random.choice(["cancel", "continue"])
            queue.batch([("order", order, options)] * 2, on_failure=policy)
        else:
            queue.push("order", order, unique=secrets.token_hex(8), **options)

    def interfere(self, queue: Queue) -> None:
        """An action that fails is not repeated, so it may stay half done."""
        state = random.choices(["waiting", "reserved", "dead"], [1, 1, 8])[0]
        if not (jobs := list_jobs(queue, state)[:15]):
            return
        job, tag, hard = random.choice(jobs), random.choice(TAGS), random.random() < 0.3
        step = random.choice([step.name for step in queue.steps(job.id)] or ["reserve"])
        fresh = random.random() < 0.5
        of_unfinished: dict[str, Callable[[], object]] = {
            "cancel": lambda: queue.cancel(job.id, hard=hard),
            "cancel flow": lambda: queue.cancel(job.flow_id or job.id, hard=hard),
            "cancel by filter": lambda: queue.cancel(tag=tag, state="any", hard=hard),
            "run now": lambda: queue.retry(tag=tag, state="delayed"),
            "delete": lambda: queue.delete(job.id, state="waiting"),
        }
        of_dead: dict[str, Callable[[], object]] = {
            "cancel dead": lambda: queue.cancel(job.id),
            "retry": lambda: queue.retry(job.id),
            "retry fresh": lambda: queue.retry(job.id, fresh=True),
            "retry from step": lambda: queue.retry(job.id, step=step),
            "retry flow": lambda: queue.retry(job.flow_id or job.id, fresh=fresh),
            "retry by filter": lambda: queue.retry(tag=tag, fresh=fresh),
            "delete dead": lambda: queue.delete(job.id, state="dead"),
        }
        name, action = random.choice(list((of_dead if state == "dead" else of_unfinished).items()))
        self.log("acting", id=job.id, action=name, tag=tag)
        if action():
            self.log("acted", id=job.id, action=name)

    def approve(self, queue: Queue) -> None:
        for job in queue.jobs("orders", "delayed"):
            if job.payload.get("needs_approval") and random.random() < 0.3:
                queue.signal(job.id, "approval", random.random() < 0.7)

    def produce(self) -> None:
        queue = Queue(self.dsn)
        while not (self.directory / "stop").exists():
            time.sleep(0.05)
            with suppress(StoreError, OutcomeUnknown, *REFUSALS):
                if queue.stats("orders").backlog < MAX_OPEN_ORDERS:
                    self.push_orders(queue)
                self.approve(queue)
                self.interfere(queue)

    # ---- the end -----------------------------------------------------------------------------

    def drain(self, queue: Queue) -> None:
        def unfinished() -> set[str]:
            jobs = list_jobs(queue, "waiting") + list_jobs(queue, "reserved")
            flows = [flow for flow in queue.flows(limit=1000) if must_still_finish(queue, flow)]
            return {job.id for job in jobs} | {flow.id for flow in flows}

        streak, fewest, since = 0, float("inf"), time.monotonic()
        while streak < 3:  # the check is made of several reads
            time.sleep(0.3)
            left = until_answered(unfinished)
            streak = 0 if left else streak + 1
            if len(left) < fewest:
                fewest, since = len(left), time.monotonic()
            elif time.monotonic() - since > 2 * STUCK_SECONDS:  # rule S12 allows one minute
                return self.log("stuck", jobs=sorted(left))

    def audit(self, queue: Queue) -> dict[str, Payload]:
        """Records the state of each job, when none can run."""
        listed = {job.id: job for job in list_jobs(queue, "done") + list_jobs(queue, "dead")}
        # A listing misses a job whose summary is written meanwhile (rule N9).
        entries = map(json.loads, (self.directory / "ledger").read_text().splitlines())
        unlisted = {entry["id"] for entry in entries if entry["event"] == "start"} - set(listed)
        jobs = {}
        for job in [*listed.values(), *filter(None, map(queue.find, unlisted))]:
            steps = queue.steps(job.id)
            jobs[job.id] = {
                "reason": job.reason,
                "error": job.last_error,
                "is_committed": any(step.kind == "commit" for step in steps),
                "pending": pending_undos(queue, job.id, steps),
            }
        self.log("audit", jobs=jobs)
        return jobs

    def finish(self) -> None:
        """Ends the faults, and then cancels or retries the dead jobs that have pending undos."""
        queue = Queue(self.dsn)
        for _ in range(REPAIR_ROUNDS):
            self.drain(queue)
            jobs = until_answered(lambda: self.audit(queue))
            if not (unfinished := [id for id, job in jobs.items() if job["pending"]]):
                return
            (self.directory / "repaired").touch()
            for id in unfinished:
                with suppress(*REFUSALS):
                    if random.random() < 0.5 and queue.retry(id):
                        continue
                cancel_unless_ended(queue, id)


def must_still_finish(queue: Queue, flow: FlowInfo) -> bool:
    """A batch of orders waits for its cancelled members until they are retried or deleted."""
    if flow.name == "order" and flow.state == "running" and flow.pending > 0:
        dead = [job for job in list_jobs(queue, "dead") if job.flow_id == flow.id]
        return flow.pending != sum(job.reason == "cancelled" for job in dead)
    return flow.finished_at is None


def pending_undos(queue: Queue, id: str, steps: list[StepInfo]) -> list[str]:
    """Includes the steps that are not listed, because a retry may have discarded them (S20)."""
    with suppress(ActionIncomplete):
        queue.delete(id, dry_run=True)
        return []
    listed = {step.name for step in steps}
    return [s.name for s in steps if s.has_pending_undo] + [n for n in EFFECTS if n not in listed]


def list_jobs(queue: Queue, state: str) -> list[JobInfo]:
    query: Payload = {"state": state, "reason": "any" if state == "dead" else None, "limit": 1000}
    jobs = page = queue.jobs(**query)
    while len(page) == query["limit"]:
        page = queue.jobs(**query, after=page[-1].cursor)
        jobs = jobs + page
    return jobs


if __name__ == "__main__":
    main(UndosApplication)
