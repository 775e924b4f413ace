# SPDX-License-Identifier: MIT
"""The application of test_outage.py. It fails at $FAILS_AT while the file `down` exists."""
import os
import sys

from jobqueue import Job, Queue, Worker, console


def record(line: str) -> None:
    with open("records", "a") as file:
        file.write(f"{line}\n")


def check(place: str) -> None:
    if place == os.environ["FAILS_AT"] and os.path.exists("down"):
        record("failed")
        raise ConnectionError("cache is down")


async def handle(job: Job, payload: None) -> None:
    record(f"attempt {job.attempt}")


if __name__ == "__main__":
    check("load")
    worker = Worker(Queue(), tries=1, ready_file="ready", output="quiet")
    worker.handle("job", handle)
    worker.on("child.started", lambda event: record(f"started {os.getpid()}"))
    if os.environ["FAILS_AT"] != "load":
        worker.on(os.environ["FAILS_AT"], lambda event: check(event.name))
    sys.exit(console.run(sys.argv, worker))
