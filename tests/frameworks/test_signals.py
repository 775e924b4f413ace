# SPDX-License-Identifier: MIT
"""Runs each case of signals/cases.py under the framework's own worker, and under ours."""
import sys
import time
from contextlib import ExitStack
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parent / "signals"))
from cases import CASES  # noqa: E402
from celery_runner import Celery  # noqa: E402
from laravel_runner import Laravel12, Laravel13  # noqa: E402
from runner import eventually  # noqa: E402
from symfony_runner import Symfony  # noqa: E402

RUNNERS = {"laravel12": Laravel12, "laravel13": Laravel13, "symfony": Symfony, "celery": Celery}
# Gives an unwanted effect the time to show, and keeps the kernel from merging two signals.
PAUSE_SECONDS = 1


def parameters():
    for case in CASES:
        for name, runner in RUNNERS.items():
            if name.startswith(tuple(case.frameworks.split())):
                words = f"{name} {case.job} {case.steps}".replace(",", "").split()
                yield pytest.param(runner, case, id="_".join(words))


def items(text):
    return text.split(", ") if text else []


@pytest.mark.parametrize("worker", ["stock", "ours"])
@pytest.mark.parametrize("runner_class, case", list(parameters()))
def test_case(runner_class, case, worker, tmp_path):
    """rule H4"""
    assert bool(case.ours) == bool(case.why)
    text, state, status = case.ours if worker == "ours" and case.ours else case.stock
    notes = ["started", *items(text)]
    with ExitStack() as cleanup:
        runner = runner_class(worker == "stock", tmp_path, cleanup)
        runner.start(*case.job.split())
        for step in items(case.steps):
            time.sleep(PAUSE_SECONDS)
            runner.perform(step)
        if "finished" in notes:
            eventually(lambda: len(runner.notes()) >= notes.index("finished"))
            time.sleep(PAUSE_SECONDS)
            runner.open_gate()

        def observe():
            return sorted(runner.notes()), runner.worker.poll()  # several processes write notes

        eventually(lambda: observe() == (sorted(notes), status) and runner.state() == state)
        runner.open_gate()  # reveals a job or subprocess that has survived
        time.sleep(PAUSE_SECONDS)
        assert (*observe(), runner.state()) == (sorted(notes), status, state)
