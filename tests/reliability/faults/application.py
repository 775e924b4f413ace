# SPDX-License-Identifier: MIT
"""An application that uses limits, schedules and flows while its workers are killed and frozen.

Usage: application.py DSN DIRECTORY FAULTS SEED SECONDS_PER_FAULT

It writes everything that it does or observes to DIRECTORY/ledger, one JSON object per line, and
test_orchestration.py judges that file. An entry's `time` is monotonic. The main process
only forks and signals, so it never has a store connection.
"""
from __future__ import annotations

import json
import os
import random
import signal
import sys
import time
import traceback
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from jobqueue import ActionIncomplete, Job, Queue, StoreError, Worker

# The jobs of "capped" have no group. Flows have members in "groups" and "other".
QUEUES = ["groups", "capped", "other"]
SHOPS = ["shop:1", "shop:2", "shop:3"]
SHOP_CONCURRENCY, QUEUE_CONCURRENCY = 2, 3
RATE, RATE_SECONDS = 6, 2
WORKERS, PROCESSES, LEASE_SECONDS = 5, 2, 1
SECONDS_PER_FAULT = 0.06
TIMEOUT_SECONDS = 120


def cancel_unless_ended(queue: Queue, job_or_flow: str) -> None:
    try:
        queue.cancel(job_or_flow)
    except ActionIncomplete as incomplete:
        if incomplete.reasons[job_or_flow] not in ("not_found", "wrong_state"):
            raise


