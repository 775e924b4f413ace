# SPDX-License-Identifier: MIT
"""The events that Sentry's CeleryIntegration sends from the worker."""
import time

import sentry_sdk
from sentry_sdk.integrations.celery import CeleryIntegration
from sentry_sdk.transport import Transport

from common_tasks import Declined, add, fail
from harness import create_app, note, notes, program, wait_until


class LedgerTransport(Transport):
    def capture_envelope(self, envelope):
        if event := envelope.get_event() or envelope.get_transaction_event():
            self.capture_event(event)

    def capture_event(self, event):
        if event.get("transaction") in ("request", last.name):
            return
        trace = event["contexts"].get("trace", {})
        exceptions = event.get("exception", {}).get("values", [])
        summary = {
            "type": event.get("type", "error"),
            "transaction": event.get("transaction"),
            "trace": [trace.get(key) for key in ("trace_id", "op", "status")],
            "exceptions": [(e["type"], e["mechanism"]) for e in exceptions],
            "message": event.get("logentry", {}).get("message"),
            # Our worker deliberately adds job.name and job.tags to the events of every job.
            "tags": {k: v for k, v in event.get("tags", {}).items() if not k.startswith("job.")},
            "job": event.get("extra", {}).get("celery-job"),
            "spans": [
                (span["op"], span.get("data", {}).get("messaging.destination.name"))
                for span in event.get("spans", [])
            ],
        }
        note("events", summary)


sentry_sdk.init(
    dsn="http://key@localhost/1",
    transport=LedgerTransport,
    traces_sample_rate=1,
    integrations=[CeleryIntegration()],
    auto_enabling_integrations=False,
)
app = create_app()
WORKER = {"processes": 1}


@app.task
def last():
    """Runs when the only child has reported everything about the earlier tasks."""


def events_of(signature):
    earlier = len(notes("events"))
    with sentry_sdk.start_transaction(name="request") as transaction:
        result = signature.delay()
    wait_until(result.ready)
    last.delay().get()
    return transaction.trace_id, result.id, notes("events", earlier + 1)[earlier:]


@program
def transaction_continues_the_trace():
    return events_of(add.s(1, 2))


@program
def failure_is_reported_once():
    return events_of(fail.s(1))


@app.task(autoretry_for=(Declined,), max_retries=1, default_retry_delay=0)
def retried():
    raise Declined("again")


@program
def retries():
    return events_of(retried.s())


@app.task(throws=(Declined,))
def expected():
    raise Declined("expected")


@program
def expected_exception():
    return events_of(expected.s())


@app.task
def set_tag():
    sentry_sdk.set_tag("customer", "acme")


@program
def tags_stay_in_their_member_of_a_chain():
    return events_of(set_tag.s() | fail.s())


@app.task
def sleep():
    """Handles no exception itself, which Sentry would report as the context of the time limit."""
    time.sleep(60)


@program
def soft_time_limit():
    return events_of(sleep.s().set(soft_time_limit=0.5))
