# SPDX-License-Identifier: MIT
"""An outage of something that the application needs between jobs (rule M2)."""
from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from conftest import HANG_SECONDS, must_not_run, wait_for
from jobqueue import Queue, QueueError, Worker

each_event = pytest.mark.parametrize("event", ["child.started", "looping"])
each_mode = pytest.mark.parametrize("mode", ["--processes=0", "--processes=2"])


class Application:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.down, self.ready, self.log = (directory / name for name in ("down", "ready", "log"))
        self.dsn = f"sqlite:{directory}/queue.db"
        self.queue = Queue(self.dsn)
        self.queue.push("job")
        (directory / "records").touch()

    def start(self, fails_at: str, *options: str) -> None:
        with self.log.open("w") as log:
            self.process = subprocess.Popen(
                [sys.executable, Path(__file__).with_name("outage_worker.py"), "work", *options],
                env={**os.environ, "JOBQUEUE_DSN": self.dsn, "FAILS_AT": fails_at},
                cwd=self.directory,
                stderr=log,
            )

    def records(self, prefix: str) -> list[str]:
        lines = (self.directory / "records").read_text().splitlines()
        return [line for line in lines if line.startswith(prefix)]

    def wait_for_outage(self) -> None:
        wait_for(lambda: "cannot start jobs" in self.log.read_text(), "the error")
        wait_for(lambda: not self.ready.exists(), "the ready file to go")

    def recover(self) -> None:
        self.down.unlink()
        wait_for(lambda: self.ready.exists() and "recovered" in self.log.read_text(), "recovery")
        wait_for(lambda: self.queue.stats("default").backlog == 0, "the jobs")


@pytest.fixture
def app(tmp_path: Path) -> Iterator[Application]:
    yield (app := Application(tmp_path))
    app.process.kill()
    app.process.wait()
    app.queue.close()
    print(app.log.read_text())


@each_event
@each_mode
def test_worker_reports_an_outage_once_and_resumes(app: Application, event: str, mode: str) -> None:
    app.down.touch()
    app.start(event, mode)
    app.wait_for_outage()
    wait_for(lambda: len(app.records("failed")) > max(int(mode[-1]), 1), "a retry")
    assert not app.records("attempt")
    app.recover()
    assert app.records("attempt") == ["attempt 1"]
    assert len(set(app.records("started"))) == len(app.records("started"))
    log = app.log.read_text()
    assert log.count("retrying: ConnectionError: cache is down") == log.count("Traceback") == 1


@each_event
@each_mode
def test_worker_stops_during_an_outage(app: Application, event: str, mode: str) -> None:
    app.down.touch()
    app.start(event, mode)
    app.wait_for_outage()
    app.process.terminate()
    assert app.process.wait(HANG_SECONDS) == 0
    assert app.log.read_text().count("error:") == 1


@pytest.mark.slow
@each_event
@each_mode
def test_stop_when_empty_gives_up(app: Application, event: str, mode: str) -> None:
    app.down.touch()
    app.start(event, mode, "--stop-when-empty")
    assert app.process.wait(HANG_SECONDS) == 1
    assert app.queue.stats("default").ready == 1


@pytest.mark.slow
def test_child_that_worked_before_is_replaced_once(app: Application) -> None:
    app.start("looping", "--processes=1", "--sleep=0.05")
    wait_for(lambda: app.records("attempt"), "the job")
    app.down.touch()
    wait_for(lambda: len(app.records("failed")) >= 5, "retries")
    assert len(app.records("started")) == 2
    assert app.log.read_text().count("cannot start jobs") == 1


@pytest.mark.slow
def test_pool_outlasts_children_that_cannot_load_any_more(app: Application) -> None:
    app.start("load", "--processes=1", "--preload=false")
    wait_for(lambda: app.queue.stats("default").backlog == 0, "the job")
    app.down.touch()
    os.kill(int(app.records("started")[0].split()[1]), 9)
    app.wait_for_outage()
    app.queue.push("job")
    app.recover()


@pytest.mark.slow
@each_event
@each_mode
def test_worker_gives_up_after_a_lease(app: Application, event: str, mode: str) -> None:
    app.down.touch()
    app.start(event, mode, "--lease=3")
    assert app.process.wait(HANG_SECONDS) == 1
    assert app.queue.stats("default").ready == 1


def test_pool_exits_if_its_children_keep_failing_to_load(app: Application) -> None:
    app.start("load", "--processes=1", "--preload=false", "--lease=3")
    wait_for(lambda: app.queue.stats("default").backlog == 0, "the job")
    app.down.touch()
    os.kill(int(app.records("started")[0].split()[1]), 9)
    assert app.process.wait(HANG_SECONDS) == 1
    assert "giving up, because no job could start" in app.log.read_text()


@each_event
def test_run_next_raises(queue: Queue, event: str) -> None:
    worker = Worker(queue).on(event, lambda event: 1 / 0)
    worker.handle("job", must_not_run)
    queue.push("job")
    for _ in range(2):
        with pytest.raises(QueueError, match="cannot start a job: ZeroDivisionError"):
            worker.run_next()
    assert queue.stats("default").ready == 1
