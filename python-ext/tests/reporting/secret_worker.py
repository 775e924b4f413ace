# SPDX-License-Identifier: MIT
"""secret_worker.py DSN PROCESSES: the worker of test_masking.py. Each payload is a ciphertext."""
import asyncio
import logging
import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

from jobqueue import Job, Queue, Secret, Worker


def use(token: str) -> str:
    url = f"key={Secret(token).reveal()}"
    logging.warning(url)
    return url


def raises(job: Job, token: str) -> None:
    raise OSError(use(token))


def fails(job: Job, token: str) -> None:
    job.fail(use(token))


def in_step(job: Job, token: str) -> None:
    job.step("call", lambda: raises(job, token))


def in_child(job: Job, token: str) -> None:
    job.call("child", "raises", token)


def in_thread(job: Job, token: str) -> None:
    with ThreadPoolExecutor() as executor:
        executor.submit(raises, job, token).result()


async def concurrently(job: Job, token: str) -> None:
    url = use(token)
    await asyncio.sleep(0.05)
    raise OSError(url)


def is_killed(job: Job, token: str) -> None:
    use(token)
    os.kill(os.getpid(), signal.SIGKILL)


if __name__ == "__main__":
    processes = int(sys.argv[2])
    worker = Worker(Queue(sys.argv[1]), processes=processes, async_concurrency=2, tries=1)
    for handler in raises, fails, in_step, in_child, in_thread, is_killed:
        worker.handle(handler.__name__, handler)
    worker.handle("concurrently", concurrently)
    sys.exit(worker.run(stop_when_empty=True))
