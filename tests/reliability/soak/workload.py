# SPDX-License-Identifier: MIT
"""workload.py DSN DIRECTORY produce|finish|work [NAME PROCESSES QUEUES]: the soak's application.

It combines the two applications in tests/reliability/faults with one for single jobs. Each
writes a ledger in its own subdirectory. worker.php has the same handlers, except for "order" and
"probe".
"""

import heapq
import itertools
import os
import random
import subprocess
import sys
import time
from pathlib import Path

import paths  # noqa: F401
from application import RATE, SHOPS, Application, wait_until
from steps_application import StepsApplication

from jobqueue import Queue, Worker

KEEP_SECONDS = 30
# The producer must retry the dead members of flows within this time.
KEEP_DEAD_SECONDS = 90
LEASE_SECONDS = 15
TICK_SECONDS = 15
DELAY_SECONDS = 3
PAUSE_SECONDS = 5
# The producer refills the queue "load" to this size. Workers serve it last, so its jobs use all the
# time that the other jobs leave, however fast the machine is.
BACKLOG = 200
MAX_LOAD_SECONDS = 0.15
STEADY_CHILDREN = {"php": 1, "python": 2}
# Job name: the seconds between two pushes.
SINGLE_JOBS = {
    "load": 1,
    "plain": 1,
    "delayed": 5,
    "unique": 5,
    "kept": 5,
    "retried": 5,
    "dead": 10,
    "cancelled": 10,
    "timeout": 60,
    "paused": 60,
}


class SingleJobs(Application):
    """Jobs outside of flows and limits. A job's name says what happens to it."""

    def handle(self, job, payload):
        self.log("start", id=job.id, fence=job.fence, name=job.name, worker=self.worker, **payload)
        if job.name == "timeout":
            time.sleep(600)
        elif job.name == "dead":
            job.fail("dies on purpose")
        elif job.name == "retried" and job.failures == 0:
            raise RuntimeError("fails on purpose")
        else:
            time.sleep(payload["seconds"])
            self.log("end", id=job.id, fence=job.fence)
        return payload

    def failed(self, info, error):
        self.log("dead", id=info.id, reason=info.reason)

    def push(self, queue, name, /, seconds=0, **options):
        payload = {"pushed": time.monotonic(), "seconds": seconds}
        tags = [name, f"user:{random.randrange(10**6)}"]
        job_id = queue.push(name, payload, **{"queue": "single", "tags": tags, **options})
        self.log("pushed", id=job_id, name=name, key=options.get("unique"), **payload)
        return job_id

    def refill(self, queue):
        payloads = [
            {"pushed": time.monotonic(), "seconds": random.uniform(0, MAX_LOAD_SECONDS)}
            for _ in range(BACKLOG - queue.stats("load", minutes=0).backlog)
        ]
        results = []
        queue.push_many(
            [("load", payload, {"queue": "load"}) for payload in payloads], results.extend
        )
        for result in results:
            if isinstance(result, Exception):
                raise result
            self.log("pushed", id=result, name="load", key=None)

    def produce_one(self, queue, name):
        """Returns what is to be done later, and when."""
        if name == "load":
            self.refill(queue)
        elif name == "delayed":
            self.push(queue, name, delay=DELAY_SECONDS)
        elif name == "unique":
            key = str(time.monotonic())
            for _ in range(2):
                self.push(queue, name, delay=DELAY_SECONDS, unique=key)
        elif name == "cancelled":
            self.cancel(queue, self.push(queue, name, delay=3600))
        elif name == "timeout":
            self.push(queue, name, queue="victim")
        elif name == "paused":
            queue.pause("paused")
            # Workers have a second to notice a pause (rule L1).
            return [(time.monotonic() + 1, lambda: self.push_to_paused_queue(queue))]
        else:
            self.push(queue, name, priority=random.randrange(3))

    def push_to_paused_queue(self, queue):
        job_id = self.push(queue, "paused", queue="paused")
        return [(time.monotonic() + PAUSE_SECONDS, lambda: self.resume(queue, job_id))]

    def resume(self, queue, job_id):
        self.log("resume", id=job_id)
        queue.resume("paused")


class Orchestration(Application):
    def __init__(self, dsn, directory):
        super().__init__(dsn, directory)
        self.numbers = itertools.count()

    def configure(self):
        super().configure()
        with Queue(self.dsn) as queue:
            for name in ("groups", "other"):
                options = {"queue": name, "every": TICK_SECONDS, "missed": "all"}
                queue.schedule(name, "work", {"kind": "tick"}, **options)

    def create_flow(self, queue, members, **callbacks):
        create = random.choice([queue.batch, queue.chain, queue.graph])
        if create == queue.graph:
            after = {"a": [], "b": ["a"], "c": ["a"], "d": ["b", "c"]}
            members = {
                key: (name, payload, options | {"after": after[key]})
                for key, (name, payload, options) in zip(after, members)
            }
        return create(members, keep_for=KEEP_SECONDS, **callbacks)

    def produce_flow(self, queue):
        flow_id = self.push_flow(queue, next(self.numbers))
        if random.random() < 0.15:
            return [(time.monotonic() + random.uniform(0, 1), lambda: self.cancel(queue, flow_id))]

    def produce_burst(self, queue, limit, count):
        for _ in range(count):
            self.push(queue, next(self.numbers), limit)


