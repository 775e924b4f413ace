# SPDX-License-Identifier: MIT
"""Runs a case of cases.py under the framework's own worker or under ours.

The cases mostly wait, so each framework has its own test_signals_*.py, and those run in parallel.
"""
import time
from contextlib import ExitStack

import pytest
from cases import CASES
from runner import eventually

# Gives an unwanted effect the time to show, and keeps the kernel from merging two signals.
PAUSE_SECONDS = 1


def parameters(framework):
    return [
        pytest.param(case, id="_".join(f"{case.job} {case.steps}".replace(",", "").split()))
        for case in CASES
        if framework.startswith(tuple(case.frameworks.split()))
    ]


def items(text):
    return text.split(", ") if text else []


def check(runner_class, case, worker, tmp_path):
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
            return (
                sorted(runner.notes()),
                runner.worker.poll(),
            )  # several processes write notes

        eventually(lambda: observe() == (sorted(notes), status) and runner.state() == state)
        time.sleep(PAUSE_SECONDS)  # Celery reports a time limit 0.1 s before it kills the task
        runner.open_gate()  # reveals a job or subprocess that has survived
        time.sleep(PAUSE_SECONDS)
        actual, expected = (*observe(), runner.state()), (sorted(notes), status, state)
        assert actual == expected, f"{actual} instead of {expected}"
