# SPDX-License-Identifier: MIT
"""Failures reach `logging` with their exception, and so Sentry (doc/guides/observability.md).

The `program` fixture (conftest.py) runs a worker script in a subprocess. In the script, @on(name)
registers a handler and record() passes values to the test.
"""
from __future__ import annotations

import logging
from typing import Any

import pytest

from conftest import Program, run_one
from jobqueue import Job, Queue, RetryAfter

# The transport delivers only when it is flushed, so an exit without a flush loses the events.
SENTRY = """
import sentry_sdk

class Transport(sentry_sdk.Transport):
    pending = []
    # sentry-sdk 1.x calls this method; later versions call capture_envelope().
    def capture_event(self, event):
        self.pending.append(event)
    def capture_envelope(self, envelope):
        self.pending.extend(filter(None, [envelope.get_event()]))
    def flush(self, timeout, callback=None):
        while self.pending:
            record(self.pending.pop(0))

sentry_sdk.init("http://key@localhost/1", transport=Transport, auto_enabling_integrations=False)

@on("raises", tries=2)
def raises(job, payload):
    return {}["email"]

@on("sleeps", timeout=1)
def sleeps(job, payload):
    time.sleep(60)

@on("hangs", timeout=1)
def hangs(job, payload):
    # The worker signals a timeout with SIGURG. Blocking it forces the worker to kill the child.
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGURG])
    time.sleep(60)

worker.handle("crashes", lambda job, payload: os.kill(os.getpid(), signal.SIGKILL))
worker.handle("exits", lambda job, payload: sys.exit(3))
"""


def exception_of(event: dict[str, Any]) -> tuple[str, list[str]]:
    """Returns the exception's class and the functions in its stack trace."""
    exception = event["exception"]["values"][-1]
    return exception["type"], [frame["function"] for frame in exception["stacktrace"]["frames"]]


@pytest.mark.parametrize("processes", [0, 1])
def test_each_failed_attempt_is_reported_once(program: Program, processes: int) -> None:
    id = program.queue.push("raises", backoff=0)
    run = program.run(SENTRY, processes=processes)
    first, second = run.records()
    name, functions = exception_of(first)
    assert (name, functions[-1]) == ("KeyError", "raises")
    assert {key: value for key, value in second["extra"].items() if key.startswith("job_")} == {
        "job_id": id,
        "job_name": "raises",
        "job_queue": "default",
        "job_attempt": 2,
        "job_outcome": "failed",
    }


def test_a_cancellation_is_not_reported(program: Program) -> None:
    program.queue.cancel(program.queue.push("raises"))
    assert program.run(SENTRY).records() == []


def test_a_cancellation_is_not_logged_as_a_failure(program: Program) -> None:
    program.queue.cancel(id := program.queue.push("mail"))
    run = program.run('worker.handle("mail", print, failed=lambda info, _: record(info.id))')
    assert run.records() == [id] and id not in run.err


def test_a_death_without_a_failed_attempt_is_reported(program: Program) -> None:
    program.queue.push("raises", tags=["a"])
    job = program.queue.reserve()
    assert job
    job.fail("no")
    (event,) = program.run(SENTRY).records()
    assert "failed permanently" in event["logentry"]["message"]
    assert event["tags"] == {"job.name": "raises", "job.tags": "a"}


@pytest.mark.parametrize("processes", [0, 1])
def test_timeout_shows_where_the_handler_was(program: Program, processes: int) -> None:
    program.queue.push("sleeps")
    (event,) = program.run(SENTRY, processes=processes, timeout_grace=30).records()
    name, functions = exception_of(event)
    assert name == "JobTimeout" and "sleeps" in functions
    assert event["extra"]["job_outcome"] == "timed_out"


def test_timeout_of_a_concurrent_job(program: Program) -> None:
    program.queue.push("awaits")
    handler = """
@on("awaits", timeout=1)
async def awaits(job, payload):
    await asyncio.sleep(60)
"""
    (event,) = program.run(SENTRY + handler, timeout_grace=30, async_concurrency=2).records()
    name, functions = exception_of(event)
    assert name == "JobTimeout" and "awaits" in functions


@pytest.mark.parametrize(
    "name, outcome", [("crashes", "crashed"), ("hangs", "timed_out"), ("exits", "exited")]
)
def test_attempt_that_ends_its_process(program: Program, name: str, outcome: str) -> None:
    id = program.queue.push(name, tags=["a:1", "b"])
    (event,) = program.run(SENTRY, timeout_grace=0.2 if name == "hangs" else 30).records()
    assert event["tags"] == {"job.name": name, "job.tags": "a:1,b"}
    extra = event["extra"]
    assert (extra["job_id"], extra["job_attempt"], extra["job_outcome"]) == (id, 1, outcome)


def test_output_is_not_repeated_if_logging_is_not_configured(program: Program) -> None:
    program.queue.push("a")
    run = program.run("""worker.handle("a", lambda job, payload: 1 / 0)""")
    assert (run.out + run.err).count("Traceback") == 1


def test_retry_after_is_a_warning(queue: Queue, caplog: pytest.LogCaptureFixture) -> None:
    def limited(job: Job, payload: Any) -> None:
        raise RetryAfter(60, "rate\nlimit")

    run_one(queue, limited, tries=2)
    (record,) = caplog.records
    assert record.levelno == logging.WARNING and record.getMessage().endswith("rate limit")


def retry_with_a_cause(job: Job, payload: Any) -> None:
    try:
        raise ConnectionError("refused")
    except OSError as error:
        raise RetryAfter(60) from error


def test_the_cause_of_a_retry_is_logged_once(
    queue: Queue, caplog: pytest.LogCaptureFixture
) -> None:
    run_one(queue, retry_with_a_cause, tries=1)
    (record,) = [record for record in caplog.records if record.levelno == logging.ERROR]
    assert record.exc_info and record.exc_info[0] is ConnectionError


def test_the_cause_of_a_retry_is_stored(queue: Queue) -> None:
    """Rule E2."""
    run_one(queue, retry_with_a_cause, tries=1)
    (error,) = [info.last_error for info in queue.jobs(state="dead")]
    assert error and (error["class"], error["message"]) == ("ConnectionError", "refused")
