# SPDX-License-Identifier: MIT
"""trial.py SCENARIO DIRECTORY: runs one scenario under traffic and prints the result as JSON.

The "existing" worker starts before the fault and must keep its long-running jobs throughout. The
"new" worker starts right after the outage and must not take those jobs away.

The traffic consists of plain jobs, a schedule, and batches that span two queues. Each batch has two
members in a group with a concurrency of 1, so a slot that leaks stops all later batches.

Losses and duplicates come from comparing the producers' records with the file job_log, in which the
handlers record every start. They do not depend on what the store reports.
"""

import contextlib
import itertools
import json
import sys
import threading
import time
from collections import Counter
from pathlib import Path

from jobqueue import OutcomeUnknown, Queue, QueueError

import worker
from scenarios import SCENARIOS
from servers import start_process, wait_for

PUSHES_PER_SECOND = 20
BATCHES_PER_SECOND = 2
LONG_JOBS = 2
# Half of the jobs are delayed, so that they are still in the store when the server fails. A job
# that has already run does not count as lost, even if the failover loses its push.
DELAY_SECONDS = 15
WARM_UP_SECONDS = 4
# A new worker waits 10 s before it takes back the jobs of workers whose lease has expired. Observe
# for twice as long, so that it has time to take a live worker's jobs by mistake.
OBSERVATION_SECONDS = 20
MAX_RECOVERY_SECONDS = 5
MAX_ASYNCHRONOUS_LOSS = 2 * PUSHES_PER_SECOND


def delay_of(number):
    return DELAY_SECONDS if number % 2 else 0


def push_job(queue, number):
    queue.push("short", number, delay=delay_of(number))


def push_batch(queue, number):
    members = [("limited", f"{number}.{i}", {"group": "limited"}) for i in range(2)]
    members.append(("remote", number, {"queue": worker.SECOND_QUEUE, "delay": delay_of(number)}))
    queue.batch(members, then=("callback", number))


class Producer(threading.Thread):
    """Calls `push` with consecutive numbers at a steady rate and never retries."""

    def __init__(self, dsn, push, per_second):
        super().__init__(daemon=True)
        self.push = push
        self.per_second = per_second
        self.queue = Queue(dsn, queue=worker.QUEUE)
        self.stopping = threading.Event()
        self.acknowledged_at = {}
        self.rejected = set()

    def run(self):
        for number in itertools.count(LONG_JOBS):
            if self.stopping.wait(1 / self.per_second):
                return
            try:
                self.push(self.queue, number)
                self.acknowledged_at[number] = time.monotonic()
            except QueueError as error:
                print(time.strftime("%T"), self.push.__name__, number, repr(error), file=sys.stderr)
                if not isinstance(error, OutcomeUnknown):
                    self.rejected.add(number)

    def stop(self):
        self.stopping.set()
        self.join()


