# SPDX-License-Identifier: MIT
"""Celery's threads pool. It is apart from test_celery.py so that .ci/run need not run it."""
import sys
from pathlib import Path

import pytest
from jobqueue import Secret

sys.path.append(str(Path(__file__).resolve().parent))
from test_celery import THREAD_PROGRAMS, adapter, compare, reference  # noqa: E402, F401
from test_celery_adapter import project, without_default_store  # noqa: E402, F401


@pytest.mark.parametrize("program", THREAD_PROGRAMS)
def test_program_behaves_as_in_celerys_threads(adapter, reference, program):
    compare(adapter, reference, program)


@pytest.mark.parametrize("threads", [1, 8])
def test_each_task_has_its_own_log_without_secrets(project, monkeypatch, threads):
    """Rules N11 and P3."""
    monkeypatch.setenv("JOBQUEUE_KEYS", "A" * 43 + "=")
    project.settings |= {
        "worker_pool": "threads",
        "worker_concurrency": threads,
        "result_backend_thread_safe": True,
    }
    results = [project.app.send_task("quote_secret", [Secret.of("swordfish")]) for _ in range(40)]
    project.work()
    for result in results:
        log = project.queue.find(result.id).history[0]["log"]
        assert log.count("logged") == log.count(f"[{result.id}]: logged key=***") == 1
        assert str(result.result) == "key=***"
