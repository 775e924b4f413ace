# SPDX-License-Identifier: MIT
"""Tasks that turn the cycle collector off, and print how many TaskResults are in memory."""
import gc

from .api import task


def count_results() -> None:
    gc.disable()
    count = sum(type(each).__name__ == "TaskResult" for each in gc.get_objects())
    print("results:", count, flush=True)


@task
def succeeds() -> None:
    count_results()


@task
def fails() -> None:
    count_results()
    raise ValueError("failed")


@task
async def succeeds_async() -> None:
    count_results()


@task
async def fails_async() -> None:
    count_results()
    raise ValueError("failed")
