# SPDX-License-Identifier: MIT
"""Correct PHP programs give the same results under a worker as in a hand-written loop (rule D7).

The programs are in correct_programs.php.
"""
from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from stores import fresh_store


@pytest.fixture
def pdo_dsn(database: str, tmp_path: Path) -> Iterator[str]:
    for dsn in fresh_store(database, tmp_path):
        url = urlsplit(dsn)
        server = f"host={url.hostname};port={url.port};dbname={url.path[1:]};user={url.username}"
        yield {
            "sqlite": f"sqlite:{tmp_path}/application.db",
            "postgres": f"pgsql:{server}",
            "mariadb": f"mysql:{server}",
        }[database]


@pytest.mark.parametrize("naming", ["unnamed", "named"])
@pytest.mark.parametrize("mode", ["pool", "inline"])
@pytest.mark.parametrize("database", ["sqlite", "postgres", "mariadb"])
def test_results_match_a_loop(mode: str, naming: str, pdo_dsn: str, tmp_path: Path) -> None:
    php = [os.environ["TEST_PHP_EXECUTABLE"], f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"]
    script = Path(__file__).with_name("correct_programs.php")

    def run(mode: str) -> list[str]:
        command = [*php, str(script), str(tmp_path), pdo_dsn, mode, naming]
        result = subprocess.run(command, capture_output=True, text=True, timeout=90)
        assert (result.returncode, result.stderr) == (0, ""), result.stdout
        return result.stdout.splitlines()

    assert run(mode) == run("loop")
