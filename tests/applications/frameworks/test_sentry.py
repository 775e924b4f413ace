# SPDX-License-Identifier: MIT
"""Transactions and traces with Sentry's current Python SDK (doc/guides/observability.md)."""
import asyncio
import json
import os
import signal
import sqlite3
from contextlib import closing

import pytest
import sentry_sdk

from jobqueue import Queue, RetryAfter, Worker


class Sentry(sentry_sdk.Transport):
    """Collects the events of all processes in a file."""

    def __init__(self, path):
        super().__init__()
        self.path = path
        path.touch()

    def init(self, **options):
        sentry_sdk.init(
            "http://key@127.0.0.1:9/1",
            transport=self,
            auto_enabling_integrations=False,
            enable_backpressure_handling=False,  # its thread would precede the fork
            **{"traces_sample_rate": 1, **options},
        )

    def capture_envelope(self, envelope):
        if event := envelope.get_event() or envelope.get_transaction_event():
            with self.path.open("a") as file:
                print(json.dumps(event), file=file)

    def events(self, type=None):
        events = map(json.loads, self.path.read_text().splitlines())
        return [event for event in events if event.get("type") == type]

    def spans(self, name):
        transactions = self.events("transaction")
        return [e["contexts"]["trace"] for e in transactions if e["transaction"] == name]


@pytest.fixture(autouse=True)
def sentry(tmp_path):
    sentry = Sentry(tmp_path / "events")
    sentry.init()
    return sentry


@pytest.fixture
def queue(tmp_path):
    with Queue(f"sqlite:{tmp_path}/queue.db") as queue:
        yield queue


def request(**options):
    return sentry_sdk.start_transaction(name="request", **options)


def succeed(job, payload):
    pass


def run(queue, handler=succeed, worker_class=Worker, async_concurrency=1, **options):
    worker = worker_class(queue).handle("a", handler, **options).handle("child", succeed)
    worker.run(
        stop_when_empty=True, processes=1, async_concurrency=async_concurrency, output="quiet"
    )


def push_in_a_transaction(queue):
    with closing(sqlite3.connect(queue.dsn.removeprefix("sqlite:"))) as connection, connection:
        queue.using(connection).push("a")


PUSHES = {
    "push": lambda queue: queue.push("a"),
    "async": lambda queue: asyncio.run(queue.apush("a")),
    "bulk": lambda queue: queue.push_many([("a",)]),
    "member": lambda queue: queue.chain(["child", "a"]),
    "callback": lambda queue: queue.batch(["child"], then="a"),
    "view": push_in_a_transaction,
}


@pytest.mark.parametrize("way", PUSHES)
def test_a_job_continues_the_trace_of_its_push(sentry, queue, way):
    with request() as parent:
        PUSHES[way](queue)
    run(queue)
    (span,) = sentry.spans("a")
    assert (span["trace_id"], span["parent_span_id"]) == (parent.trace_id, parent.span_id)


@pytest.mark.parametrize("method", ["call_all", "acall_all", "add_members"])
def test_a_job_is_the_parent_of_the_jobs_that_it_creates(sentry, queue, method):
    queue.batch(["a"])
    name = [] if method == "add_members" else ["children"]
    run(queue, lambda job, payload: getattr(job, method)(*name, [("child",)]))
    assert sentry.spans("child")[0]["parent_span_id"] == sentry.spans("a")[0]["span_id"]


def test_the_transaction_describes_the_job(sentry, queue):
    id = queue.push("a")
    run(queue)
    (span,) = sentry.spans("a")
    assert span["op"] == "queue.process"
    assert span["data"]["messaging.message.id"] == id
    assert span["data"]["messaging.destination.name"] == "default"
    assert span["data"]["messaging.message.retry.count"] == 0
    assert span["data"]["messaging.message.receive.latency"] >= 0


def retry(job, payload):
    raise RetryAfter(3600)


@pytest.mark.parametrize(
    "handler, status",
    [
        (succeed, "ok"),
        (lambda job, payload: job.sleep("pause", 3600), "ok"),
        (lambda job, payload: 1 / 0, "internal_error"),
        (lambda job, payload: job.fail("no"), "internal_error"),
        (lambda job, payload: job.release(3600), "aborted"),
        (retry, "aborted"),
        (lambda job, payload: asyncio.Event().wait(), "deadline_exceeded"),
    ],
)
def test_the_status_follows_the_outcome(sentry, queue, handler, status):
    queue.push("a")
    run(queue, handler, tries=1, timeout=0.5 if status == "deadline_exceeded" else 600)
    assert [span["status"] for span in sentry.spans("a")] == [status]


def test_concurrent_jobs_keep_their_own_traces(sentry, queue):
    both_running, traces = asyncio.Barrier(2), {}

    async def handler(job, payload):
        await both_running.wait()
        raise KeyError(job.id)

    for _ in range(2):
        with request() as parent:
            traces[queue.push("a")] = parent.trace_id
    run(queue, handler, async_concurrency=2, tries=1)
    errors = sentry.events()
    assert {e["extra"]["job_id"]: e["contexts"]["trace"]["trace_id"] for e in errors} == traces
    assert {s["data"]["messaging.message.id"]: s["trace_id"] for s in sentry.spans("a")} == traces


class UntracedWorker(Worker):
    _traces_with_sentry = False


def test_an_adapter_can_turn_the_transaction_off(sentry, queue):
    queue.push("a")
    run(queue, worker_class=UntracedWorker)
    assert sentry.spans("a") == []


@pytest.mark.parametrize("worker_class", [Worker, UntracedWorker])
def test_a_crash_is_reported_in_the_trace_of_the_push(sentry, queue, worker_class):
    with request() as parent:
        queue.push("a")
    run(queue, lambda *_: os.kill(os.getpid(), signal.SIGKILL), worker_class, tries=1)
    assert {e["contexts"]["trace"]["trace_id"] for e in sentry.events()} == {parent.trace_id}


def test_a_crash_has_frames(sentry, queue):  # rule I6
    def crash(job, payload):
        signal.raise_signal(signal.SIGSYS)  # pytest handles the usual signals

    queue.push("a")
    run(queue, crash, tries=1)
    [exception] = sentry.events()[0]["exception"]["values"]
    assert exception["stacktrace"]["frames"][-1]["function"] == "crash"


def test_the_sampling_decision_is_inherited(sentry, queue):
    with request(sampled=False):
        queue.push("a")
    run(queue)
    assert sentry.spans("a") == []


def test_each_run_of_a_schedule_starts_a_trace(sentry, queue):
    with request() as parent:
        queue.schedule("yearly", "a", cron="0 0 1 1 *")
    for _ in range(2):
        queue.run_schedule("yearly")
        run(queue)
    assert len({parent.trace_id, *(span["trace_id"] for span in sentry.spans("a"))}) == 3


@pytest.mark.parametrize("context", [{"sentry-trace": "chosen"}, {"full": "x" * 8180}])
def test_the_trace_never_displaces_the_context(queue, context):
    assert queue.find(queue.push("a", context=context)).context == context


def test_a_sampler_that_raises_does_not_fail_the_job(sentry, queue):
    sentry.init(traces_sampler=lambda context: context["wsgi_environ"])
    id = queue.push("a", track=True)
    run(queue, lambda job, payload: 7)
    assert queue.wait(id, 0) == 7