class Application:
    def __init__(self, dsn: str, directory: Path) -> None:
        self.dsn, self.directory = dsn, directory

    def log(self, event: str, **fields: Any) -> None:
        line = json.dumps({"event": event, "time": time.monotonic(), **fields}) + "\n"
        with open(self.directory / "ledger", "a") as ledger:
            ledger.write(line)

    # ---- workers -----------------------------------------------------------------------------

    def handle(self, job: Job, payload: dict[str, Any]) -> None:
        attempt = {"id": job.id, "fence": job.fence, "failures": job.failures}
        enqueued = job.enqueued_at.timestamp()
        if payload.get("limit") == "api":
            payload["started"] = time.time()
            info = Queue(self.dsn).find(job.id)
            payload["ready"] = info.available_at.timestamp() if info else None
        self.log(
            "start",
            **attempt,
            **payload,
            enqueued=enqueued,
            context=job.context,
            worker=os.getppid(),
        )
        time.sleep(random.uniform(0.005, 0.04))
        self.log("end", **attempt)
        if payload.get("dies") and not (self.directory / f"retried-{job.id}").exists():
            job.fail("dies until it is retried")
        elif job.failures < payload.get("fails", 0):
            raise RuntimeError("fails on purpose")

    def probe(self, job: Job, payload: dict[str, Any]) -> None:
        """Returns only when as many probes of its group run at once as the limit allows."""
        meeting = self.directory / f"probes-{payload['limit']}"
        meeting.mkdir(exist_ok=True)
        (meeting / job.id).touch()
        while len(list(meeting.iterdir())) < payload["slots"]:
            time.sleep(0.02)
        self.log("probed", limit=payload["limit"])

    def work(self) -> None:
        queues = random.sample(QUEUES, len(QUEUES))
        options = {"tries": 0, "max_crashes": 0, "backoff": 0.05, "lease": LEASE_SECONDS}
        worker = Worker(Queue(self.dsn), processes=PROCESSES, output="quiet", **options)
        worker.handle("work", self.handle).handle("probe", self.probe).run(queues)

    # ---- the producer and operator -----------------------------------------------------------

    def configure(self) -> None:
        queue = Queue(self.dsn)
        queue.limit("groups", "shop:*", concurrency=SHOP_CONCURRENCY)
        queue.limit("groups", "ordered", ordered=True)
        queue.limit("groups", "api", rate=RATE, per=RATE_SECONDS)
        queue.limit("capped", concurrency=QUEUE_CONCURRENCY)
        for name in ("groups", "other"):
            queue.schedule(name, "work", {"kind": "tick"}, queue=name, every=1, missed="all")

    def push(self, queue: Queue, number: int, limit: str) -> str:
        payload = {
            "kind": "job",
            "limit": limit,
            "number": number,
            "fails": int(random.random() < 0.15),
        }
        target = {"queue": "capped"} if limit == "capped" else {"queue": "groups", "group": limit}
        job_id = queue.push("work", payload, **target)
        self.log("pushed", id=job_id)
        return job_id

    def create_flow(self, queue: Queue, members: list[Any], **callbacks: Any) -> str:
        return random.choice([queue.batch, queue.chain])(members, **callbacks)

    def push_flow(self, queue: Queue, number: int) -> str:
        def member(dies: bool) -> tuple[str, dict[str, Any], dict[str, Any]]:
            payload = {"kind": "member", "flow": number, "dies": dies}
            if random.random() < 0.5:
                return "work", payload, {"queue": "other"}
            shop = random.choice(SHOPS)
            return "work", payload | {"limit": shop}, {"queue": "groups", "group": shop}

        def callback(kind: str) -> tuple[str, dict[str, Any], dict[str, Any]]:
            return ("work", {"kind": kind, "flow": number}, {"queue": random.choice(QUEUES[::2])})

        has_failure = random.random() < 0.4
        members = [member(has_failure and i == 1) for i in range(4)]
        callbacks = {"then": callback("then"), "catch": callback("catch")}
        flow_id = self.create_flow(queue, members, **callbacks, finally_=callback("finally"))
        self.log("flow", flow=number, id=flow_id, has_failure=has_failure)
        return flow_id

    def cancel(self, queue: Queue, job_or_flow: str) -> None:
        self.log("cancel", id=job_or_flow)
        cancel_unless_ended(queue, job_or_flow)

    def retry_dead_members(self, queue: Queue) -> int:
        dead = queue.jobs(state="dead", name="work", reason="failed_by_handler")
        for job in dead:
            (self.directory / f"retried-{job.id}").touch()
            try:
                queue.retry(job.id)
            except ActionIncomplete as error:
                assert "is cancelled, which is final" in str(error)
                queue.delete(job.id)
        return len(dead)

    def produce(self) -> None:
        """Keeps jobs waiting for every limit, without building up a backlog."""
        queue, number = Queue(self.dsn + self.option("read_timeout=60")), 0
        while not (self.directory / "stop").exists():
            number += 1
            # The rate limit must always have more jobs than one period allows.
            blocked = [job.group for job in queue.jobs("groups", "blocked", limit=1000)]
            for _ in range(2 * RATE - blocked.count("api")):
                self.push(queue, number, "api")
            for limit in (random.choice(SHOPS), "capped", "ordered"):
                if (
                    len(
                        queue.jobs("capped" if limit == "capped" else "groups", "blocked", limit=60)
                    )
                    == 60
                ):
                    continue
                for i in range(2 if limit == "ordered" else 5):
                    job_id = self.push(queue, 10 * number + i, limit)
                if random.random() < 0.2:
                    self.cancel(queue, job_id)
            flow_id = self.push_flow(queue, number)
            time.sleep(0.3)
            if random.random() < 0.2:
                self.cancel(queue, flow_id)
            self.retry_dead_members(queue)

    def option(self, text: str) -> str:
        return ("&" if "?" in self.dsn else "?") + text

    def finish(self) -> None:
        """Waits for all work to end, and then checks that every slot can be used again."""
        queue = Queue(self.dsn)
        for name in ("groups", "other"):
            queue.remove_schedule(name)

        def is_idle() -> bool:
            retried = self.retry_dead_members(queue)
            busy = [flow for flow in queue.flows(limit=1000) if flow.finished_at is None]
            return (
                not retried and not busy and not any(queue.stats(name).backlog for name in QUEUES)
            )

        wait_until(is_idle, "the queues to drain")
        for limit in (*SHOPS, "capped", "ordered"):
            slots = {"capped": QUEUE_CONCURRENCY, "ordered": 1}.get(limit, SHOP_CONCURRENCY)
            target = (
                {"queue": "capped"} if limit == "capped" else {"queue": "groups", "group": limit}
            )
            for _ in range(slots):
                queue.push("probe", {"limit": limit, "slots": slots}, **target)
        wait_until(is_idle, "the probes of the limits")


