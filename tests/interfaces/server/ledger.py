# SPDX-License-Identifier: MIT
"""Runs a random mix of jobs, and works out what really happened without reading any metrics.

The moments that a worker measures cannot be seen from outside, but each lies between two that can.
An attempt ends after its handler's last line, for example, and before the store stops listing the
job as reserved. Each time is therefore a Range. A busy machine widens it, and fails no test.
"""
from __future__ import annotations

import json
import random
import subprocess
import sys
import time
from dataclasses import dataclass, field
from pathlib import Path

import ledger_worker
from ledger_worker import DELAY, PLACES

from jobqueue import Queue

# Metrics are kept per queue, so with a queue for each feature one error cannot offset another.
FEATURES = "plain", "delayed", "grouped", "limited", "throttled", "chained"
QUEUES = [f"{mode}-{feature}" for mode in PLACES for feature in FEATURES]
PUSHES_PER_QUEUE = 9
ROUNDING = 0.005  # a wait is computed from several readings of clocks, in whole milliseconds


@dataclass(frozen=True)
class Range:
    low: float
    high: float

    def __contains__(self, value: float) -> bool:
        return self.low <= value <= self.high

    def since(self, earlier: Range, error: float = 0) -> Range:
        error += ROUNDING
        return Range(max(self.low - earlier.high - error, 0), self.high - earlier.low + error)

    def plus(self, seconds: float) -> Range:
        return Range(self.low + seconds, self.high + seconds)


@dataclass
class Attempt:
    id: str
    pid: int
    outcome: str
    enqueued: float
    started: float  # the handler's first line
    ended: float  # its last line
    clock_error: float  # of the worker's estimate of the store's clock
    end: Range = field(init=False)  # includes storing the outcome
    run: Range = field(init=False)
    wait: Range = field(init=False)


@dataclass
class Job:
    key: str
    queue: str
    script: list[tuple[float, str]]
    predecessor: Job | None = None
    due: Range = field(init=False)
    attempts: list[Attempt] = field(init=False)


