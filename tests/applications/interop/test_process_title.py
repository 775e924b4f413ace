# SPDX-License-Identifier: MIT
"""`ps` never shows a password from the command line of a C, PHP or Python worker (rule P2)."""
import os
import subprocess
import sys
from pathlib import Path

import jobqueue
import pytest

# Each handler writes the titles of its process and of its parent, which supervises the pool.
PHP_APP = """<?php
$worker = new JobQueue\\Worker(new JobQueue\\Queue());
$worker->handle('job', fn () => exec('./titles ' . getmypid()));
exit(JobQueue\\Console::run($argv, $worker));
"""
PYTHON_APP = """import os, sys, jobqueue.console
worker = jobqueue.Worker(jobqueue.Queue())
worker.handle("job", lambda job, payload: os.system(f"./titles {os.getpid()}"))
sys.exit(jobqueue.console.run(sys.argv, worker))
"""
TITLES = """#!/bin/sh
child=${1:-$PPID}
ps -ww -o args= -p $child -p $(ps -o ppid= -p $child) >titles.txt
"""


@pytest.mark.parametrize("preload", ["true", "false"])
@pytest.mark.parametrize("front_end", ["c", "php", "python"])
def test_process_title(tmp_path, monkeypatch, front_end, preload):
    monkeypatch.chdir(tmp_path)
    for name, content in {"app.php": PHP_APP, "app.py": PYTHON_APP, "titles": TITLES}.items():
        Path(name).write_text(content)
    Path("titles").chmod(0o755)
    # The file name looks like "user:password@host", so "hunter2" is masked in the process title.
    # A process that connected with the masked DSN by mistake would create a second database file.
    dsn = f"sqlite://{tmp_path}/user:hunter2@host.db"
    jobqueue.Queue(dsn).push("job")
    php = [os.environ["TEST_PHP_EXECUTABLE"], f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"]
    command = {
        "c": [os.environ["JOBQUEUE_BIN"], "work", "--exec=./titles", f"--dsn={dsn}"],
        "php": [*php, "app.php", "work", dsn],
        "python": [sys.executable, "app.py", "work", dsn],
    }[front_end]
    subprocess.run([*command, "--stop-when-empty", f"--preload={preload}"], check=True, timeout=60)
    titles = Path("titles.txt").read_text()
    assert titles.count("user:***@host.db") == 2 and "hunter2" not in titles
    assert len(list(tmp_path.glob("user:*.db"))) == 1


def test_misplaced_dsn_in_a_usage_error():
    command = [os.environ["JOBQUEUE_BIN"], "redis://:hunter2@host"]
    assert "redis://:***@host" in subprocess.run(command, capture_output=True, text=True).stderr
