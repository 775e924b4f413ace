# SPDX-License-Identifier: MIT
"""An application that uses durable steps while its workers and its store fail at random.

Usage: steps_application.py DSN DIRECTORY FAULTS SEED [SERVER_DIRECTORY...]

It writes a ledger as application.py does, which test_steps.py judges. Every step function returns
a random token, so the ledger shows which execution of the function a later run was given. It ends
with no job in the store. SERVER_DIRECTORY belongs to a server that tools/server has started.
"""
from __future__ import annotations

import os
import random
import secrets
import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, TypeVar

from application import (
    LEASE_SECONDS,
    Application,
    Fleet,
    cancel_unless_ended,
    fork,
    join,
    processes_of,
    send,
)
from cluster import SERVER, run

from jobqueue import (
    ActionIncomplete,
    ChildFailed,
    DuplicateJob,
    Job,
    NotFound,
    NotRetryable,
    OutcomeUnknown,
    Queue,
    SignalTimedOut,
    Step,
    StepFailed,
    StoreError,
    Worker,
)

T = TypeVar("T")
QUEUES = ["orders", "parts"]
ROWS, SIGNALS, CHILDREN = 4, 3, 3
SLEEP_SECONDS = WAIT_SECONDS = 0.3
SAGA_FAULT_PROBABILITY = 0.35
MAX_OPEN_ORDERS = 18
FAILURE_PROBABILITY = 0.1
SECONDS_PER_FAULT = 0.15
FAULTS_PER_RESTART = FAULTS_PER_TRAP = 20
# The test fails when no order has ended for this long, although jobs are unfinished.
STUCK_SECONDS = float(os.environ.get("STEPS_STUCK_SECONDS", 60))


def until_answered(call: Callable[[], T]) -> T:
    while True:
        with suppress(StoreError, OutcomeUnknown):
            return call()
        time.sleep(0.1)


