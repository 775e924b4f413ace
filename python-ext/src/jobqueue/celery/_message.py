# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""Converts a Celery task message to the payload of a job, and back.

An operator may edit, move or retry the job in between, and the message then reflects that.

The job's payload is a map:

    $arguments      the named arguments, which operators see and select by
    $edits          only with the JSON serializer: the arguments that an operator has changed
    body            the serialized arguments and canvas
    envelope        the other arguments of kombu.Message, as JSON
    id_was_known    the caller chose the task's id, so it may have been revoked before the push
    rate_limited    the job is in the group that enforces the task's rate_limit
    earlier_runs    only in a retry: how often the job had run when this message was published

See https://docs.celeryq.dev/en/stable/internals/protocol.html for the message (version 2).
"""
from __future__ import annotations

from typing import Any

import kombu
from kombu.compression import decompress
from kombu.utils import json

from .._arguments.named import apply_edits, positional_names
from .._core import Job
from ..records import JobInfo
from ._call import Call

_MAX_REPR = 1024  # characters, as in Celery


def build_payload(
    call: Call, body: Any, envelope: dict[str, Any], id_was_known: bool, rate_limited: bool
) -> dict[str, Any]:
    return {
        "$arguments": call.arguments(envelope),
        **({"$edits": {}} if envelope["content_type"] == "application/json" else {}),
        "body": body,
        "envelope": json.dumps(envelope),
        "id_was_known": id_was_known,
        "rate_limited": rate_limited,
    }


def with_queue(envelope: dict[str, Any], queue: str) -> dict[str, Any]:
    """Returns the envelope with the job's first queue, so that read_envelope() can notice a move.

    The routing key usually names that queue already, and nothing is added then.
    """
    is_named = envelope["delivery_info"]["routing_key"] == queue
    return envelope if is_named else {**envelope, "queue": queue}


class Message(kombu.Message):
    """The task message in a job. The job itself serves as the delivery tag.

    An operator's edits of the arguments are applied only if `task` is given. An invalid edit then
    raises ValueError.
    """

    def __init__(self, job: Job | JobInfo, task: Any = None, **options: Any) -> None:
        body, envelope = job.payload["body"], read_envelope(job)
        if task is not None and job.payload.get("$edits"):
            body = _edit_body(task, job.payload, envelope["headers"])
        super().__init__(body, job, **envelope, **options)

        # A job can run again without a redelivery, because retry() gives it a new message:
        #
        #                      runs  earlier_runs  redelivered
        #   first run          0     missing       no
        #   after retry()      1     1             no
        #   after a crash too  2     1             yes
        #
        # `releases` counts the runs that put the job back in its queue without using an attempt.
        runs = job.attempt - 1 + job.releases  # 0 again after a manual retry
        if runs and runs != job.payload.get("earlier_runs"):
            self.delivery_info["redelivered"] = True


def is_celery_task(job: JobInfo) -> bool:
    return isinstance(job.payload, dict) and "envelope" in job.payload


def read_envelope(job: Job | JobInfo) -> dict[str, Any]:
    """Returns the stored envelope, adjusted for what an operator has done to the job.

    A manually retried task no longer expires, because Celery would discard it.
    A moved task is routed to its new queue, because retry() repeats the route.
    """
    envelope: dict[str, Any] = json.loads(job.payload["envelope"])
    original_queue = envelope.pop("queue", envelope["delivery_info"]["routing_key"])
    if original_queue != job.queue:
        envelope["delivery_info"] = {"exchange": "", "routing_key": job.queue}
    if isinstance(job, Job) and was_retried_manually(job):
        envelope["headers"]["expires"] = None
    if "$rerun_of" in job.context and envelope["headers"]["id"] != job.id:
        # An operator has run a task again as a new job. That job has a copy of the original's
        # message until its first retry(), so give it an identity of its own.
        envelope["headers"].update(id=job.id, root_id=job.id, parent_id=None, retries=0)
        envelope["headers"].update(eta=None, expires=None, group=None, group_index=None)
        envelope["properties"]["correlation_id"] = job.id
    return envelope


def was_retried_manually(job: Job) -> bool:
    return bool(job._renewed)


def _edit_body(task: Any, payload: dict[str, Any], headers: dict[str, Any]) -> str:
    """Returns the body with the values of "$edits", and updates the headers that describe it."""
    body = payload["body"]
    if compression := headers.pop("compression", None):
        body = decompress(body, compression)
    args, kwargs, canvas = json.loads(body)
    args, kwargs = apply_edits(positional_names(task.run), args, kwargs, payload["$edits"])
    headers["argsrepr"] = repr(tuple(args))[:_MAX_REPR]
    headers["kwargsrepr"] = repr(kwargs)[:_MAX_REPR]
    return str(json.dumps([args, kwargs, canvas]))
