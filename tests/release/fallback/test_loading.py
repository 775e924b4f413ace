# SPDX-License-Identifier: MIT
"""How children get the application on systems other than Linux (rule K6).

`./dev fallback` runs these tests on Linux. They must also work without /proc, on macOS.
"""
import json
import os
import subprocess
import sys
import time
import venv
from pathlib import Path

import jobqueue
import pytest

HERE = Path(__file__).parent
PHP = [os.environ.get("TEST_PHP_EXECUTABLE", "php"), "-d", "precision=7"]
if "JOBQUEUE_EXTENSION" in os.environ:
    PHP += ["-d", f"extension={os.environ['JOBQUEUE_EXTENSION']}"]
PROGRAMS = {"php": [*PHP, HERE / "app.php"], "python": [sys.executable, HERE / "app.py"]}
WORK = ["work", "--stop-when-empty"]


@pytest.fixture(autouse=True)
def directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("JOBQUEUE_DSN", f"sqlite:{tmp_path}/queue.db")


def run(language, arguments, job=None):
    """Runs the application until the queue is empty, and returns the ledger."""
    if job:
        jobqueue.Queue().push(job)
    subprocess.run([*PROGRAMS[language], *arguments], check=True, timeout=90)
    return Path("ledger").read_text().splitlines()


@pytest.mark.parametrize("language", PROGRAMS)
@pytest.mark.parametrize("arguments", [["script"], WORK, [*WORK, "--preload=auto"]], ids=" ".join)
def test_each_child_loads_the_application_by_default(language, arguments):
    assert run(language, arguments, "origin") == ["loaded"]


@pytest.mark.parametrize("language", PROGRAMS)
def test_preload_can_be_turned_on(language):
    assert run(language, [*WORK, "--preload=true"], "origin") == ["forked"]


@pytest.mark.parametrize("language", PROGRAMS)
def test_script_that_pushes_before_it_works_pushes_once(language):
    assert run(language, ["push"]) == ["forked"]


def test_child_does_not_outlive_its_master():
    jobqueue.Queue().push("kill_master")
    subprocess.run([*PROGRAMS["python"], *WORK, "--preload=false"], timeout=90)
    state = ["ps", "-o", "stat=", "-p", Path("ledger").read_text().strip()]
    deadline = time.monotonic() + 60
    while subprocess.run(state, capture_output=True).stdout.strip()[:1] not in (b"", b"Z"):
        assert time.monotonic() < deadline
        time.sleep(0.02)


def test_php_child_gets_the_options_and_arguments():
    [line] = run("php", ["script", "", "a b"], "arguments")
    assert json.loads(line) == ["7", "script", "", "a b"]


@pytest.mark.parametrize("options", [[], ["--reload", "--preload=true"]], ids=" ".join)
def test_python_is_started_through_its_launcher(tmp_path, monkeypatch, options):
    venv.create("venv", symlinks=True)
    monkeypatch.setenv("LAUNCHER", f"{tmp_path}/venv/bin/python")
    monkeypatch.setenv("PYTHONPATH", str(Path(jobqueue.__file__).parents[1]))
    assert run("python", [*WORK, *options], "prefix") == [f"{tmp_path}/venv"]
