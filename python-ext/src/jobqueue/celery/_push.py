# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Pushes a Celery task message as a job that has the task's name.

A message consists of the serialized `body` and the `envelope`, which has its headers and
properties. `call` has the task's arguments and canvas as they were before serialization.

A job's group is unrelated to Celery's group().
"""
from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import Any

from celery.exceptions import ImproperlyConfigured
from celery.utils.time import maybe_make_aware
from kombu.compression import decompress

from ..errors import DuplicateJob
from ..queue import Queue
from ..records import JobInfo, State
from ._call import COST, TAGS, Call, has_hidden_arguments
from ._message import build_payload, with_queue
from ._retry import LostRun, TaskRun, current_run
from ._revocation import is_revoked, job_ids
from ._settings import job_priority, rate_limit_group


def push(
    app: Any,
    queue: str,
    body: Any,
    envelope: dict[str, Any],
    call: Call,
    id_was_known: bool = False,
    rate_limited: bool = False,
) -> None:
    """Stores a task message. As in Celery, it runs even if another message has its task id.

    `id_was_known` means that the task had its id before this call, as in a chain, so it may already
    have been revoked.
    """
    headers = envelope["headers"]
    name = headers["task"]
    envelope = with_queue(envelope, queue)
    payload = build_payload(call, body, envelope, id_was_known, rate_limited)
    options = _build_options(app, queue, body, envelope, rate_limited)
    deadline_ms = _deadline_ms(app, headers)

    run = current_run.get()
    dead_job: JobInfo | None = None
    if run and run.is_retry(headers):
        # A retry reuses the running job. It needs a new job if it goes to another queue, or if
        # this run has called retry() before, which is possible with throw=False.
        is_job_reused = run.retry_at is not None
        if isinstance(run, LostRun):
            dead_job = run.dead_job
        elif queue == run.job.queue and not is_job_reused:
            options["context"] = _deadline_context(deadline_ms)
            _retry_running_job(run, payload, options)
            return
        options["context"] = {"retry_of": run.job.id}

    if _carries_other_tasks(call, body, headers):
        options["context"] = {**options.get("context", {}), "$no_rerun": "1"}
    if deadline_ms is not None:
        options["context"] = {**options.get("context", {}), **_deadline_context(deadline_ms)}

    # Revocations expire. A task that is already revoked is therefore delivered at once, so that a
    # worker discards it while the revocation still exists.
    if "at" in options and id_was_known and is_revoked(app.queue, headers["id"]):
        del options["at"]

    store = partial(_push_with_free_id, app, headers["id"], name, payload)
    if dead_job:
        _replace_dead_job(app.queue, dead_job, headers["id"], store, options)
    else:
        store(options)


def _build_options(
    app: Any, queue: str, body: Any, envelope: dict[str, Any], rate_limited: bool
) -> dict[str, Any]:
    headers = envelope["headers"]
    options: dict[str, Any] = {
        "queue": queue,
        "group": job_group(headers, rate_limited),
        "priority": job_priority(app, queue, envelope["properties"].get("priority")),
    }
    if TAGS in headers:
        options["tags"] = headers[TAGS]
    if COST in headers:
        options["cost"] = headers[COST]
    if has_hidden_arguments(body, headers):
        options["sensitive"] = ["body", "envelope"]  # operators do not see these keys
    if hard_limit := (headers.get("timelimit") or [None])[0]:  # the header is [hard, soft]
        options["timeout"] = float(hard_limit)
    if headers.get("eta"):
        options["at"] = _parse_time(app, headers["eta"])
    return options


def _parse_time(app: Any, text: str) -> datetime:
    time: datetime = maybe_make_aware(datetime.fromisoformat(text), app.conf.timezone)
    return time


def _deadline_ms(app: Any, headers: dict[str, Any]) -> int | None:
    if headers.get("expires"):
        with suppress(ValueError):  # the worker decides what an unusual format means
            return int(_parse_time(app, headers["expires"]).timestamp() * 1000)
    return None


def _deadline_context(deadline_ms: int | None) -> dict[str, str]:
    """Empty values remove the deadline of a job that is retried."""
    if deadline_ms is None:
        return {"$deadline": "", "$deadline_ms": ""}
    return {"$deadline": str(deadline_ms // 1000), "$deadline_ms": str(deadline_ms)}


def job_group(headers: dict[str, Any], rate_limited: bool) -> str | None:
    name: str = headers["task"]
    group: str | None = headers.get("jobqueue_group")
    if rate_limited and group:
        raise ImproperlyConfigured(f'task "{name}" cannot have both a rate_limit and a group')
    return rate_limit_group(name) if rate_limited else group


def _retry_running_job(run: TaskRun, payload: dict[str, Any], options: dict[str, Any]) -> None:
    """Makes the message the running job's next attempt, so that the task keeps one history."""
    current_group = job_group(run.headers, run.job.payload["rate_limited"])
    if options["group"] == current_group:
        # Setting the same group again would cost the job its place in the group's order.
        del options["group"]
    run.revise(payload, options)


def _replace_dead_job(
    queue: Queue,
    dead: JobInfo,
    task_id: Any,
    store: Callable[[dict[str, Any]], None],
    options: dict[str, Any],
) -> None:
    """Stores the retry of a lost task, and only then deletes its dead job (rule C16)."""
    current = queue.find(dead.id)
    if not current and not any(queue.find(id) for id in job_ids(task_id)):
        # Otherwise Celery would leave the result at RETRY for ever.
        raise RuntimeError(f"cannot retry the job {dead.id}: it was deleted or has expired")
    if not current or current.state is not State.DEAD:
        return  # an operator has retried it, or an earlier call has replaced it
    if queue.steps(dead.id):
        raise RuntimeError(f"cannot retry the job {dead.id}: a new job would repeat its steps")
    # With this key, a failure hook that is repeated after a crash stores no second retry.
    store({**options, "unique": f"retry of {dead.id} at {dead.enqueued_at.timestamp()}"})
    needs_hooks = False
    queue._administer("discard_dead_jobs", [dead.id], needs_hooks)  # delete() removes the result


def _push_with_free_id(
    app: Any, task_id: Any, name: str, payload: dict[str, Any], options: dict[str, Any]
) -> None:
    """Tries the job ids that revoke() looks for, TASK_ID and TASK_ID:retry, then a random one."""
    for id in job_ids(task_id):
        with suppress(DuplicateJob):
            app.queue.push(name, payload, id=id, **options)
            return
    app.queue.push(name, payload, **options)


def _carries_other_tasks(call: Call, body: Any, headers: dict[str, Any]) -> bool:
    """Whether a copy of the job would publish the rest of a canvas a second time."""
    if any(call.canvas.values()) or headers["task"] == "celery.chord_unlock":
        return True
    if headers.get("compression"):
        body = decompress(body, headers["compression"])
    # Every serialized signature has this key, so a text search finds one without decoding.
    return ("subtask_type" if isinstance(body, str) else b"subtask_type") in body
