# SPDX-License-Identifier: MIT
"""worker.py DSN DIRECTORY existing|new: a worker that records each start in DIRECTORY/job_log.

trial.py starts the "existing" worker before the fault and the "new" one after it. A "long" job runs
until DIRECTORY/finish exists.
"""

import json
import sys
import time
from pathlib import Path

from jobqueue import Queue, Worker

QUEUE = "main"
# On a Redis Cluster this queue shares a master with the store-wide keys, and QUEUE is on another.
SECOND_QUEUE = "second"
SHORT_JOBS = ("short", "tick", "limited", "remote", "callback")
JOB_SECONDS = 0.02
OPTIONS = {
    "existing": {"processes": 4},
    "new": {"processes": 1, "stop_when_empty": True},
}


def main(dsn, directory, role):
    def handle(job, number):
        if job.name == "tick":
            number = job.context["scheduled_at"]
        entry = {"name": job.name, "number": number, "worker": role, "time": time.monotonic()}
        with open(directory / "job_log", "a") as job_log:
            job_log.write(json.dumps(entry) + "\n")
        time.sleep(JOB_SECONDS)
        while job.name == "long" and not (directory / "finish").exists():
            time.sleep(0.5)

    worker = Worker(Queue(dsn), **OPTIONS[role])
    for name in SHORT_JOBS:
        worker.handle(name, handle)
    worker.handle("long", handle, timeout=600)
    return worker.run([QUEUE, SECOND_QUEUE])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], Path(sys.argv[2]), sys.argv[3]))
