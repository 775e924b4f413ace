# SPDX-License-Identifier: MIT
"""The saga of doc/guides/steps.md behaves correctly when its steps fail or are killed.

The guide's handler runs in templates/saga.*, with two tries. There, shop() appends each action to
the file "calls". The file "faults" says what the first calls of each action do: "throw" or "kill".
"""
import json
import os

import pytest

from samples import (
    ROOT,
    RUNNERS,
    TEMPLATES,
    fill_template,
    run_command,
    samples_of,
    write_development_commands,
)

STEPS = ["reserve", "charge", "ship"]
FOR_GOOD = ["throw", "throw"]


class Saga:
    """One order in its own store."""

    def __init__(self, language, directory):
        self.directory = directory
        write_development_commands(directory)
        (handler,) = (
            paragraph
            for sample in samples_of(ROOT / "doc/guides/steps.md")
            for paragraph in sample.code.split("\n\n")
            if sample.language == language and "StepFailed" in paragraph
        )
        extension, command = RUNNERS[language]
        script = f"saga.{extension}"
        (directory / script).write_text(fill_template(TEMPLATES / script, handler + "\n"))
        self.worker_command = [*command, script]
        self.execute("jobqueue", "push", "order.place", "42", "--id=order", "--track")

    def execute(self, *command, expected_status=0):
        env = {k: v for k, v in os.environ.items() if not k.startswith("JOBQUEUE_")}
        env["PATH"] = f"{self.directory}:{env['PATH']}"
        env["JOBQUEUE_DSN"] = f"sqlite:{self.directory}/queue.db"
        status, output = run_command(command, self.directory, env, {})
        assert status == expected_status, output
        return output

    def job(self):
        return json.loads(self.execute("jobqueue", "show", "order", "--json"))

    def work(self, **faults):
        """Runs a worker, and returns the job's state and the actions that were called."""
        (self.directory / "faults").write_text(json.dumps(faults))
        (self.directory / "calls").write_text("")
        print(self.execute(*self.worker_command))
        return self.job()["state"], " ".join((self.directory / "calls").read_text().split())

    def retry(self, *options):
        self.execute("jobqueue", "retry", "order", *options)
        return self.work()


@pytest.fixture(params=["php", "python"])
def saga(request, tmp_path):
    return Saga(request.param, tmp_path)


@pytest.mark.parametrize("fault", ["throw", "kill"])
def test_each_step_can_fail_once_without_compensation(saga, fault):
    faults = {step: [fault] for step in STEPS}
    assert saga.work(**faults) == ("done", "reserve reserve charge charge ship ship")


@pytest.mark.parametrize(
    "step, calls",
    [
        ("reserve", "reserve reserve"),
        ("charge", "reserve charge charge release"),
        ("ship", "reserve charge ship ship refund release"),
    ],
)
def test_a_final_failure_undoes_the_earlier_steps(saga, step, calls):
    assert saga.work(**{step: FOR_GOOD}) == ("dead", calls)
    error = saga.job()["last_error"]
    assert error["class"] in ("RuntimeException", "RuntimeError")
    assert error["message"] == f"cannot {step}"
    assert f'step "{step}"' in error["location"]
    assert "shop" in error["trace"]


@pytest.mark.parametrize("fault", ["throw", "kill"])
def test_each_compensation_can_fail_once(saga, fault):
    calls = "reserve charge ship ship refund refund release release"
    assert saga.work(ship=FOR_GOOD, refund=[fault], release=[fault]) == ("dead", calls)


def test_retry_continues_an_order_that_had_nothing_to_undo(saga):
    saga.work(reserve=FOR_GOOD)
    assert saga.retry() == ("done", "reserve charge ship")


def test_retry_continues_from_the_step_that_the_operator_names(saga):
    saga.work(ship=FOR_GOOD)
    assert saga.retry("--step=charge") == ("done", "charge ship")


def test_a_step_that_is_killed_in_every_try_is_compensated(saga):
    assert saga.work(charge=["kill", "kill"]) == ("dead", "reserve charge charge release")
    assert saga.job()["last_error"]["class"] == "crashed"


@pytest.mark.parametrize("fault", ["throw", "kill"])
def test_retry_finishes_the_compensation_and_does_not_ship(saga, fault):
    calls = "reserve charge ship ship refund refund"
    assert saga.work(ship=FOR_GOOD, refund=[fault, fault]) == ("dead", calls)
    assert saga.retry() == ("dead", "refund release")
    assert "--step=NAME" in saga.execute("jobqueue", "retry", "order", expected_status=1)
    assert "0 retried, 1 skipped" in saga.execute("jobqueue", "retry", "all", expected_status=1)
    assert saga.retry("--fresh") == ("done", "reserve charge ship")
