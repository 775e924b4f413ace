# SPDX-License-Identifier: MIT
"""PHP and Python share a store: each reads the other's payloads, results and errors.

Runs on SQLite and on each server that JOBQUEUE_TEST_REDIS, _POSTGRES and _MARIADB name. The PHP
side is peer.php, run by TEST_PHP_EXECUTABLE with the extension JOBQUEUE_EXTENSION. The vectors are
the sample payloads in vectors/payload.json.
"""
from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import textwrap
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from jobqueue import Job, Queue, State, Worker
from payload_vectors import VECTORS, identical, to_value
from stores import STORES, fresh_store

HERE = Path(__file__).resolve().parent


@pytest.fixture(params=STORES)
def dsn(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    yield from fresh_store(request.param, tmp_path)


def php_command(*arguments: str) -> list[str]:
    program, extension = os.environ.get("TEST_PHP_EXECUTABLE"), os.environ.get("JOBQUEUE_EXTENSION")
    if not program or not extension:
        pytest.fail("TEST_PHP_EXECUTABLE or JOBQUEUE_EXTENSION is not set")
    return [program, "-d", f"extension={extension}", str(HERE / "peer.php"), *arguments]


def php(*arguments: str, stdin: str | None = None) -> Any:
    result = subprocess.run(
        php_command(*arguments), capture_output=True, text=True, timeout=120, input=stdin
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return json.loads(result.stdout)


# ---- values --------------------------------------------------------------------------------------


def maps_in(value: Any) -> Iterator[dict[Any, Any]]:
    if isinstance(value, dict):
        yield value
        for item in value.values():
            yield from maps_in(item)
    elif isinstance(value, list):
        for item in value:
            yield from maps_in(item)


def after_php(value: Any) -> Any:
    """Returns the value after a round trip through PHP, where valid UTF-8 bytes become a str."""
    if isinstance(value, bytes):
        try:
            return value.decode()
        except UnicodeDecodeError:
            return value
    if isinstance(value, dict):
        return {key: after_php(item) for key, item in value.items()}
    return [after_php(item) for item in value] if isinstance(value, list) else value


def survives_php(value: Any, maps: str) -> bool:
    """Returns whether the value survives a PHP handler with this `maps` option.

    With maps="array", a map that is empty or has the keys 0, 1, 2, ... comes back as a list, and
    numeric string keys become integers. With maps="object", integer keys become strings.
    """
    for mapping in maps_in(value):
        keys = list(mapping)
        numbers = [key for key in keys if isinstance(key, int)]
        digits = [key for key in keys if isinstance(key, str) and key.lstrip("-").isdigit()]
        if maps == "object" and numbers:
            return False
        if maps == "array" and (
            digits
            or not keys
            or keys == list(range(len(keys)))
            or any(n > 2**63 - 1 for n in numbers)
        ):
            return False
    return True


VECTOR_VALUES = {vector["name"]: to_value(vector["value"]) for vector in VECTORS["good"]}


def echo_back(queue: Queue) -> int:
    """Runs each "echo" job by pushing its payload back, and returns the number of jobs."""
    worker = Worker(queue, processes=0, tries=1, output="quiet")

    def echo(job: Job, payload: Any) -> None:
        queue.push("reply", payload, queue="replies", context=job.context)

    worker.handle("echo", echo)
    n = 0
    while worker.run_next():
        n += 1
    return n


def test_php_pushes_python_handles_php_compares(dsn: str) -> None:
    """Rules A2, A5: every vector survives a round trip through Python."""
    pushed = php("push", dsn)
    assert pushed > 80
    queue = Queue(dsn)
    assert echo_back(queue) == pushed and queue.jobs(state="dead") == []
    report = php("check-echoes", dsn)
    assert report == {"compared": pushed, "changed": []}


@pytest.mark.parametrize("maps", ["array", "object"])
def test_python_pushes_php_handles_python_compares(dsn: str, maps: str) -> None:
    """Rules A2, A5: every vector that PHP can represent survives a round trip through it."""
    values = {name: value for name, value in VECTOR_VALUES.items() if survives_php(value, maps)}
    assert len(values) > 80
    queue = Queue(dsn)
    queue.push_many(
        ("echo", {"name": name, "value": value}, {"context": {"trace": f"from Python, {name} é"}})
        for name, value in values.items()
    )
    php("echo", dsn, maps)
    assert queue.jobs(state="dead") == []
    changed, n = [], 0
    while job := queue.reserve("replies"):
        name = job.payload["name"]
        if not identical(job.payload["value"], after_php(values[name])) or job.context != {
            "trace": f"from Python, {name} é"
        }:
            changed.append((name, job.payload["value"]))
        job.done()
        n += 1
    assert (changed, n) == ([], len(values))


# ---- results -------------------------------------------------------------------------------------


def test_php_reads_results_from_python(dsn: str) -> None:
    """Rule N7: PHP reads the result and the progress that a Python handler stored."""
    ids = php("push-tracked", dsn)
    assert len(ids) > 80
    worker = Worker(Queue(dsn), processes=0, tries=1, output="quiet")

    def identity(job: Job, payload: Any) -> Any:
        job.progress(12.5, "from Python \U0001f4a5")
        return payload["value"]

    worker.handle("identity", identity)
    while worker.run_next():
        pass
    report = php("check-results", dsn, stdin=json.dumps(ids))
    assert report == {"compared": len(ids), "changed": []}


@pytest.mark.parametrize("maps", ["array", "object"])
def test_python_reads_results_from_php(dsn: str, maps: str) -> None:
    """Rule N7: Python reads the result and the progress that a PHP handler stored."""
    values = {name: value for name, value in VECTOR_VALUES.items() if survives_php(value, maps)}
    queue = Queue(dsn)
    ids = {
        name: queue.push("identity", {"value": value}, track=True) for name, value in values.items()
    }
    php("return-values", dsn, maps)
    changed = []
    for name, id in ids.items():
        info = queue.find(id)
        assert info is not None and info.state is State.DONE and info.result_error is None, name
        assert info.progress == {"percent": 87.5, "note": "from PHP \U0001f4a5"}
        expected = after_php(values[name])
        if not (identical(info.result, expected) and identical(queue.wait(id, 0), expected)):
            changed.append((name, info.result))
    assert changed == []


# ---- pools ---------------------------------------------------------------------------------------

POOL = """
import sys, time, os
from jobqueue import *
worker = Worker(Queue(sys.argv[1]), processes=2, output="quiet")
def record(job, payload):
    time.sleep(0.002)
    fd = os.open(sys.argv[2], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
    os.write(fd, f"python {job.name} {job.id}\\n".encode())
    os.close(fd)
async def async_record(job, payload): record(job, payload)
worker.handle("both", record).handle("python.only", async_record)
sys.exit(worker.run())
"""


def test_mixed_pools_on_one_queue(dsn: str, tmp_path: Path) -> None:
    """Rules C3, F3: each job runs once, in a pool that has a handler for it."""
    records, program = tmp_path / "records", tmp_path / "pool.py"
    program.write_text(textwrap.dedent(POOL))
    queue = Queue(dsn)
    queue.migrate()
    ids: list[Any] = []
    pools = [
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        for command in (
            php_command("pool", dsn, str(records)),
            [sys.executable, str(program), dsn, str(records)],
        )
    ]

    def wait_until(condition: Callable[[], bool], description: str) -> None:
        deadline = time.monotonic() + 90
        while not condition():
            assert time.monotonic() < deadline, f"waited for {description}"
            assert [pool.poll() for pool in pools] == [None, None], [
                pool.communicate() for pool in pools
            ]
            time.sleep(0.01)

    def both_have_run() -> bool:
        ids.extend(queue.push_many(("both", i) for i in range(8)))
        content = records.read_text() if records.exists() else ""
        return "php both" in content and "python both" in content

    try:
        wait_until(lambda: len(queue.workers()) == 2, "the pools")
        for i in range(20):
            ids += [queue.push("php.only", i), queue.push("python.only", i)]
        wait_until(both_have_run, "jobs in both pools")
        wait_until(lambda: queue.stats("default").backlog == 0, "the last jobs")
    finally:
        for pool in pools:
            pool.send_signal(signal.SIGTERM)
        outputs = [pool.communicate(timeout=60)[0] for pool in pools]
    assert [pool.returncode for pool in pools] == [0, 0], outputs
    rows = [line.split() for line in records.read_text().splitlines()]
    assert (
        sorted(row[2] for row in rows) == sorted(str(id) for id in ids)
        and queue.stats("default").dead == 0
    )
    assert {row[0] for row in rows if row[1] == "both"} == {"php", "python"}
    assert {row[0] for row in rows if row[1] == "php.only"} == {"php"}
    assert {row[0] for row in rows if row[1] == "python.only"} == {"python"}


# ---- errors --------------------------------------------------------------------------------------


@pytest.mark.smoke
def test_python_reads_an_error_from_php(dsn: str) -> None:
    """Rule F5: the class, message, location and trace are stored."""
    queue = Queue(dsn)
    id = queue.push("php.raises", {"n": 1})
    php("raise", dsn)
    (info,) = queue.jobs(state="dead")
    assert info.id == id and info.reason == "attempts_exhausted" and info.payload == {"n": 1}
    assert info.last_error and info.last_error["class"] == "DomainException"
    assert info.last_error["message"] == "no such invoice \U0001f4a5"
    assert "peer.php:" in str(info.last_error["location"]) and "peer.php(" in str(
        info.last_error["trace"]
    )
    assert info.history[0]["outcome"] == "failed" and info.history[0]["class"] == "DomainException"


def test_php_reads_an_error_from_python(dsn: str) -> None:
    """Rule F5: the class, message, location and trace are stored."""
    queue = Queue(dsn)
    worker = Worker(queue, processes=0, tries=1, output="quiet")

    async def raises(job: Job, payload: Any) -> None:
        raise LookupError("no such invoice \U0001f4a5\0")

    worker.handle("python.raises", raises)
    queue.push("python.raises", {"n": 1})
    assert worker.run_next()
    report = php("dead", dsn)
    assert (report["name"], report["reason"], report["outcome"], report["payload"]) == (
        "python.raises",
        "attempts_exhausted",
        "failed",
        {"n": 1},
    )
    assert report["error"]["class"] == "LookupError" and report["error"]["message"].startswith(
        "no such invoice \U0001f4a5"
    )
    assert (
        "test_interop.py:" in report["error"]["location"]
        and "in raises" in report["error"]["trace"]
    )