class StepsApplication(Application):
    def note(self, job: Job, event: str, **fields: Any) -> None:
        self.log(event, id=job.id, fence=job.fence, **fields)

    def work(self) -> None:
        options = {"tries": 0, "max_crashes": 0, "backoff": 0.05, "lease": LEASE_SECONDS}
        worker = Worker(Queue(self.dsn), processes=2, output="quiet", **options)
        worker.on("child.started", lambda event: self.log("child", pid=os.getpid()))
        worker.handle("order", self.order).handle("part", self.part)
        worker.handle("saga", self.saga)
        worker.run(random.sample(QUEUES, len(QUEUES)))

    # ---- handlers ----------------------------------------------------------------------------

    def start(self, job: Job, payload: dict[str, Any]) -> None:
        self.note(job, "start", **payload)
        (self.directory / f"run-{job.id}-{job.fence}").touch()

    def outlast_lease_if_asked(self, job: Job) -> None:
        """Has the rest of this worker frozen, and returns when the job runs elsewhere.

        Random freezes seldom leave a step function running without its lease.
        """
        try:
            (self.directory / "trap").rename(
                self.directory / f"freeze-{os.getppid()}-{os.getpid()}"
            )
        except FileNotFoundError:
            return
        deadline = time.monotonic() + 4 * LEASE_SECONDS
        while time.monotonic() < deadline:
            if (self.directory / f"run-{job.id}-{job.fence + 1}").exists():
                return
            time.sleep(0.01)

    def effect(self, job: Job, step: str) -> str:
        time.sleep(random.uniform(0, 0.02))
        self.outlast_lease_if_asked(job)
        if random.random() < FAILURE_PROBABILITY:
            self.note(job, "threw", step=step)
            raise ConnectionError("fails until it is retried")
        token = secrets.token_hex(8)
        self.note(job, "ran", step=step, value=token)
        return token

    def step(self, job: Job, name: str, occurrence: int = 0) -> Any:
        label = f"{name}#{occurrence}"
        value = job.step(name, lambda: self.effect(job, label))
        self.note(job, "returned", step=label, value=value)
        return value

    def decline(self, job: Job) -> None:
        raise NotRetryable(self.effect(job, "declined"))

    def require_retry(self, order_id: str) -> None:
        if not (self.directory / f"retried-{order_id}").exists():
            raise NotRetryable("fails until the operator retries the order")

    def import_rows(self, step: Step[int], job: Job) -> str:
        self.note(job, "resumed", cursor=step.cursor or 0)
        for row in range((step.cursor or 0) + 1, ROWS + 1):
            self.effect(job, "row")
            step.checkpoint(row)
            self.note(job, "checkpointed", cursor=row)
        return self.effect(job, "import")

    def order(self, job: Job, order: dict[str, Any]) -> None:
        self.start(job, order)
        for occurrence in range(2):
            self.step(job, "charge", occurrence)
        self.note(job, "returned", step="import", value=job.step("import", self.import_rows, job))
        try:
            job.step("declined", self.decline, job)
        except StepFailed as failure:
            self.note(job, "returned", step="declined", value=str(failure))

        self.note(job, "sleeping")
        job.sleep("cool-off", SLEEP_SECONDS)
        self.note(job, "slept")

        # These waits have no timeout, so the job never ends if a wake-up is lost.
        received: list[int] = []
        while SIGNALS - 1 not in received:
            received.append(job.wait_for("approval"))
        self.note(job, "returned", step="approval", value=received)

        self.note(job, "waiting")
        try:
            remark = job.wait_for("remark", timeout=WAIT_SECONDS)
        except SignalTimedOut:
            remark = "timed out"
        self.note(job, "returned", step="remark", value=remark)

        parts = [{"order": job.id, "part": i} for i in range(CHILDREN)]
        parts[0]["dies"] = order["part_dies"]
        parts[1]["needs_retry"] = order["needs_retry"]
        children = [("part", part, {"queue": random.choice(QUEUES)}) for part in parts]
        results: object
        try:
            results = job.call_all("parts", children)
        except ChildFailed:
            if order["needs_retry"]:
                raise
            results = "failed"
        self.step(job, "ship")
        self.note(job, "returned", step="parts", value=results)
        if job.failures < order["fails"]:
            raise RuntimeError("fails on purpose")
        self.note(job, "end")
        (self.directory / "ended").touch()

    def part(self, job: Job, part: dict[str, Any]) -> Any:
        self.start(job, part)
        token = self.step(job, "make")
        if part.get("needs_retry"):
            job.step("inspect", self.require_retry, part["order"])
        if part.get("dies"):
            job.fail("dies on purpose")
        return token

    def saga_step(self, job: Job, name: str, tries: int) -> None:
        is_faulty = random.random() < SAGA_FAULT_PROBABILITY
        fault = random.choice(["throw", "hang", "crash"]) if is_faulty else None

        def function() -> str:
            self.note(job, "began", step=name, tries=tries, fault=fault)
            if fault == "throw":
                raise ConnectionError("fails on purpose")
            if fault == "crash":
                os.kill(os.getpid(), signal.SIGKILL)
            while fault == "hang":
                time.sleep(1)
            return self.effect(job, name)

        timeout = 0.1 if fault == "hang" else None
        try:
            value = job.using(tries=tries, timeout=timeout).step(name, function)
        except StepFailed:
            self.note(job, "failed", step=name)
            raise
        self.note(job, "returned", step=name, value=value)

    def saga(self, job: Job, saga: dict[str, Any]) -> None:
        self.start(job, saga)
        undo = []
        try:
            self.saga_step(job, "reserve", saga["tries"])
            undo.append("release")
            self.saga_step(job, "charge", saga["tries"])
            undo.append("refund")
            self.saga_step(job, "ship", saga["tries"])
        except StepFailed:
            for action in reversed(undo):
                self.saga_step(job, action, tries=0)
        self.note(job, "end")
        (self.directory / "ended").touch()

    # ---- the producer and operator -----------------------------------------------------------

    def signal(self, queue: Queue, job_id: str, name: str, value: int | None) -> None:
        def attempt() -> None:
            self.log("signalling", id=job_id, name=name, value=value)
            with suppress(NotFound):
                queue.signal(job_id, name, value)
                self.log("signalled", id=job_id, name=name, value=value)

        until_answered(attempt)

    def push_order(
        self, queue: Queue, needs_retry: bool = False
    ) -> list[tuple[float, Callable[[], None]]]:
        """Returns what is to be done to the order later, and when."""
        order = {
            "fails": int(random.random() < 0.2),
            "part_dies": not needs_retry and random.random() < 0.2,
            "needs_retry": needs_retry,
        }
        job_id = secrets.token_hex(8)
        with suppress(DuplicateJob):
            until_answered(lambda: queue.push("order", order, queue="orders", id=job_id))
        self.log("pushed", id=job_id, **order)

        def sender(name: str, value: int | None) -> Callable[[], None]:
            return lambda: self.signal(queue, job_id, name, value)

        def cancel() -> None:
            self.log("cancel", id=job_id)
            until_answered(lambda: cancel_unless_ended(queue, job_id))

        actions = [sender("approval", value) for value in range(SIGNALS)]
        times = sorted(random.uniform(0, 1.5) for _ in actions)
        for action, probability in ((sender("remark", None), 0.6), (cancel, 0.1)):
            if random.random() < probability:
                actions.append(action)
                times.append(random.uniform(0, 2.5))
        return [(time.monotonic() + delay, action) for delay, action in zip(times, actions)]

    def push_saga(self, queue: Queue) -> None:
        job_id, saga = secrets.token_hex(8), {"tries": random.randint(1, 3)}
        with suppress(DuplicateJob):
            until_answered(lambda: queue.push("saga", saga, queue="orders", id=job_id))
        self.log("saga", id=job_id)

    def retry_orders(self, queue: Queue) -> None:
        for job in queue.jobs("orders", "dead", limit=1000):
            if job.name == "order" and job.payload["needs_retry"] and job.reason != "cancelled":
                (self.directory / f"retried-{job.id}").touch()
                self.log("retry", id=job.id)
                queue.retry(job.id)

    def produce(self) -> None:
        queue = Queue(self.dsn)
        agenda: list[tuple[float, Callable[[], None]]] = []
        while (is_open := not (self.directory / "stop").exists()) or agenda:
            if is_open and until_answered(lambda: queue.stats("orders").backlog) < MAX_OPEN_ORDERS:
                agenda += self.push_order(queue, needs_retry=random.random() < 0.2)
                self.push_saga(queue)
                agenda.sort(key=lambda entry: entry[0])
                until_answered(lambda: self.retry_orders(queue))
            time.sleep(0.05)
            while agenda and agenda[0][0] <= time.monotonic():
                agenda.pop(0)[1]()

    def configure(self) -> None:
        Queue(self.dsn).stats("orders")  # creates the schema

    def finish(self) -> None:
        """Waits for all jobs to end, and deletes the dead ones."""
        queue = Queue(self.dsn)

        def unfinished() -> list[str]:
            self.retry_orders(queue)
            states = ("ready", "delayed", "blocked", "reserved")
            jobs = [job for name in QUEUES for state in states for job in queue.jobs(name, state)]
            flows = [flow for flow in queue.flows(limit=1000) if flow.finished_at is None]
            return [f"{job.id} {job.state}" for job in jobs] + [flow.id for flow in flows]

        (ended := self.directory / "ended").touch()
        streak = 0
        while streak < 2:  # the check is made of several reads
            time.sleep(0.3)
            left = until_answered(unfinished)
            streak = 0 if left else streak + 1
            if time.time() - ended.stat().st_mtime > STUCK_SECONDS:
                self.log("stuck", jobs=left)
                break
        for job in queue.jobs(state="dead", reason="any", limit=1000):
            self.log("dead", id=job.id, reason=job.reason, error=job.last_error)
            with suppress(ActionIncomplete):  # in the soak test, its retention can expire just now
                queue.delete(job.id)


