# SPDX-License-Identifier: MIT
"""The application of most programs. It records the signals of every task."""
import ast

from celery import current_task, signals
from kombu.serialization import register

from harness import create_app, note, notes, wait_until

register(
    "literal",
    lambda value: b"\xff\0" + repr(value).encode(),
    lambda data: ast.literal_eval(data[2:].decode()),
    content_type="application/x-literal",
    content_encoding="binary",
)
MODULES = "definitions", "calls", "retries", "results", "canvas", "chords", "stopping"
app = create_app(
    imports=[f"programs.{module}" for module in MODULES],
    accept_content=["json", "literal"],
    worker_lost_wait=0.1,
)
WORKER = {"queues": "celery,other"}


def note_event(*values):
    """Adds an entry to the history of the running task."""
    note(current_task.request.id, current_task.request.retries, *values)


def history(result, runs=1):
    """Returns the signals and hooks of a task, once it has run so many times."""
    wait_until(lambda: [entry[1] for entry in notes(result.id)].count("task_postrun") >= runs)
    return notes(result.id)


def earlier_runs_have_ended():
    request = current_task.request
    events = [entry[1] for entry in notes(request.id) if entry[0] < request.retries]
    return events.count("task_prerun") == events.count("task_postrun")


@signals.task_prerun.connect
def on_prerun(sender, task_id, args, kwargs, **_):
    # Celery publishes a retry before it stores the state RETRY, which could then overwrite the
    # retry's own result.
    wait_until(earlier_runs_have_ended)
    note_event("task_prerun", sender.name, task_id, repr(args)[:200], kwargs)


@signals.task_postrun.connect
def on_postrun(state, retval, **_):
    note_event("task_postrun", state, type(retval))


@signals.task_success.connect
def on_success(result, **_):
    note_event("task_success", result)


@signals.task_retry.connect
def on_retry(reason, einfo, **_):
    note_event("task_retry", str(reason), einfo.type)


@signals.task_failure.connect
def on_failure(sender, task_id, exception, args, **_):
    note(task_id, sender.request.retries, "task_failure", type(exception), args)


@signals.task_revoked.connect
def on_revoked(sender, request, terminated, signum, expired, **_):
    note(f"revoked {request.id}", sender.name, request.id, terminated, signum, expired)


@signals.task_received.connect
def on_received(request, **_):
    note(f"received {request.id}", request.name, request.id, request.argsrepr)
