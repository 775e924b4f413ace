# SPDX-License-Identifier: MIT
"""Messages and log lines use a decimal point even if the locale uses a comma (rule G4)."""
from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

PROGRAM = """
import locale, time
locale.setlocale(locale.LC_ALL, "de_DE.UTF-8")
assert locale.str(0.5) == "0,5"
from jobqueue import Queue, State, Worker
queue = Queue("memory:")
worker = Worker(queue, processes=0, tries=2, backoff=1.5, jitter=0, timeout=0.25, output="jobs")
worker.handle("slow", lambda job, payload: time.sleep(30))
queue.push("slow")
worker.run(max_jobs=1)
print(queue.jobs("default", State.DELAYED)[0].last_error["message"])
try:
    queue.wait(queue.push("never", track=True), timeout=0.25)
except TimeoutError as error:
    print(error)
print([finding["text"] for finding in queue.doctor() if finding["check"] == "connection"][0])
"""


@pytest.mark.slow
def test_numbers_ignore_the_locale(directory: Path) -> None:
    if shutil.which("localedef") is None:
        pytest.skip("localedef is not installed")
    compiled = subprocess.run(
        ["localedef", "-i", "de_DE", "-f", "UTF-8", str(directory / "de_DE.UTF-8")],
        capture_output=True,
        check=False,
    )
    if compiled.returncode != 0:
        pytest.skip("the source of the locale de_DE is not installed")
    run = subprocess.run(
        [sys.executable, "-c", PROGRAM],
        env={**os.environ, "LOCPATH": str(directory)},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert run.returncode == 0, run.stderr
    for expected in (
        "retrying in 1.5 s: ",
        "JobTimeout: the job exceeded its timeout of 0.25 s",
        "\nthe job exceeded its timeout of 0.25 s\n",
        "did not finish within 0.25 s",
        "round trips took 0.",
    ):
        assert expected in run.stdout, run.stdout
