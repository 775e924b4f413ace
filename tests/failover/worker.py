# SPDX-License-Identifier: MIT
"""worker.py DSN DIRECTORY resident|newcomer: a worker that records its jobs in a ledger file."""

import json
import sys
import time
from pathlib import Path

from jobqueue import Queue, Worker

QUEUE = "main"
OPTIONS = {
    "resident": {"processes": 4},
    "newcomer": {"processes": 1, "stop_when_empty": True},
}


def main(dsn, directory, role):
    def handle(job, number):
        entry = {"number": number, "worker": role, "time": time.monotonic()}
        with open(directory / "ledger", "a") as ledger:
            ledger.write(json.dumps(entry) + "\n")
        time.sleep(0.02)
        while job.name == "long" and not (directory / "finish").exists():
            time.sleep(0.5)

    worker = Worker(Queue(dsn), **OPTIONS[role])
    worker.handle("short", handle)
    worker.handle("long", handle, timeout=600)
    return worker.run([QUEUE])


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], Path(sys.argv[2]), sys.argv[3]))