class Steps(StepsApplication):
    def start(self, job, payload):
        self.note(job, "start", **payload)


def delay_outcome(job, payload, call_next):
    """Makes it likely that a kill falls between a job's effects and the storing of its outcome."""
    try:
        return call_next()
    finally:
        time.sleep(0.5 if job.name in ("work", "order", "part") else 0)


class Workload:
    def __init__(self, dsn, directory):
        self.dsn = dsn
        self.directory = directory
        self.single = SingleJobs(dsn, directory / "single")
        self.orchestration = Orchestration(dsn, directory / "orchestration")
        self.steps = Steps(dsn, directory / "steps")
        self.queue = Queue(dsn, keep_dead=KEEP_DEAD_SECONDS)

    def record_run_time(self, job, payload, call_next):
        started = time.monotonic()
        try:
            return call_next()
        finally:
            self.single.log("busy", since=started)

    def work(self, name, processes, queues):
        self.single.worker = name
        worker = Worker(
            self.queue,
            name=name,
            processes=int(processes),
            tries=0,
            max_crashes=0,
            backoff=1,
            lease=LEASE_SECONDS,
            keep_dead=KEEP_DEAD_SECONDS,
            memory=0,  # replacing a child would hide a leak
            output="summary",
        )
        worker.on("child.started", lambda event: Path("/proc/self/comm").write_text("soak-child"))
        worker.middleware(delay_outcome if name == "victim" else self.record_run_time)
        options = {
            "kept": {"keep_done": KEEP_SECONDS},
            "timeout": {"timeout": 2, "fail_on_timeout": True},
        }
        for job in (*SINGLE_JOBS, "slow"):
            worker.handle(
                job, self.single.handle, failed=self.single.failed, **options.get(job, {})
            )
        worker.handle("work", self.orchestration.handle).handle("probe", self.orchestration.probe)
        worker.handle("order", self.steps.order).handle("part", self.steps.part)
        return worker.run(queues.split(","))

    def produce(self):
        """Runs each activity at its average interval until the file `stop` exists."""
        queue, orchestration = self.queue, self.orchestration
        orchestration.configure()
        activities = [
            (seconds, lambda name=name: self.single.produce_one(queue, name))
            for name, seconds in SINGLE_JOBS.items()
        ] + [
            (7, lambda: orchestration.produce_flow(queue)),
            (15, lambda: orchestration.produce_burst(queue, random.choice(SHOPS), 4)),
            (20, lambda: orchestration.produce_burst(queue, "capped", 5)),
            (20, lambda: orchestration.produce_burst(queue, "ordered", 3)),
            (40, lambda: orchestration.produce_burst(queue, "api", 2 * RATE + 1)),
            (10, lambda: orchestration.retry_dead_members(queue) and None),
            (10, lambda: self.steps.push_order(queue)),
        ]
        order = itertools.count()  # breaks ties, because functions cannot be compared
        agenda = [(0, next(order), action, seconds) for seconds, action in activities]
        while agenda:
            due, _, action, seconds = heapq.heappop(agenda)
            if seconds and (self.directory / "stop").exists():
                continue
            time.sleep(max(0, due - time.monotonic()))
            for due, follow_up in action() or []:
                heapq.heappush(agenda, (due, next(order), follow_up, None))
            if seconds:
                due = time.monotonic() + seconds * random.uniform(0.5, 1.5)
                heapq.heappush(agenda, (due, next(order), action, seconds))

    def finish(self):
        """Waits for all work to end and for its retention to expire, and audits the store."""
        queue = self.queue
        self.orchestration.finish()
        names = ("single", "paused", "victim", "orders", "parts", "load")
        wait_until(lambda: not any(queue.stats(n).backlog for n in names), "the queues to drain")
        self.audit()
        self.steps.finish()
        wait_until(
            lambda: not (queue.flows("groups") or queue.flows("other") or self.has_kept_jobs()),
            "the retention of flows and jobs to expire",
        )
        self.audit()

    def has_kept_jobs(self):
        """The list of done jobs also has the summaries of expired ones, which outlast the test."""
        cursor = None
        while jobs := self.queue.jobs("single", "done", name="kept", limit=1000, after=cursor):
            if any(job.kept_until for job in jobs):
                return True
            cursor = jobs[-1].cursor
        return False

    def audit(self):
        program = Path(os.environ["JOBQUEUE_BUILD"]) / "tests/support/audit/audit"
        result = subprocess.run([program, self.dsn], stdout=subprocess.PIPE, text=True, check=False)
        self.single.log("audit", status=result.returncode, output=result.stdout)


if __name__ == "__main__":
    workload = Workload(sys.argv[1], Path(sys.argv[2]))
    sys.exit(getattr(workload, sys.argv[3])(*sys.argv[4:]))
