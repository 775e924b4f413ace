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
OPTIONS = {
    "existing": {"processes": 4},
    "new": {"processes": 1, "stop_when_empty": True},
}


def main(dsn, directory, role):
    def handle(job, number):
        entry = {"number": number, "worker": role, "time": time.monotonic()}
        with open(directory / "job_log", "a") as job_log:
            job_log.write(json.dumps(entry) + "\n")
        time.sleep(0.02)
        while job.name == "long" and not (directory / "finish").exists():
            time.sleep(0.5)

    worker = Worker(Queue(dsn), **OPTIONS[role])
    worker.handle("short", handle)
    worker.handle("long", handle, timeout=600)
    return worker.run([QUEUE])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], Path(sys.argv[2]), sys.argv[3]))
