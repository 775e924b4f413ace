# SPDX-License-Identifier: MIT
"""This version ("old") and the next one ("new", see next_version.py) share a store.

doc/operations/upgrading.md has the promises under test. The test process uses the old library.
"""
from __future__ import annotations

import json
import os
import sqlite3
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing
from datetime import datetime
from itertools import accumulate, pairwise
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

import application
import next_version
import pytest
from next_version import COMPATIBLE, CURRENT, FIELD, NEXT
from stores import STORES, fresh_store, with_option

from jobqueue import Queue

OLD = Path(os.environ["JOBQUEUE_BUILD"]) / ".libs"
Entry = dict[str, Any]


@pytest.fixture(scope="module")
def new(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return next_version.build(tmp_path_factory.mktemp("new"), compatible=COMPATIBLE)


@pytest.fixture(scope="module")
def incompatible(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return next_version.build(tmp_path_factory.mktemp("incompatible"), compatible=NEXT)


@pytest.fixture(params=STORES)
def dsn(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    yield from fresh_store(request.param, tmp_path)


def environment(library: Path) -> dict[str, str]:
    return os.environ | {"LD_LIBRARY_PATH": f"{library}:{os.environ.get('LD_LIBRARY_PATH', '')}"}


def jobqueue(library: Path, dsn: str, *arguments: str, succeeds: bool | None = True) -> str:
    command = [OLD / "jobqueue", arguments[0], f"--dsn={dsn}", *arguments[1:]]
    result = subprocess.run(
        command, env=environment(library), capture_output=True, text=True, timeout=60, check=False
    )
    assert succeeds in (None, result.returncode == 0), result
    return result.stdout + result.stderr


def execute(dsn: str, sql: str) -> str:
    url = urlsplit(dsn)
    if url.scheme == "sqlite":
        with closing(sqlite3.connect(url.path)) as connection:
            return "".join(str(row[0]) for row in connection.execute(sql))
    if url.scheme == "mysql":
        command = ["mariadb", "--no-defaults", f"-h{url.hostname}", f"-P{url.port}"]
        command += [f"-u{url.username}", url.path[1:], "-Ne", sql]
    else:
        command = ["psql", "-qXAt", dsn.partition("?")[0]]
        command += ["-c", f"SET search_path = {parse_qs(url.query)['schema'][0]}", "-c", sql]
    return subprocess.check_output(command, text=True).strip()


class Deployment:
    """Starts and stops the workers and producers of both versions."""

    def __init__(self, dsn: str, directory: Path, libraries: dict[str, Path]) -> None:
        self.dsn, self.libraries, self.queue = dsn, libraries, Queue(dsn)
        self.ledger, self.errors = directory / "ledger", directory / "errors"
        self.ledger.touch()
        self.processes: dict[tuple[str, str], subprocess.Popen[bytes]] = {}
        self.signalled: set[str] = set()

    def start(self, version: str) -> None:
        for role in ("work", "produce"):
            command = [sys.executable, application.__file__, role, self.dsn, self.ledger, version]
            with self.errors.open("a") as errors:
                self.processes[version, role] = subprocess.Popen(
                    command, env=environment(self.libraries[version]), stderr=errors
                )

    def stop(self, version: str, roles: tuple[str, ...] = ("produce", "work")) -> None:
        for role in roles:
            self.processes[version, role].terminate()
            assert self.processes[version, role].wait(60) == 0, self.errors.read_text()
            del self.processes[version, role]

    def entries(self, event: str, since: float = 0) -> list[Entry]:
        lines = self.ledger.read_text().split("\n")[:-1]  # the last one may be incomplete
        return [e for e in map(json.loads, lines) if e["event"] == event and e["time"] >= since]

    def wait_until(self, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + 60
        while not condition():
            is_running = all(process.poll() is None for process in self.processes.values())
            assert is_running and time.monotonic() < deadline, self.errors.read_text()
            time.sleep(0.1)

    def wait_for_traffic(self) -> None:
        """Waits until each running version has run jobs of each, and the schedule has ticked."""
        since, versions = time.monotonic(), {version for version, _ in self.processes}

        def has_mixed() -> bool:
            pushed_by = {e["key"]: e["version"] for e in self.entries("pushed", since)}
            seen = {(pushed_by.get(e["key"]), e["version"]) for e in self.entries("ran", since)}
            return seen >= {(producer, worker) for producer in versions for worker in versions}

        self.wait_until(has_mixed)
        self.wait_until(lambda: self.entries("tick", since) and self.entries("reserved", since))

    def resume_orders(self) -> None:
        for job_id in {entry["id"] for entry in self.entries("reserved")} - self.signalled:
            self.queue.signal(job_id, "go")
            self.signalled.add(job_id)

    def is_drained(self) -> bool:
        self.resume_orders()
        ran = {entry["key"] for entry in self.entries("ran")}
        return ran >= {entry["key"] for entry in self.entries("pushed")} and all(
            flow.finished_at for flow in self.queue.flows(limit=1000)
        )


def check_ledger(deployment: Deployment) -> None:
    ran, reserved = deployment.entries("ran"), deployment.entries("reserved")
    pushed = deployment.entries("pushed")
    assert Counter(e["key"] for e in ran) == Counter(e["key"] for e in pushed)

    # No step ran twice, and each version finished jobs whose first step the other had stored.
    assert set(Counter(e["key"] for e in reserved).values()) == {1}
    ran_by_key = {e["key"]: e for e in ran}
    handovers = {(e["version"], ran_by_key[e["key"]]["version"]) for e in reserved}
    assert handovers >= {("old", "new"), ("new", "old")}

    for entry in ran:
        prefix = f"{entry['producer']}-{entry['number']}"
        predecessors = {
            "callback": [f"{prefix}-member-0", f"{prefix}-member-1"],
            "after-order": [f"{prefix}-order-0"],
            "ordered": [f"{entry['producer']}-{entry['number'] - 1}-ordered-0"][: entry["number"]],
        }.get(entry["kind"], [])
        assert all(ran_by_key[key]["time"] < entry["started"] for key in predecessors), entry

    shop = [e for e in ran if e["kind"] == "shop"]
    changes = sorted([(e["started"], 1) for e in shop] + [(e["time"], -1) for e in shop])
    assert max(accumulate(change for _, change in changes)) <= application.SHOP_CONCURRENCY

    ticks = sorted(datetime.fromisoformat(e["at"]) for e in deployment.entries("tick"))
    assert {(later - earlier).total_seconds() for earlier, later in pairwise(ticks)} == {1}


def test_rolling_upgrade_and_rollback_run_every_job_once(
    dsn: str, new: Path, tmp_path: Path
) -> None:
    deployment = Deployment(dsn, tmp_path, {"old": OLD, "new": new})
    try:
        deployment.start("old")
        deployment.wait_for_traffic()
        for arriving, leaving in (("new", "old"), ("old", "new")):
            deployment.start(arriving)  # the first new process migrates the store
            deployment.wait_for_traffic()
            deployment.stop(leaving)
            deployment.resume_orders()
            deployment.wait_for_traffic()
        deployment.stop("old", roles=("produce",))
        deployment.wait_until(deployment.is_drained)
        deployment.stop("old", roles=("work",))
    finally:
        for process in deployment.processes.values():
            process.kill()
            process.wait()

    check_ledger(deployment)
    assert deployment.queue.jobs(state="dead") == []
    report = jobqueue(OLD, dsn, "doctor", succeeds=None)
    assert f"schema version {NEXT} is newer" in report
    assert "unreadable" not in report and "later version" not in report


def test_old_worker_keeps_the_new_fields_of_records_that_it_updates(
    new: Path, tmp_path: Path
) -> None:
    dsn = f"sqlite://{tmp_path}/queue.db"
    program = (
        f"from jobqueue import Queue; queue = Queue({dsn!r});"
        "queue.schedule('tick', 'tick', every=1, queue='main');"
        "queue.batch([('work', {'kind': 'member'}, {'queue': 'main'})])"
    )
    subprocess.run([sys.executable, "-c", program], env=environment(new), check=True)
    deployment = Deployment(dsn, tmp_path, {})
    command = [sys.executable, application.__file__, "work", dsn, deployment.ledger, "old"]
    with subprocess.Popen(command) as worker:
        try:
            deployment.errors.touch()
            deployment.wait_until(lambda: deployment.entries("tick"))
            deployment.wait_until(lambda: deployment.queue.flows()[0].finished_at)
        finally:
            worker.terminate()
    kinds = execute(
        dsn,
        "SELECT CAST(substr(key, 1, 1) AS TEXT) FROM jobqueue_kv "
        f"WHERE instr(value, CAST('{FIELD}' AS BLOB))",
    )
    assert {"s", "f"} <= set(kinds)  # the schedule, and the flow's summary


def test_old_version_neither_downgrades_nor_repairs_a_newer_schema(dsn: str, new: Path) -> None:
    jobqueue(new, dsn, "migrate")
    jobqueue(OLD, dsn, "migrate")
    scheme = urlsplit(dsn).scheme
    routine = {"postgresql": "FUNCTION jobqueue_deregister", "mysql": "PROCEDURE jobqueue_done"}
    if scheme in routine:  # as if the new version no longer had it
        execute(dsn, f"DROP {routine[scheme]}")

    # On MySQL, a push through the application's connection requires every procedure (rule B12).
    jobqueue(OLD, dsn, "migrate", succeeds=scheme != "mysql")

    report = jobqueue(OLD, dsn, "doctor", succeeds=None)
    assert f"schema version {NEXT} is newer than this library's {CURRENT}, and compatible" in report
    if scheme in routine:
        with pytest.raises(subprocess.CalledProcessError):
            execute(dsn, f"DROP {routine[scheme]}")


def test_old_version_pushes_in_an_application_transaction_after_a_migration(
    new: Path, tmp_path: Path
) -> None:
    dsn = f"sqlite://{tmp_path}/queue.db"
    jobqueue(new, dsn, "migrate")
    queue = Queue(dsn)
    with closing(sqlite3.connect(tmp_path / "queue.db")) as connection, connection:
        job_id = queue.using(connection).push("work")
    assert queue.find(job_id)


def test_old_version_refuses_an_incompatible_schema_and_loses_nothing(
    dsn: str, incompatible: Path
) -> None:
    job_id = jobqueue(OLD, dsn, "push", "work", '"before"').strip()
    strict = with_option(dsn, "migrate=false")
    refusal = jobqueue(incompatible, strict, "push", "work", succeeds=False)
    assert f"schema version {CURRENT}, this library needs {NEXT}" in refusal

    jobqueue(incompatible, dsn, "migrate")

    work = ("work", "--stop-when-empty", "--exec", "cat")
    for arguments in (("push", "work"), ("migrate",), ("clear", "default", "--force"), work):
        refusal = jobqueue(OLD, dsn, *arguments, succeeds=False)
        assert f"is newer than this library's {CURRENT} and needs at least {NEXT}" in refusal
    assert "ready" in jobqueue(incompatible, strict, "show", job_id)
    assert jobqueue(incompatible, strict, *work).count('"before"') == 1
