# SPDX-License-Identifier: MIT
"""job_log_worker.py DSN OPTIONS: the worker of test_job_log.py. OPTIONS is a JSON object."""
import asyncio
import itertools
import json
import logging.config
import logging.handlers
import os
import signal
import sys
import threading
import time
from queue import SimpleQueue
from typing import Any

from jobqueue import Job, Queue, Worker

log = logging.getLogger("shop")
barrier = asyncio.Barrier(2)


def ends(job: Job, how: str) -> None:
    log.info("below the level")
    log.warning("attempt %d of %s", job.attempt, how)
    if how == "kill":
        os.kill(os.getpid(), signal.SIGKILL)
    elif how == "hang":
        sum(itertools.repeat(1))
    elif how == "suspend":
        job.sleep("pause", 3600)
    elif how != "return":
        raise ValueError(how)


def waits(job: Job, gate: str) -> None:
    if job.attempt == 1:
        job.progress(40, "earlier")
    else:
        job.log("waiting")
        while not os.path.exists(gate):
            time.sleep(0.02)
    raise ValueError


def floods(job: Job, count: int) -> None:
    for number in range(count):
        job.log(f"línea {number}")


def redacts(job: Job, payload: Any) -> None:
    def redact(record: logging.LogRecord) -> bool:
        record.msg = record.msg.replace("secret", "***")
        return True

    logging.basicConfig(level=logging.INFO, format="%(levelname)s %(message)s")
    logging.info("first")
    logging.root.handlers[0].addFilter(redact)
    logging.root.addHandler(logging.StreamHandler())
    log.info("a secret")
    raise ValueError


def configures(job: Job, payload: Any) -> None:
    stream = {"class": "logging.StreamHandler"}
    own = {"handlers": ["plain"], "propagate": False}
    logging.config.dictConfig(
        {
            "version": 1,
            "disable_existing_loggers": False,
            "filters": {"shop": {"name": "shop"}},
            "handlers": {"plain": {**stream}, "filtered": {**stream, "filters": ["shop"]}},
            "root": {"handlers": ["filtered"]},
            "loggers": {"audit": own, "billing": own, "shop.cart": {"handlers": ["plain"]}},
        }
    )


def adds_queue_handler(job: Job, payload: Any) -> None:
    handler = logging.handlers.QueueHandler(SimpleQueue())
    handler.addFilter(logging.Filter("shop"))
    logging.root.addHandler(handler)


def uses_loggers(job: Job, names: list[str]) -> None:
    for name in names:
        logging.getLogger(name).warning(name)


def uses_thread(job: Job, payload: Any) -> None:
    thread = threading.Thread(target=log.warning, args=["from a thread"])
    thread.start()
    thread.join()


def prints(job: Job, payload: Any) -> None:
    print(job.id, job.id, sep="\n", end="")


async def overlaps(job: Job, name: str) -> None:
    log.warning("%s begins", name)
    await barrier.wait()
    await asyncio.to_thread(log.warning, "%s ends", name)


if __name__ == "__main__":
    options = {"processes": 1, "tries": 2, "backoff": 0, "keep_done": 600} | json.loads(sys.argv[2])
    concurrency = 2 if options.pop("overlap", False) else 1
    worker = Worker(Queue(sys.argv[1]), **options)
    for handler in ends, waits, floods, redacts, configures, uses_loggers, uses_thread, prints:
        worker.handle(handler.__name__, handler)
    worker.handle("adds_queue_handler", adds_queue_handler)
    worker.handle("overlaps", overlaps)
    sys.exit(worker.run(stop_when_empty=True, async_concurrency=concurrency))
