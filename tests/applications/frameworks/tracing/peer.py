# SPDX-License-Identifier: MIT
"""Usage: peer.py DSN OUTPUT_FILE (push METHOD NAME | work PROCESSES)

The Python side of test_tracing.py. It appends spans to the file as JSON lines, like peer.php.
"""
import asyncio
import json
import sqlite3
import sys
import time
from contextlib import closing, suppress

from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor, SpanExporter, SpanExportResult

from jobqueue import Queue, Worker, task
from jobqueue.opentelemetry import instrument_queue, instrument_worker

dsn, output, command, *arguments = sys.argv[1:]


class Exporter(SpanExporter):
    def export(self, spans):
        with open(output, "a") as file:
            for span in spans:
                record = {
                    "name": span.name,
                    "kind": span.kind.name,
                    "trace": f"{span.context.trace_id:032x}",
                    "id": f"{span.context.span_id:016x}",
                    "parent": span.parent and f"{span.parent.span_id:016x}",
                    "links": [f"{link.context.span_id:016x}" for link in span.links],
                    "status": span.status.status_code.name,
                    "events": [event.name for event in span.events],
                    "attributes": dict(span.attributes),
                }
                file.write(json.dumps(record) + "\n")
        return SpanExportResult.SUCCESS


provider = TracerProvider()
# With this delay, spans are exported only by a flush.
provider.add_span_processor(BatchSpanProcessor(Exporter(), schedule_delay_millis=600_000))
trace.set_tracer_provider(provider)
tracer = trace.get_tracer("test")
queue = Queue(dsn, queue="mail")


def push(method, name):
    context = {"tenant": "acme"}
    if method == "push":
        queue.push(name, context=context)
    elif method == "many":
        queue.push_many([(name,), (name, 1), (name, 2, {"context": context})])
    elif method == "async":
        asyncio.run(task(name)(lambda: None).apush(queue))
    elif method == "async_many":
        asyncio.run(queue.apush_many([(name,), (name, 1)]))
    elif method in ("chain", "batch"):
        getattr(queue, method)([name, (name, 1)], then=task(name)(lambda: None))
    elif method == "graph":
        asyncio.run(
            queue.agraph({"a": name, "b": (name, None, {"after": "a"})}, finally_=(name, 1))
        )
    elif method == "using":
        with closing(sqlite3.connect(dsn.removeprefix("sqlite:"))) as database, database:
            queue.using(database).push(name, context=context)


def works(job, payload):
    tracer.start_span("query", attributes={"tenant": job.context.get("tenant", "")}).end()


def throws(job, payload):
    raise LookupError("no stock")


def work(processes):
    tracer.start_span("startup").end()
    worker = Worker(queue, processes=int(processes), tries=1, timeout_grace=30)
    worker.handle("works", works).handle("throws", throws)
    worker.handle("fails", lambda job, payload: job.fail("no stock"))
    worker.handle("sleeps", lambda job, payload: time.sleep(60), timeout=1)
    worker.handle("calls", lambda job, payload: job.call("child", "works"))
    if processes != "0":
        barrier = asyncio.Barrier(3)

        async def overlaps(job, payload):
            await barrier.wait()
            works(job, payload)

        worker.handle("overlaps", overlaps)
    instrument_worker(worker).run(stop_when_empty=True, async_concurrency=3)


if command == "push":
    instrument_queue(queue)
    with tracer.start_as_current_span("request"), suppress(ValueError):
        push(*arguments)
else:
    work(*arguments)
