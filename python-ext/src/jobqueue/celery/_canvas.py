# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Reads the tasks that are not jobs yet, but signatures inside another task's message."""
from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from kombu.serialization import prepare_accept_content

from .._named_arguments import is_celery_signature
from ..records import JobInfo
from ._call import HIDDEN, REPRS, Call, inherit_tags
from ._inheritance import Inheritance, find_chord, read_chord
from ._revocation import job_ids
from ._transport import MAPS, Message

_CONTAINERS = "celery.chain", "celery.chord", "celery.group"
_UNKNOWN_RESULT = object()

Item = tuple[str, dict[str, Any], dict[str, Any]]  # a name, a payload and push options


def embedded_jobs(app: Any, job: JobInfo) -> Iterator[Item]:
    """Describes the rest of a chain, callbacks, a chord's body and the calls in a chunk.

    Raises one of kombu's errors if the application cannot decode the message.
    """
    message = Message(job, accept=prepare_accept_content(app.conf.accept_content))
    args, kwargs, canvas = message.payload
    arguments = _mapped_signatures(job.name, kwargs) if job.name in MAPS else [args, kwargs]
    chord = find_chord(message.headers, args, canvas or {})
    body = list(_signatures(chord.body)) if chord else []
    of_body = read_chord(app, chord.id) if chord else None
    for signature in _signatures([canvas, arguments]):
        inheritance = of_body if signature in body else None
        yield _describe(app, signature, message.content_type, inheritance)


def _signatures(value: Any) -> Iterator[dict[str, Any]]:
    """Yields the signatures of single calls at any depth."""
    if isinstance(value, (list, tuple)):
        for element in value:
            yield from _signatures(element)
    elif isinstance(value, dict):
        if is_celery_signature(value) and value["task"] not in _CONTAINERS:
            if value["task"] in MAPS:
                value = {**value, "kwargs": _mapped_signatures(value["task"], value["kwargs"])}
            else:
                yield value
        inner = list(_signatures(list(value.values())))
        yield from inner
        if inner and is_celery_signature(value) and value["task"] in (*_CONTAINERS, *MAPS):
            # A failure is also stored under the id of a whole canvas. Its first call stands for it.
            if id := value["options"].get("task_id"):
                yield {**inner[0], "options": {**inner[0]["options"], "task_id": id}}


def _mapped_signatures(name: str, kwargs: dict[str, Any]) -> list[dict[str, Any]]:
    return [
        {**kwargs["task"], "args": [item] if name == "celery.map" else item, "immutable": True}
        for item in kwargs["it"]
    ]


def _describe(
    app: Any, signature: dict[str, Any], content_type: str, inheritance: Inheritance | None
) -> Item:
    """Without `inheritance`, the task inherits from the job that contains it."""
    name, args, options = signature["task"], signature["args"], signature["options"]
    if not signature.get("immutable"):
        args = [_UNKNOWN_RESULT, *args]
    headers = dict(options.get("headers") or {})
    if any(options.get(key) is not None or key in headers for key in REPRS):
        headers[HIDDEN] = True
    call = Call(app.tasks.get(name), args, signature["kwargs"])
    payload = {"$arguments": call.arguments({"headers": headers, "content_type": content_type})}
    tags = inherit_tags(call.own_tags(headers), inheritance.tags if inheritance else [])
    push_options = {"tags": tags or None, "group": headers.get("jobqueue_group")}
    if options.get("task_id"):
        push_options["id"] = job_ids(options["task_id"])[0]
    if inheritance:
        push_options["context"] = {"$origin": inheritance.origin}
    return name, payload, push_options
