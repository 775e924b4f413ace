# SPDX-License-Identifier: MIT
"""trial.py SCENARIO DIRECTORY: runs one scenario under traffic and prints the result as JSON.

The "existing" worker starts before the fault and must keep its long-running jobs throughout. The
"new" worker starts right after the outage and must not take those jobs away.

Losses and duplicates come from comparing the producer's record with the file job_log, in which the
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


class Producer(threading.Thread):
    """Pushes numbered jobs at a steady rate and never retries."""

    def __init__(self, dsn):
        super().__init__(daemon=True)
        self.queue = Queue(dsn, queue=worker.QUEUE)
        self.stopping = threading.Event()
        self.acknowledged_at = {}
        self.rejected = set()

    def run(self):
        for number in itertools.count(LONG_JOBS):
            if self.stopping.wait(1 / PUSHES_PER_SECOND):
                return
            try:
                self.queue.push("short", number, delay=DELAY_SECONDS if number % 2 else 0)
                self.acknowledged_at[number] = time.monotonic()
            except QueueError as error:
                print(time.strftime("%T"), f"push {number}: {error!r}", file=sys.stderr)
                if not isinstance(error, OutcomeUnknown):
                    self.rejected.add(number)


class Trial:
    def __init__(self, scenario, directory):
        self.scenario = scenario
        self.directory = directory
        self.dsn, self.cause_fault = scenario.set_up()
        self.producer = Producer(self.dsn)
        (directory / "job_log").touch()

    def start_worker(self, role):
        command = (sys.executable, worker.__file__, self.dsn, self.directory, role)
        return start_process(*command, log=self.directory / f"{role}.log")

    def job_log(self):
        return [json.loads(line) for line in (self.directory / "job_log").read_text().splitlines()]

    def run(self):
        for number in range(LONG_JOBS):
            self.producer.queue.push("long", number)
        self.existing_worker = self.start_worker("existing")
        wait_for("the long jobs to start", lambda: len(self.job_log()) == LONG_JOBS)
        self.producer.start()
        time.sleep(WARM_UP_SECONDS)

        self.failed_at = time.monotonic()
        self.cause_fault()
        self.available_at = time.monotonic()
        print(time.strftime("%T"), "the store is available", file=sys.stderr)
        self.new_worker = self.start_worker("new")
        time.sleep(OBSERVATION_SECONDS)
        self.stopped_at = time.monotonic()

        self.producer.stopping.set()
        self.producer.join()
        (self.directory / "finish").touch()
        queue = Queue(self.dsn)
        with contextlib.suppress(TimeoutError):
            wait_for("the queue to drain", lambda: queue.stats(worker.QUEUE).backlog == 0, 45)
        return self.evaluate(queue.stats(worker.QUEUE))

    def recovery_seconds(self, job_log):
        """Returns the longest period after the outage in which the existing worker started no job.
        Only jobs that were pushed after the outage count."""
        starts = sorted(
            entry["time"]
            for entry in job_log
            if entry["worker"] == "existing"
            and entry["time"] < self.stopped_at
            and self.producer.acknowledged_at.get(entry["number"], 0) > self.available_at
        )
        times = [self.available_at, *starts, self.stopped_at]
        return max(later - earlier for earlier, later in itertools.pairwise(times))

    def evaluate(self, stats):
        job_log = self.job_log()
        runs = Counter(entry["number"] for entry in job_log)
        lost = len(self.producer.acknowledged_at.keys() - runs.keys())
        duplicated = sum(count > 1 for count in runs.values())
        recovery = self.recovery_seconds(job_log)
        allowed = 0 if self.scenario.lossless else MAX_ASYNCHRONOUS_LOSS
        checks = {
            "the existing worker exited": self.existing_worker.poll() is not None,
            "the new worker failed": self.new_worker.poll() not in (None, 0),
            "a live worker lost a running job": any(runs[n] != 1 for n in range(LONG_JOBS)),
            "a rejected push was executed": self.producer.rejected & runs.keys(),
            f"{lost} jobs were lost": lost > allowed,
            f"{duplicated} jobs ran twice": duplicated > allowed,
            f"{stats.backlog} jobs are stuck": stats.backlog,
            f"{stats.dead} jobs are dead": stats.dead,
            f"recovery took {recovery:.1f} s": recovery > MAX_RECOVERY_SECONDS,
        }
        return {
            "outage": self.available_at - self.failed_at,
            "pushed": len(self.producer.acknowledged_at),
            "lost": lost,
            "duplicated": duplicated,
            "recovery": recovery,
            "problems": [problem for problem, occurred in checks.items() if occurred],
        }


if __name__ == "__main__":
    [chosen] = [scenario for scenario in SCENARIOS if scenario.name == sys.argv[1]]
    print(json.dumps(Trial(chosen, Path(sys.argv[2])).run()))
