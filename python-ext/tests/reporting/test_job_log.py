# SPDX-License-Identifier: MIT
"""Rule N11: the log of each attempt. The handlers are in job_log_worker.py."""
import json
import logging
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from conftest import HANG_SECONDS, wait_for
from jobqueue import JobInfo, Queue, Worker
from stores import fresh_store


def work(dsn: str, **options: Any) -> subprocess.CompletedProcess[str]:
    program = Path(__file__).with_name("job_log_worker.py")
    command = [sys.executable, str(program), dsn, json.dumps(options)]
    result = subprocess.run(command, capture_output=True, text=True, timeout=HANG_SECONDS)
    assert result.returncode == 0, result.stderr
    return result


def find(queue: Queue, id: str) -> JobInfo:
    info = queue.find(id)
    assert info
    return info


def logs(queue: Queue, id: str) -> list[str | None]:
    return [attempt["log"] for attempt in find(queue, id).history]


@pytest.mark.parametrize("processes", [0, 1])
def test_each_attempt_has_its_own_lines(queue: Queue, dsn: str, processes: int) -> None:
    ids = [queue.push("ends", "raise"), queue.push("floods", 0), queue.push("ends", "return")]
    assert "attempt 1 of raise\n" in work(dsn, processes=processes).stderr  # from lastResort
    assert [logs(queue, id) for id in ids] == [
        ["attempt 1 of raise", "attempt 2 of raise"],
        [None],
        ["attempt 1 of return"],
    ]


@pytest.mark.parametrize("how", ["kill", "hang"])
def test_the_lines_survive_the_process(queue: Queue, dsn: str, how: str) -> None:
    id = queue.push("ends", how, tries=1)
    work(dsn, timeout=1, timeout_grace=0.1)
    assert (logs(queue, id), find(queue, id).log) == ([f"attempt 1 of {how}"], None)


@pytest.mark.parametrize("store", ["sqlite", "redis", "postgres", "mariadb"])
def test_a_running_job_shows_its_lines_and_keeps_its_progress(store: str, directory: Path) -> None:
    with contextmanager(fresh_store)(store, directory) as dsn, ThreadPoolExecutor() as executor:
        queue = Queue(dsn)
        id = queue.push("waits", str(directory / "gate"))
        worker = executor.submit(work, dsn)
        try:
            assert wait_for(lambda: find(queue, id).log, "the log") == "waiting"
        finally:
            (directory / "gate").touch()
        worker.result()
        assert (logs(queue, id), find(queue, id).log) == ([None, "waiting"], None)
        assert find(queue, id).progress == {"percent": 40, "note": "earlier"}


@pytest.mark.parametrize("processes", [0, 1])
def test_a_suspended_job_shows_its_lines(queue: Queue, dsn: str, processes: int) -> None:
    id = queue.push("ends", "suspend")
    work(dsn, processes=processes, max_jobs=1)
    assert find(queue, id).log == "attempt 1 of suspend"


def test_the_oldest_lines_are_dropped(queue: Queue, dsn: str) -> None:
    id = queue.push("floods", 5000)
    work(dsn)
    [attempt] = find(queue, id).history
    assert attempt["log"].split("\n") == [f"línea {n}" for n in range(attempt["log_dropped"], 5000)]
    assert 4000 < len(attempt["log"].encode()) <= 4096


def test_the_configuration_of_logging_applies(queue: Queue, dsn: str) -> None:
    id = queue.push("redacts", tries=1)
    work(dsn)
    assert logs(queue, id) == ["INFO first\nINFO a ***"]


@pytest.mark.parametrize(
    "options, expected",
    [({}, "shop.cart"), ({"job_loggers": ["billing", "shop.cart"]}, "billing\nshop.cart")],
)
def test_other_logs_are_copied_only_if_listed(
    queue: Queue, dsn: str, options: Any, expected: str
) -> None:
    queue.push("configures")
    id = queue.push("uses_loggers", ["audit", "billing", "filtered", "shop.cart"])
    assert "audit\nbilling\nshop.cart\nshop.cart\n" in work(dsn, **options).stderr
    assert logs(queue, id) == [expected]


MISSING_LINES = (
    "Log lines are missing, because the handlers behind QueueHandler might redact them. "
    'To copy them anyway, add "root" to job_loggers.'
)


@pytest.mark.parametrize("listed, expected", [([], MISSING_LINES), (["root"], "shop")])
def test_a_root_logger_with_a_queue_handler_is_copied_if_listed(
    queue: Queue, dsn: str, listed: list[str], expected: Any
) -> None:
    queue.push("adds_queue_handler")
    id = queue.push("uses_loggers", ["shop", "filtered"])
    work(dsn, job_loggers=listed)
    assert logs(queue, id) == [expected]


def test_a_worker_leaves_logging_as_it_was(queue: Queue) -> None:
    def state() -> Any:
        handlers = [(handler, handler.filters[:]) for handler in logging.root.handlers]
        return logging.getLogRecordFactory(), logging.root.filters[:], handlers

    before = state()
    queue.push("logs")
    Worker(queue).handle("logs", lambda job, payload: logging.warning("line")).run_next()
    assert state() == before


def test_a_thread_logs_for_its_job(queue: Queue, dsn: str) -> None:
    id = queue.push("uses_thread")
    work(dsn)
    assert logs(queue, id) == ["from a thread"]


def test_concurrent_jobs_have_separate_logs(queue: Queue, dsn: str) -> None:
    ids = [queue.push("overlaps", name) for name in "ab"]
    work(dsn, overlap=True)
    assert [logs(queue, id) for id in ids] == [["a begins\na ends"], ["b begins\nb ends"]]


@pytest.mark.parametrize("query, errors", [("", "class"), ("&job_log=false", "full")])
def test_the_log_can_be_turned_off(queue: Queue, dsn: str, query: str, errors: str) -> None:
    id = queue.push("ends", "raise")
    work(dsn + query, errors=errors)
    assert logs(queue, id) == [None, None]


def test_a_reserved_job_ignores_lines_after_its_end(queue: Queue) -> None:
    id = queue.push("job")
    job = queue.reserve()
    assert job
    job.log("\0 before")
    job.fail("no")
    job.log("after")
    assert logs(queue, id) == ["\\x00 before"]


def test_the_strings_of_a_sensitive_value_are_masked(queue: Queue) -> None:  # rule P4
    payload = {"name": "Grace", "login": {"codes": ["1234", 5], "language": "en"}}
    id = queue.push("job", payload, sensitive=["login"])
    job = queue.reserve()
    assert job
    job.log("Grace entered the codes 1234 and 5")
    job.fail("no")
    assert logs(queue, id) == ["Grace entered the codes *** and 5"]


def test_json_output_names_its_job(queue: Queue, dsn: str) -> None:
    for _ in range(100):
        queue.push("prints")
    events = map(json.loads, work(dsn, output="json").stdout.splitlines())
    assert [e["id"] == e["text"] for e in events if e["event"] == "output"] == [True] * 200
