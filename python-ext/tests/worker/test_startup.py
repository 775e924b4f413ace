# SPDX-License-Identifier: MIT
"""The work command with an application that uses memory and sockets while it loads."""
from __future__ import annotations

import os
import re
import shutil
import socket
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from conftest import HANG_SECONDS
from jobqueue import Queue

Run = subprocess.CompletedProcess[str]
Work = Callable[..., Run]


@pytest.fixture
def work(directory: Path, dsn: str) -> Work:
    """Runs two jobs of large_application.py, of which the first keeps `leak` megabytes."""
    shutil.copy(Path(__file__).with_name("large_application.py"), directory)
    command = "-m jobqueue work --app=large_application:worker --stop-when-empty".split()

    def run(*options: str, at_load: str = "", leak: int = 0, inherit: bool = False) -> Run:
        Queue(dsn).push_many([("leak", leak), ("leak", 0)])
        with socket.create_server(("127.0.0.1", 0)) as service:
            port = str(service.getsockname()[1])
            return subprocess.run(
                [sys.executable, *command, *options],
                env={**os.environ, "JOBQUEUE_DSN": dsn, "AT_LOAD": at_load, "SERVICE_PORT": port},
                pass_fds=[service.fileno()] if inherit else [],
                cwd=directory,
                capture_output=True,
                text=True,
                timeout=HANG_SECONDS,
            )

    return run


def assert_one_process_ran_both(run: Run) -> None:
    pids = re.findall(r"ran in (\d+)", run.stdout)
    assert (run.returncode, len(pids), len(set(pids))) == (0, 2, 1), run.stdout + run.stderr


def test_there_is_no_default_memory_limit(work: Work) -> None:
    """Rule G7."""
    assert_one_process_ran_both(work(leak=150))


@pytest.mark.parametrize("mode", ["--preload=true", "--preload=false", "--processes=0"])
def test_loading_does_not_count_against_the_memory_limit(work: Work, mode: str) -> None:
    """Rule G7."""
    assert_one_process_ran_both(work(mode, "--memory=30", at_load="allocate"))


def test_inline_worker_exits_when_jobs_exceed_the_memory_limit(work: Work) -> None:
    """Rule G8."""
    assert work("--processes=0", "--memory=30", at_load="allocate", leak=40).returncode == 12


def test_application_that_listens_is_loaded_once(work: Work) -> None:
    """Rule K6."""
    run = work(at_load="connect listen")
    assert_one_process_ran_both(run)
    assert "are closed in each child" in run.stderr


def test_inherited_listening_socket_does_not_prevent_loading_again(work: Work) -> None:
    """Rule K6."""
    assert "Loading the application in each child" in work(at_load="connect", inherit=True).stderr


def test_failure_to_load_again_names_the_cause_and_the_remedy(work: Work) -> None:
    """Rule K6."""
    run = work(at_load="query listen")
    assert run.returncode == 1
    assert re.search(r"error: .*SQLite connection.*app\.db.*--preload=true", run.stderr)