class Ledger:
    def __init__(self, dsn: str, directory: Path, seed: int) -> None:
        self.dsn, self.directory, self.random = dsn, directory, random.Random(seed)
        self.store = Queue(dsn)
        self.jobs: list[Job] = []
        self.polls: list[tuple[Range, set[str]]] = []  # the reserved jobs at some moment

    def jobs_of(self, queue: str | None) -> list[Job]:
        return [job for job in self.jobs if queue in (None, job.queue)]

    def attempts_of(self, queue: str | None) -> list[Attempt]:
        return [attempt for job in self.jobs_of(queue) for attempt in job.attempts]

    # ---- running ------------------------------------------------------------------------------

    def run(self) -> None:
        for mode in PLACES:
            self.store.limit(f"{mode}-limited", name="job", concurrency=1)
        pushes = self.random.sample(QUEUES * PUSHES_PER_QUEUE, len(QUEUES) * PUSHES_PER_QUEUE)
        self.poll()
        workers = [self.start_worker(mode) for mode in PLACES]
        try:
            deadline = time.monotonic() + 300
            while pushes or not self.has_finished():
                assert time.monotonic() < deadline and all(w.poll() is None for w in workers)
                if pushes:
                    self.push(pushes.pop())
                self.poll()
                time.sleep(0.01)
        finally:
            for worker in workers:
                worker.terminate()  # it writes its last metrics before it exits
            codes = [worker.wait(120) for worker in workers]
            self.store.close()
        assert codes == [0] * len(workers)
        for job in self.jobs:
            job.attempts = [Attempt(**json.loads(line)) for line in self.lines_of(job)]
        for job in self.jobs:
            self.derive_times(job)

    def start_worker(self, mode: str) -> subprocess.Popen:
        queues = [f"{mode}-{feature}" for feature in self.random.sample(FEATURES, len(FEATURES))]
        return subprocess.Popen(
            [sys.executable, ledger_worker.__file__, self.dsn, self.directory, mode, *queues]
        )

    def choose_outcomes(self, mode: str, feature: str) -> list[str]:
        if mode == "async" and feature != "chained" and self.random.random() < 0.07:
            return ["timed_out"]
        # A crash would also end the other jobs of an async process.
        setbacks = ["failed", "released", "slept", "crashed" if mode == "sync" else "failed"]
        outcomes = self.random.sample(setbacks, self.random.choice([0, 0, 1, 2]))
        if feature == "throttled" and self.random.random() < 0.6:
            outcomes.insert(self.random.randint(0, len(outcomes)), "throttled")
        gives_up = feature != "chained" and self.random.random() < 0.2
        return [*outcomes, "gave_up" if gives_up else "done"]

    def add_job(self, queue: str, predecessor: Job | None = None) -> tuple[Job, tuple]:
        """Returns the job, and the message to push."""
        mode, feature = queue.split("-")
        outcomes = self.choose_outcomes(mode, feature)
        script = [(self.random.uniform(0.01, 0.25), outcome) for outcome in outcomes]
        job = Job(str(len(self.jobs)), queue, script, predecessor)
        self.jobs.append(job)
        (self.directory / job.key).touch()

        options = dict(queue=queue, tries=5, backoff=DELAY)
        if outcomes == ["timed_out"]:
            options.update(tries=1, timeout=2)
        if feature == "delayed":
            options["delay"] = DELAY
        if feature == "grouped" or (feature != "plain" and self.random.random() < 0.3):
            options["group"] = f"tenant:{self.random.randrange(3)}"
        return job, ("job", {"key": job.key, "script": script}, options)

    def push(self, queue: str) -> None:
        job, message = self.add_job(queue)
        before = time.time()
        if queue.endswith("chained"):
            self.store.chain([message, self.add_job(queue, predecessor=job)[1]])
        else:
            self.store.push_many([message])
        job.due = Range(before, time.time()).plus(DELAY if queue.endswith("delayed") else 0)

    def poll(self) -> set[str]:
        before = time.time()
        reserved = {job.id for job in self.store.jobs(state="reserved", limit=1000)}
        self.polls.append((Range(before, time.time()), reserved))
        return reserved

    def lines_of(self, job: Job) -> list[str]:
        return (self.directory / job.key).read_text().splitlines()

    def has_finished(self) -> bool:
        have_run = all(len(self.lines_of(job)) == len(job.script) for job in reversed(self.jobs))
        return have_run and not self.poll()

    # ---- deriving the times -------------------------------------------------------------------

    def derive_times(self, job: Job) -> None:
        """Applies the definition of the wait in rule N3."""
        if job.predecessor:  # the coordinator pushes the job in its next round
            job.due = Range(job.predecessor.attempts[-1].ended, job.attempts[0].enqueued)
        due = job.due
        unreserved = [at for at, reserved in self.polls if job.attempts[0].id not in reserved]
        for attempt in job.attempts:
            reserved_after = max(at.low for at in unreserved if at.high < attempt.started)
            settled_before = min(at.high for at in unreserved if at.low > attempt.started)
            start = Range(max(reserved_after, self.place_freed_at(job, attempt)), attempt.started)
            attempt.end = Range(attempt.ended, settled_before)
            attempt.run = attempt.end.since(start)
            attempt.wait = start.since(due, attempt.clock_error)
            if attempt.outcome != "throttled":
                due = attempt.end.plus(DELAY)
            if attempt.outcome == "slept":  # it adds a round trip, so that it cannot end early
                due = Range(due.low, due.high + settled_before - attempt.ended)

    def place_freed_at(self, job: Job, attempt: Attempt) -> float:
        """A prefetched job is reserved early, but cannot start until its process has room."""
        places = PLACES[job.queue.split("-")[0]]
        ends = sorted(
            other.ended
            for other in self.attempts_of(None)
            if other.pid == attempt.pid and other.started < attempt.started
        )
        return ends[-places] if len(ends) >= places else 0
