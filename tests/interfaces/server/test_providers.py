# SPDX-License-Identifier: MIT
"""The rows of doc/operations/providers.md that are marked as emulated (rules K2 and N5)."""
from __future__ import annotations

import contextlib
import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from openapi import Api
from providers import EMULATIONS, NEON_SETTINGS, port_of, postgres, psql, wait_until
from serving import PROGRAM, TIMEOUT, Server
from stores import server_command, with_option

from jobqueue import Queue

pytestmark = pytest.mark.slow


@pytest.fixture
def dsn(request: pytest.FixtureRequest) -> Iterator[str]:
    with EMULATIONS[request.param]() as dsn:
        yield dsn


def on(*providers: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("dsn", providers, indirect=True)


def run(dsn: str, *arguments: str, status: int | None = 0) -> str:
    command = [PROGRAM, *arguments, f"--dsn={dsn}"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT)
    assert status in (None, result.returncode), result.stdout + result.stderr
    return (result.stdout + result.stderr).strip()


def problems(dsn: str) -> list[str]:
    """Returns the names of the checks of `doctor` that fail."""
    findings = json.JSONDecoder().raw_decode(run(dsn, "doctor", "--json", status=None))[0]
    return [found["check"] for found in findings["findings"] if found["severity"] == "problem"]


@contextlib.contextmanager
def worker(dsn: str, directory: Path, *options: str) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a worker that appends the name of each started job to the file "ledger"."""
    handler = directory / "handler"
    handler.write_text(
        "#!/bin/sh\n"
        'echo "$JOBQUEUE_NAME" >>ledger\n'
        'while [ "$JOBQUEUE_NAME" = hang ] && [ ! -e proceed ]; do sleep 0.05; done\n'
        '[ "$JOBQUEUE_NAME" != fail ] && [ "$JOBQUEUE_NAME" != hang ]\n'
    )
    handler.chmod(0o755)
    (directory / "ledger").touch()
    command = [PROGRAM, "work", f"--dsn={dsn}", f"--exec={handler}", *options]
    with subprocess.Popen(command, cwd=directory) as process:
        try:
            yield process
        finally:
            (directory / "proceed").touch()
            process.terminate()


def starts(directory: Path, name: str) -> int:
    return (directory / "ledger").read_text().split().count(name)


@on(*EMULATIONS)
def test_jobs_run_retry_and_are_scheduled_cancelled_and_shown(
    dsn: str, server: Server, tmp_path: Path
) -> None:
    api = Api(server)
    run(dsn, "migrate")
    run(dsn, "cancel", run(dsn, "push", "later", "--delay=1h"))
    with worker(dsn, tmp_path, "--queue=mail,default", "--tries=2", "--backoff=0.1"):
        wait_until(lambda: api.get("workers")["workers"])
        failing = run(dsn, "push", "fail", "--queue=mail")
        wait_until(lambda: api.get("jobs/{id}", failing)["state"] == "dead")
        hanging = run(dsn, "push", "hang")
        wait_until(lambda: starts(tmp_path, "hang"))
        api.post("jobs/{id}/cancel", hanging)
        (tmp_path / "proceed").touch()
        run(dsn, "schedule", "often", "tick", "--every=1")
        wait_until(lambda: starts(tmp_path, "tick") >= 2)
        run(dsn, "schedule", "often", "--remove")
        run(dsn, "status", "--max-dead=10")
        for path in "overview", "queues", "jobs", "schedules", "flows", "history", "doctor":
            api.get(path)
    assert [starts(tmp_path, name) for name in ("later", "fail", "hang")] == [0, 2, 1]


@on(*EMULATIONS)
def test_doctor_reports_only_real_problems(dsn: str, request: pytest.FixtureRequest) -> None:
    has_no_append_only_file = request.node.callspec.id == "memorystore"
    run(dsn, "migrate")
    assert problems(dsn) == (["durability"] if has_no_append_only_file else [])


@on("upstash", "memorystore")
def test_a_push_wakes_an_idle_worker(dsn: str, tmp_path: Path) -> None:
    with worker(dsn, tmp_path, "--sleep=3600", "--lease=3600"):
        for count in 1, 2, 3:
            run(dsn, "push", "mail")
            wait_until(lambda count=count: starts(tmp_path, "mail") == count)


@on("upstash")
def test_short_lived_workers_rescue_jobs_without_the_servers_uptime(
    dsn: str, queue: Queue, tmp_path: Path
) -> None:
    """Rule C5. A new connection is no restart. The lease must exceed the grace period."""
    queue.push("mail")
    assert queue.reserve(lease=15)

    def is_rescued() -> bool:
        with worker(dsn, tmp_path, "--stop-when-empty") as process:
            assert process.wait(TIMEOUT) == 0
        return starts(tmp_path, "mail") == 1

    wait_until(is_rescued)


@on("supabase-transaction")
def test_the_data_api_has_no_access_to_the_default_schema(dsn: str) -> None:
    run(dsn, "push", "mail")
    assert psql(dsn, "SELECT has_schema_privilege('anon', 'jobqueue', 'USAGE')") == "f\n"


@on("supabase-transaction")
def test_doctor_reports_a_store_that_the_data_api_exposes(dsn: str) -> None:
    exposed = with_option(dsn, "schema=public")
    run(exposed, "migrate")
    assert psql(dsn, "SET ROLE anon; SELECT count(*) FROM jobqueue_job; RESET ROLE") == "0\n"
    assert problems(exposed) == ["privileges"]
    psql(dsn, "REVOKE ALL ON ALL TABLES IN SCHEMA public FROM anon, authenticated")
    assert problems(exposed) == []
    psql(dsn, "GRANT SELECT ON jobqueue_jobs TO authenticated")
    assert problems(exposed) == ["privileges"]


@on("elasticache-serverless")
def test_a_bulk_push_stays_below_the_limit_of_arguments(queue: Queue) -> None:
    queue.push_many([("mail", {}, {"unique": f"key-{n}", "delay": 60}) for n in range(1000)])
    assert queue.stats("default").delayed == 1000


@on("upstash")
def test_a_bulk_push_stays_below_the_size_of_a_request(queue: Queue) -> None:
    queue.push_many([("mail", {"text": "x" * 100_000})] * 120)
    assert queue.stats("default").ready == 120


def test_a_suspended_server_loses_neither_jobs_nor_its_capacity(tmp_path: Path) -> None:
    """Neon's scale to zero ends all sessions and empties the unlogged tables, as a crash does."""
    with postgres(*NEON_SETTINGS) as directory:
        dsn = f"postgresql://app@127.0.0.1:{port_of(directory)}/shop"
        with contextlib.closing(Queue(dsn)) as queue, worker(dsn, tmp_path):
            run(dsn, "capacity", "imports", "2")
            queue.push("import", queue="imports")
            server_command("kill", directory)
            server_command("restart", directory)
            queue.push("import", queue="imports")
            assert "full" in run(dsn, "push", "import", "--queue=imports", status=None)
            queue.push("mail")
            wait_until(lambda: starts(tmp_path, "mail"))