def wait_until(condition: Callable[[], bool], what: str) -> None:
    """Waits until the condition holds twice in a row, because it is made of several reads."""
    deadline, streak = time.monotonic() + TIMEOUT_SECONDS, 0
    while streak < 2:
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.5)
        with suppress(StoreError):
            streak = streak + 1 if condition() else 0


# ---- faults ----------------------------------------------------------------------------------


def fork(function: Callable[[], None], errors: Path | None = None) -> int:
    if pid := os.fork():
        return pid
    try:
        if errors:
            os.dup2(os.open(errors, os.O_WRONLY | os.O_CREAT | os.O_APPEND), 2)
        function()
    except BaseException:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


def join(pid: int) -> None:
    assert os.waitpid(pid, 0)[1] == 0


def send(pids: list[int], number: int) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def processes_of(worker: int) -> list[int]:
    """Returns the worker's supervising process, followed by the processes that it has forked."""
    children = Path(f"/proc/{worker}/task/{worker}/children").read_text()
    return [worker, *map(int, children.split())]


class Fleet:
    """Keeps the workers running, and kills or freezes them."""

    def __init__(self, application: Application) -> None:
        self.application = application
        self.workers = [self.start() for _ in range(WORKERS)]
        self.frozen: dict[int, tuple[float, list[int]]] = {}  # worker: thaw time, processes

    def start(self) -> int:
        return fork(self.application.work, self.application.directory / "worker-errors")

    def maintain(self) -> None:
        for worker, (thaw_at, pids) in list(self.frozen.items()):
            if time.monotonic() >= thaw_at:
                send(pids, signal.SIGCONT)
                self.application.log("thaw", worker=worker)
                del self.frozen[worker]
        self.workers = [
            self.start() if os.waitpid(pid, os.WNOHANG)[0] else pid for pid in self.workers
        ]

    def inject_fault(self) -> bool:
        """Hits a whole worker or one of its processes. Returns False if it found no target."""
        worker = random.choice(self.workers)
        pids = processes_of(worker)
        if worker in self.frozen or len(pids) < PROCESSES + 2:  # it is still starting
            return False
        targets = pids if random.random() < 0.3 else [random.choice(pids[1:])]
        if random.random() < 0.5:
            self.application.log("kill", worker=worker, pids=targets)
            send(targets, signal.SIGKILL)
        else:
            # A short freeze can outlast the coordinator's claim, and a long one the lease.
            seconds = (
                random.uniform(1, 3) * LEASE_SECONDS
                if random.random() < 0.1
                else random.uniform(0.05, 0.5)
            )
            self.application.log("freeze", worker=worker, pids=targets)
            send(targets, signal.SIGSTOP)
            self.frozen[worker] = (time.monotonic() + seconds, targets)
        return True

    def kill_all(self) -> None:
        for worker in self.workers:
            send(processes_of(worker), signal.SIGKILL)


def main(dsn: str, directory: Path, faults: int, seconds_per_fault: float) -> None:
    application = Application(dsn, directory)
    join(fork(application.configure))
    producer, fleet = fork(application.produce), Fleet(application)
    try:
        while faults > 0 or fleet.frozen:
            time.sleep(random.uniform(0, 2 * seconds_per_fault))
            faults -= faults > 0 and fleet.inject_fault()
            fleet.maintain()
        (directory / "stop").touch()
        join(producer)
        fleet.maintain()
        join(fork(application.finish))
    finally:
        (directory / "stop").touch()
        fleet.kill_all()


if __name__ == "__main__":
    random.seed(int(sys.argv[4]))
    main(sys.argv[1], Path(sys.argv[2]), int(sys.argv[3]), float(sys.argv[5]))
