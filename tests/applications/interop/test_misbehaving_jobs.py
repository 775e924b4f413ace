# SPDX-License-Identifier: MIT
"""The table of misbehaving jobs in plain PHP (rule D7). The worker is misbehaving_jobs.php.

The application's table is in the store's database.
"""
from __future__ import annotations

import json
import os
import secrets
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import asdict
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from stores import fresh_store

from jobqueue import Queue

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "support/isolation"))
import misbehaving_jobs  # noqa: E402

RESTART_REQUIRED = 13


@pytest.fixture
def dsn(database: str, tmp_path: Path) -> Iterator[str]:
    yield from fresh_store(database, tmp_path)


@pytest.mark.parametrize("mode", ["pool", "inline", "runNext"])
@pytest.mark.parametrize("database", misbehaving_jobs.DATABASES)
def test_no_job_harms_another(database: str, mode: str, dsn: str, tmp_path: Path) -> None:
    php = [os.environ["TEST_PHP_EXECUTABLE"], f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"]
    url, table, ledger = urlsplit(dsn), "t" + secrets.token_hex(6), tmp_path / "ledger"
    server = f"host={url.hostname};port={url.port};dbname={url.path[1:]};user={url.username}"
    pdo_dsn = {
        "sqlite": f"sqlite:{url.path}",
        "postgres": f"pgsql:{server}",
        "mariadb": f"mysql:{server}",
    }[database]

    def query(sql: str) -> list[str]:
        code = "echo json_encode((new PDO($argv[1]))->query($argv[2])->fetchAll(PDO::FETCH_NUM));"
        rows = json.loads(subprocess.check_output([php[0], "-r", code, pdo_dsn, sql]))
        return [value for row in rows for value in row]

    features = {"ping", "pool"}
    version = int(subprocess.check_output([php[0], "-r", "echo PHP_VERSION_ID;"]))
    if database == "sqlite" and version < 80400:
        features.add("hides_raw_begin")
    pushed = misbehaving_jobs.jobs(database, features)
    with Queue(dsn) as queue:
        for job in pushed:
            queue.push("steps", asdict(job))
        query(f"CREATE TABLE {table} (label varchar(100) NOT NULL)")
        script = Path(__file__).with_name("misbehaving_jobs.php")
        command = [*php, str(script), dsn, pdo_dsn, table, str(ledger), mode]
        # A worker without children cannot replace a lost connection, so it asks for a restart.
        killers = [job for job in pushed if "kill_session" in job.steps]
        restarts = (
            sum(misbehaving_jobs.RUNS[job.outcome] for job in killers) if mode != "pool" else 0
        )
        for status in [RESTART_REQUIRED] * restarts + [0]:
            assert subprocess.run(command, timeout=90).returncode == status
        errors = {
            job.payload["label"]: job.last_error["message"] for job in queue.jobs(state="dead")
        }
    rows = query(f"SELECT label FROM {table}")
    query(f"DROP TABLE {table}")
    misbehaving_jobs.check(pushed, ledger.read_text().splitlines(), rows, errors)
