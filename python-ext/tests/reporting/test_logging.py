# SPDX-License-Identifier: MIT
"""What a worker logs about failures and child replacement (rule G4).

The `program` fixture (conftest.py) runs a worker script in a subprocess. In the script, @on(name)
registers a handler and record() passes values to the test.
"""
from __future__ import annotations

import json
import traceback
from unittest import mock

import pytest

from conftest import Program
from jobqueue._util.reporting import describe_error

FAILING = """
@on("a", failed=lambda info, error: worker.stop() or 1 / 0)
def send(job, payload):
    return payload["email"]
"""


@pytest.mark.parametrize("processes", [0, 1])
def test_failure_has_class_and_traceback(program: Program, processes: int) -> None:
    program.queue.push("a", {})
    run = program.run(FAILING, processes=processes, output="auto")
    assert "(attempts_exhausted): KeyError: 'email'\n" in run.out
    assert "\n    Traceback" in run.out and ", in send\n" in run.out
    assert "retrying in 1 s: ZeroDivisionError: " in run.err and "\n    Traceback" in run.err


def test_json_failure_stays_one_object_however_large(program: Program) -> None:
    program.queue.push("a")
    run = program.run("""worker.handle("a", lambda job, p: {}['"' * 40000])""", output="json")
    (failure,) = (o for o in map(json.loads, run.out.splitlines()) if o["event"] == "failed")
    assert failure["class"] == "KeyError" and "program.py:" in failure["location"]
    assert failure["trace"].startswith("Traceback")


def test_repeated_stack_is_formatted_once(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(number: int) -> None:
        if number < 3:
            raise ValueError(f"order {number}")
        raise ValueError("at another line")

    format_tb = mock.Mock(wraps=traceback.format_tb)
    monkeypatch.setattr(traceback, "format_tb", format_tb)
    for number in range(4):
        with pytest.raises(ValueError) as raised:
            fail(number)
        assert describe_error(raised.value)[3] == "".join(traceback.format_exception(raised.value))
    assert format_tb.call_count == 2


def test_missing_handler_line_names_the_queue(program: Program) -> None:
    program.queue.push("other", queue="mail")
    assert 'version 1 on queue "mail"' in program.run("", queues="mail").err


def test_memory_limit_is_checked_after_every_job_and_logged(program: Program) -> None:
    program.queue.push_many([("a",)] * 30)
    run = program.run(
        """
        kept = []
        @on("a", tries=3)
        def leak(job, payload):
            record(5 * len(kept))
            kept.append(b"x" * (5 << 20))
        """,
        memory=32,
    )
    assert len(run.records()) == 30 and max(run.records()) < 32
    assert run.out.count("above the memory limit of 32 MB") >= run.records().count(0) - 1 > 0


def test_pool_passes_each_line_to_a_callable_once(program: Program) -> None:
    program.queue.push_many([("a",)] * 3)
    run = program.run(
        """
        worker = Worker(queue, recycle_jobs=1, output=lambda line: print(">", line))
        worker.handle("a", lambda job, payload: None)
        """
    )
    assert all(line.startswith("> ") for line in run.out.splitlines())
    assert run.out.count("watching") == 1 and run.out.count("Processed") == 3