class StepsFleet(Fleet):
    def maintain(self) -> None:
        super().maintain()
        for request in self.application.directory.glob("freeze-*"):
            request.unlink()
            worker, child = map(int, request.name.split("-")[1:])
            if worker in self.workers and worker not in self.frozen:
                pids = [pid for pid in processes_of(worker) if pid != child]
                self.application.log("trap", worker=worker)
                send(pids, signal.SIGSTOP)
                self.frozen[worker] = (time.monotonic() + 3 * LEASE_SECONDS, pids)

    def restart_store(self, servers: list[str]) -> bool:
        """Crashes and restarts a server. SQLite has none, so all workers are killed at once."""
        self.application.log("restart")
        if servers:
            server = random.choice(servers)
            run(SERVER, "kill", server)
            run(SERVER, "restart", server)
        else:
            self.kill_all()
        return True

    def await_exit(self, pid: int) -> None:
        """Keeps the workers running until the process has ended successfully."""
        while not (ended := os.waitpid(pid, os.WNOHANG))[0]:
            time.sleep(0.05)
            self.maintain()
        assert ended[1] == 0


def main(application_class: type[StepsApplication]) -> None:
    dsn, directory, faults, servers = (
        sys.argv[1],
        Path(sys.argv[2]),
        int(sys.argv[3]),
        sys.argv[5:],
    )
    random.seed(int(sys.argv[4]))
    application = application_class(dsn, directory)
    join(fork(application.configure))
    producer, fleet = fork(application.produce), StepsFleet(application)
    try:
        done = 0
        while done < faults:
            time.sleep(random.uniform(0, 2 * SECONDS_PER_FAULT))
            fleet.maintain()
            if done % FAULTS_PER_RESTART == FAULTS_PER_RESTART - 1:
                done += fleet.restart_store(servers)
            elif fleet.inject_fault():
                done += 1
                if done % FAULTS_PER_TRAP == 1:
                    (directory / "trap").touch()
        (directory / "stop").touch()
        fleet.await_exit(producer)
        fleet.await_exit(fork(application.finish))
    finally:
        (directory / "stop").touch()
        fleet.kill_all()


if __name__ == "__main__":
    main(StepsApplication)