class Trial:
    def __init__(self, scenario, directory):
        self.scenario = scenario
        self.directory = directory
        self.dsn, self.cause_fault = scenario.set_up()
        self.producer = Producer(self.dsn, push_job, PUSHES_PER_SECOND)
        self.batch_producer = Producer(self.dsn, push_batch, BATCHES_PER_SECOND)
        (directory / "job_log").touch()

    def start_worker(self, role):
        command = (sys.executable, worker.__file__, self.dsn, self.directory, role)
        return start_process(*command, log=self.directory / f"{role}.log")

    def starts(self, name):
        entries = map(json.loads, (self.directory / "job_log").read_text().splitlines())
        return [entry for entry in entries if entry["name"] == name]

    def runs(self, name):
        return Counter(entry["number"] for entry in self.starts(name))

    def unfinished_batches(self):
        return len(self.batch_producer.acknowledged_at.keys() - self.runs("callback").keys())

    def run(self):
        for number in range(LONG_JOBS):
            self.producer.queue.push("long", number)
        self.existing_worker = self.start_worker("existing")
        wait_for("the long jobs to start", lambda: len(self.starts("long")) == LONG_JOBS)
        self.producer.queue.limit(worker.QUEUE, "limited", concurrency=1)
        self.producer.queue.schedule("tick", "tick", every=1)
        self.producer.start()
        self.batch_producer.start()
        time.sleep(WARM_UP_SECONDS)

        self.failed_at = time.monotonic()
        self.cause_fault()
        self.available_at = time.monotonic()
        print(time.strftime("%T"), "the store is available", file=sys.stderr)
        self.new_worker = self.start_worker("new")
        time.sleep(OBSERVATION_SECONDS)
        self.stopped_at = time.monotonic()

        self.producer.stop()
        self.batch_producer.stop()
        (self.directory / "finish").touch()
        queue = Queue(self.dsn)
        queue.remove_schedule("tick")

        def stats():
            return [queue.stats(name) for name in (worker.QUEUE, worker.SECOND_QUEUE)]

        def is_drained():
            return not self.unfinished_batches() and not any(each.backlog for each in stats())

        with contextlib.suppress(TimeoutError):
            wait_for("the queues to drain", is_drained, 45)
        return self.evaluate(stats())

    def recovery_seconds(self):
        """Returns the longest period after the outage in which the existing worker started no job.
        Only jobs that were pushed after the outage count."""
        starts = sorted(
            entry["time"]
            for entry in self.starts("short")
            if entry["worker"] == "existing"
            and entry["time"] < self.stopped_at
            and self.producer.acknowledged_at.get(entry["number"], 0) > self.available_at
        )
        times = [self.available_at, *starts, self.stopped_at]
        return max(later - earlier for earlier, later in itertools.pairwise(times))

    def check_coordinator(self):
        """Returns the checks of schedules, limits and flows that no scenario may fail."""
        limited = sorted(entry["time"] for entry in self.starts("limited"))
        callbacks = self.runs("callback").keys()
        return {
            "the schedule stopped": not any(
                entry["time"] > self.available_at for entry in self.starts("tick")
            ),
            "the concurrency limit was exceeded": any(
                later - earlier < worker.JOB_SECONDS
                for earlier, later in itertools.pairwise(limited)
            ),
            "a rejected batch was executed": self.batch_producer.rejected & callbacks,
            "a batch finished without a member": callbacks - self.runs("remote").keys(),
        }

    def evaluate(self, stats):
        runs = self.runs("short")
        lost = len(self.producer.acknowledged_at.keys() - runs.keys()) + self.unfinished_batches()
        duplicated = sum(
            count > 1 for name in worker.SHORT_JOBS for count in self.runs(name).values()
        )
        stuck = sum(each.backlog for each in stats)
        dead = sum(each.dead for each in stats)
        recovery = self.recovery_seconds()
        allowed = 0 if self.scenario.lossless else MAX_ASYNCHRONOUS_LOSS
        checks = {
            "the existing worker exited": self.existing_worker.poll() is not None,
            "the new worker failed": self.new_worker.poll() not in (None, 0),
            "a live worker lost a running job": len(self.starts("long")) != LONG_JOBS,
            "a rejected push was executed": self.producer.rejected & runs.keys(),
            f"{lost} jobs or batches were lost": lost > allowed,
            f"{duplicated} jobs ran twice": duplicated > allowed,
            f"{stuck} jobs are stuck": stuck,
            f"{dead} jobs are dead": dead,
            f"recovery took {recovery:.1f} s": recovery > MAX_RECOVERY_SECONDS,
            **self.check_coordinator(),
        }
        return {
            "outage": self.available_at - self.failed_at,
            "pushed": len(self.producer.acknowledged_at) + len(self.batch_producer.acknowledged_at),
            "lost": lost,
            "duplicated": duplicated,
            "recovery": recovery,
            "problems": [problem for problem, occurred in checks.items() if occurred],
        }


if __name__ == "__main__":
    [chosen] = [scenario for scenario in SCENARIOS if scenario.name == sys.argv[1]]
    print(json.dumps(Trial(chosen, Path(sys.argv[2])).run()))
