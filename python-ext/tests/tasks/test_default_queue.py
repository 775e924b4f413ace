# SPDX-License-Identifier: MIT
"""Rule B10: the queue that delay(), adelay() and get_handle() use."""
from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from conftest import must_not_run, run_one
from jobqueue import Queue, Worker, set_default, task, tasks


@task(queue="mail")
def mail() -> None:
    pass


def delay(*args: Any) -> None:
    mail.delay()


async def adelay(*args: Any) -> None:
    await mail.adelay()


def delay_in_a_thread(*args: Any) -> None:
    with ThreadPoolExecutor() as threads:
        threads.submit(delay).result()


@pytest.fixture(autouse=True)
def nothing_configured(monkeypatch: pytest.MonkeyPatch, directory: Path) -> None:
    monkeypatch.chdir(directory)
    monkeypatch.delenv("JOBQUEUE_DSN", raising=False)
    monkeypatch.setattr(tasks, "_default", None)


@pytest.mark.parametrize(
    "call", [delay, lambda: asyncio.run(adelay()), lambda: mail.get_handle("a")]
)
def test_without_a_queue_the_error_names_the_remedies(call: Any, directory: Path) -> None:
    with pytest.raises(RuntimeError, match="set_default.*JOBQUEUE_DSN"):
        call()
    assert not list(directory.iterdir())


def test_environment_names_the_queue(dsn: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("JOBQUEUE_DSN", dsn)
    assert Queue(dsn).find(mail.delay())


@pytest.mark.parametrize("handler", [delay, adelay, delay_in_a_thread])
def test_job_uses_the_workers_queue(queue: Queue, handler: Any) -> None:
    run_one(queue, handler)
    assert queue.stats("mail").ready == 1


@pytest.mark.parametrize("event", ["worker.starting", "child.started", "worker.stopping"])
def test_listener_uses_the_workers_queue(queue: Queue, event: str) -> None:
    Worker(queue, processes=0).on(event, delay).run(stop_when_empty=True)
    assert queue.stats("mail").ready == 1


def test_failure_hook_uses_the_workers_queue(queue: Queue) -> None:
    worker = Worker(queue, processes=0, tries=1).handle("fails", must_not_run, failed=delay)
    queue.push("fails")
    worker.run(stop_when_empty=True)
    assert queue.stats("mail").ready == 1


def test_worker_overrides_the_default_only_while_it_runs(queue: Queue) -> None:
    set_default(other := Queue("memory:"))
    run_one(queue, delay)
    assert queue.stats("mail").ready == 1 and other.find(mail.delay())


def test_function_chooses_the_queue_in_a_job_too(queue: Queue) -> None:
    other = Queue("memory:")
    set_default(lambda: other)
    run_one(queue, delay)
    assert other.stats("mail").ready == 1
