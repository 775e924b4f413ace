# SPDX-License-Identifier: MIT
"""PHP, Python and the CLI report the same fields and errors, and reserve() matches a worker.

python(), php() and cli() run the same operation through each interface.
"""
from __future__ import annotations

import json
import os
import re
import sqlite3
import subprocess
from collections.abc import Iterator
from contextlib import closing
from dataclasses import asdict
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from jobqueue import PushIncomplete, Queue, Worker
from jobqueue._core import PUSH_CHUNK
from stores import STORES, fresh_store

sqlite_only = pytest.mark.parametrize("dsn", ["sqlite"], indirect=True)


@pytest.fixture(params=STORES)
def dsn(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    yield from fresh_store(request.param, tmp_path)


@pytest.fixture
def queue(dsn: str) -> Iterator[Queue]:
    """Has the dead jobs a, b and c. The ready job "owner" has the same unique key as job a."""
    with closing(Queue(dsn)) as queue:
        for id in "abc":
            queue.push("mail", {"to": 1}, id=id, unique=id, track=True, tries=2, context={"k": "v"})
            queue.reserve().fail("rejected")
        queue.push("mail", id="owner", unique="a")
        yield queue


def python(dsn: str, method: str, **arguments: Any) -> Any:
    def encode(value: Any) -> Any:
        if isinstance(value, datetime):
            return value.isoformat(timespec="milliseconds").replace("+00:00", "Z")
        return asdict(value)

    with closing(Queue(dsn)) as queue:
        try:
            result = getattr(queue, method)(**arguments)
        except Exception as error:
            return {"error": type(error).__name__, "message": str(error)}
    return json.loads(json.dumps(result, default=encode))


def php(dsn: str, method: str, **arguments: Any) -> Any:
    program, extension = (os.environ["TEST_PHP_EXECUTABLE"], os.environ["JOBQUEUE_EXTENSION"])
    command = [program, f"-dextension={extension}", Path(__file__).with_name("call.php")]
    return json.loads(subprocess.check_output([*command, dsn, method, json.dumps(arguments)]))


def cli(dsn: str, *arguments: str, input: str = "") -> subprocess.CompletedProcess[str]:
    command = [os.environ["JOBQUEUE_BIN"], *arguments, f"--dsn={dsn}"]
    return subprocess.run(command, input=input, capture_output=True, text=True, timeout=60)


def execute(dsn: str, sql: str, *parameters: Any) -> None:
    with closing(sqlite3.connect(dsn.partition("?")[0].removeprefix("sqlite://"))) as db, db:
        db.execute(sql, parameters)


def test_job_fields(dsn: str, queue: Queue) -> None:
    listed = json.loads(cli(dsn, "failed", "--json").stdout)["jobs"]
    for job in listed:  # diagnostics that only the CLI shows
        del job["snoozed"]
    assert len(listed) == 3
    assert python(dsn, "jobs", state="dead") == php(dsn, "jobs", state="dead") == listed


@sqlite_only
def test_worker_fields(dsn: str, queue: Queue) -> None:
    listed = json.loads(cli(dsn, "workers", "--json").stdout)["workers"][0].keys() - {"paused"}
    assert python(dsn, "workers")[0].keys() == php(dsn, "workers")[0].keys() == listed


def test_a_cursor_works_in_any_client_after_its_job_is_retried(dsn: str, queue: Queue) -> None:
    first, *rest = queue.jobs(state="dead")
    queue.retry(first.id)
    for page in (
        python(dsn, "jobs", state="dead", after=first.cursor),
        php(dsn, "jobs", state="dead", after=first.cursor),
        json.loads(cli(dsn, "failed", "--json", f"--after={first.cursor}").stdout)["jobs"],
    ):
        assert [job["id"] for job in page] == [job.id for job in rest]


@sqlite_only
@pytest.mark.parametrize(
    ("method", "arguments", "command", "error"),
    [
        ("retry", {}, "retry", "ValueError"),
        ("delete", {}, "delete", "ValueError"),
        ("delete", {"ids": "a", "name": "mail"}, "delete a --name=mail", "ValueError"),
        ("delete", {"ids": "missing"}, "delete missing", "ActionIncomplete"),
        ("retry", {"ids": "a"}, "retry a", "ActionIncomplete"),
        ("delete", {"reason": "typo"}, "delete --reason=typo", "ValueError"),
        ("jobs", {"state": "dead", "after": "a"}, "failed --after=a", "ValueError"),
    ],
)
def test_errors(
    dsn: str, queue: Queue, method: str, arguments: dict[str, str], command: str, error: str
) -> None:
    result = cli(dsn, *command.split())
    assert result.returncode == (2 if error == "ValueError" else 1)
    totals = result.stdout.replace("\n", ": ")  # an exception has them in its message
    expected = {"error": error, "message": totals + result.stderr.strip().partition("error: ")[2]}
    assert python(dsn, method, **arguments) == php(dsn, method, **arguments) == expected
    assert len(queue.jobs(state="dead")) == 3


@sqlite_only
@pytest.mark.parametrize("call", [python, php])
def test_bulk_operations(dsn: str, queue: Queue, call: Any) -> None:
    assert call(dsn, "delete", ids="a\0b")["error"] == "ValueError"
    assert call(dsn, "retry", all=True)["error"] == "ActionIncomplete"
    assert [job.id for job in queue.jobs(state="dead")] == ["a"]
    assert cli(dsn, "retry", "--all").returncode == 1
    assert cli(dsn, "delete", "--all", "--dry-run").stdout.endswith("1 would be deleted\n")
    assert call(dsn, "delete", all=True) == 1


@sqlite_only
@pytest.mark.parametrize("jobs_after", [0, 1])
@pytest.mark.parametrize("client", ["python", "php", "cli"])
@pytest.mark.parametrize(
    "options",
    [{"tries": -1}, {"id": "j0"}],
    ids=["invalid option", "existing id"],
)
def test_a_rejected_job_in_the_second_chunk_is_reported_in_its_place(
    dsn: str, options: dict[str, Any], client: str, jobs_after: int
) -> None:
    jobs: list[dict[str, Any]] = [{"id": f"j{i}"} for i in range(PUSH_CHUNK + 1 + jobs_after)]
    expected = [job["id"] for job in jobs]
    jobs[PUSH_CHUNK], expected[PUSH_CHUNK] = options, None

    if client == "python":
        with closing(Queue(dsn)) as queue:
            with pytest.raises(PushIncomplete) as caught:
                queue.push_many(("mail", None, job) for job in jobs)
        results = caught.value.results
    elif client == "php":
        results = php(dsn, "pushMany", jobs=[{0: "mail", **job} for job in jobs])["results"]
    else:
        lines = "".join(json.dumps({"name": "mail", **job}) + "\n" for job in jobs)
        report = json.loads(cli(dsn, "push", "-", "--json", input=lines).stdout)
        results = [row.get("id") for row in sorted(report["results"], key=lambda row: row["line"])]
    assert [id if isinstance(id, str) else None for id in results] == expected
    assert python(dsn, "stats", queue="default")["ready"] == PUSH_CHUNK + jobs_after


def test_reserve_records_history(queue: Queue) -> None:
    id = queue.push("a", queue="other", track=True)
    queue.reserve("other").done()
    assert [entry["outcome"] for entry in queue.find(id).history] == ["done"]


def run_failure_hooks(queue: Queue) -> None:
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("mail", lambda job, payload: None).run(stop_when_empty=True)


@sqlite_only
def test_stored_control_characters_are_not_printed(
    dsn: str, queue: Queue, caplog: pytest.LogCaptureFixture
) -> None:
    hostile = "x\x1b[2J\x9b31m"
    queue.reserve().fail(hostile)
    run_failure_hooks(queue)
    execute(dsn, "UPDATE jobqueue_job SET id = ? WHERE id = ?", hostile, queue.push("mail"))
    for text in ("".join(caplog.messages), cli(dsn, "work", "--exec=true", "--once").stdout):
        assert "31m" in text and not re.search("[\x1b\x9b]", text)
