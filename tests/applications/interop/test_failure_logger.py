# SPDX-License-Identifier: MIT
"""JobQueue\\FailureLogger with Monolog. The worker is failure_logger.php.

The records match Python's, which python-ext/tests/reporting/test_error_reporting.py checks.
"""
from __future__ import annotations

import json
import os
import subprocess
from pathlib import Path
from typing import Any

import pytest

from jobqueue import Queue


def run_job(
    directory: Path, name: str, processes: int = 1, grace: float = 30, **options: Any
) -> list[dict[str, Any]]:
    """Pushes a job with the id "j1", runs the worker and returns the log records."""
    dsn, log = f"sqlite:{directory}/queue.db", directory / "log"
    with Queue(dsn) as queue:
        queue.push(name, id="j1", **options)
    php = [os.environ["TEST_PHP_EXECUTABLE"], f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"]
    script = Path(__file__).with_name("failure_logger.php")
    command = [*php, script, dsn, str(processes), str(grace), log]
    subprocess.run(command, check=True, timeout=90)
    return [json.loads(line) for line in log.read_text().splitlines()]


def attempts(records: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [record["context"] for record in records if "job_outcome" in record["context"]]


@pytest.mark.parametrize("processes", [0, 1])
def test_each_failed_attempt_is_logged_once(tmp_path: Path, processes: int) -> None:
    records = run_job(tmp_path, "throws", processes, tries=2)
    assert [(record["level_name"], record["message"]) for record in records] == [
        ("ERROR", "Queue job throws j1 failed on attempt 1: DomainException: no stock"),
        ("ERROR", "Queue job throws j1 failed on attempt 2: DomainException: no stock"),
        ("WARNING", "Queue job throws j1 failed permanently: no stock"),
    ]
    job = {"job_id": "j1", "job_name": "throws", "job_queue": "default"}
    assert records[1]["context"].pop("exception")["class"] == "DomainException"
    assert records[1]["context"] == {**job, "job_attempt": 2, "job_outcome": "failed"}
    assert records[2]["context"] == {**job, "job_reason": "attempts_exhausted"}


@pytest.mark.parametrize("processes", [0, 1])
def test_timeout_has_its_exception(tmp_path: Path, processes: int) -> None:
    (attempt,) = attempts(run_job(tmp_path, "sleeps", processes))
    assert attempt["exception"]["class"] == "JobQueue\\JobTimeout"
    assert attempt["job_outcome"] == "timed_out"


@pytest.mark.parametrize(
    "name, outcome", [("crashes", "crashed"), ("hangs", "timed_out"), ("exits", "exited")]
)
def test_attempt_that_ends_its_process(tmp_path: Path, name: str, outcome: str) -> None:
    (attempt,) = attempts(run_job(tmp_path, name, grace=0.2 if name == "hangs" else 30))
    assert (attempt["job_id"], attempt["job_attempt"], attempt["job_outcome"]) == ("j1", 1, outcome)


def test_retry_after_is_a_warning(tmp_path: Path) -> None:
    (record,) = run_job(tmp_path, "limited", tries=2)
    assert record["level_name"] == "WARNING"
