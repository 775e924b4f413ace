# SPDX-License-Identifier: MIT
"""A process that only pushes jobs loads neither the worker nor asyncio (rule G17)."""
from __future__ import annotations

import subprocess
import sys

import pytest

HEAVY_MODULES = {"asyncio", "concurrent.futures", "ssl", "jobqueue.worker"}


def modules_after(code: str) -> set[str]:
    setup = "import jobqueue, sys; queue = jobqueue.Queue('memory:')"
    program = f"{setup}\n{code}\nprint(*sys.modules)"
    return set(subprocess.check_output([sys.executable, "-c", program], text=True).split())


@pytest.mark.parametrize(
    "code",
    [
        "queue.find(queue.push('invoice.send', {'invoice': 7}))",
        "def send(invoice: int): ...\njobqueue.task('send')(send).push(queue, invoice=7)",
    ],
)
def test_a_push_loads_no_heavy_module(code: str) -> None:
    assert not HEAVY_MODULES & modules_after(code)


def test_the_worker_loads_asyncio_before_it_forks() -> None:
    assert "asyncio" in modules_after("jobqueue.Worker(queue)")


def test_the_names_that_are_loaded_on_demand_look_like_the_others() -> None:
    assert "jobqueue.console" in modules_after(
        "assert {*jobqueue.__all__} <= {*dir(jobqueue)}; jobqueue.console.main; "
        "assert jobqueue.Worker.__module__ == 'jobqueue' and not hasattr(jobqueue, 'Werker')"
    )
