# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Lists the tasks that are not jobs yet, but signatures inside another task's message.

In chain(export.s(), notify.s(user=7)), only `export` has a job at first. Its message contains the
signature of `notify`, which is a dict:

    {"task": "notify", "args": [], "kwargs": {"user": 7}, "options": {"task_id": "..."}}

Queue.forget() must find that call when it erases the jobs and results of user 7, but its filter
applies only to jobs. embedded_jobs() therefore describes each signature as the job that it would
become. A nested canvas, such as a group, is a signature too, with its calls in "kwargs".

In chain(export.s(user=7), upload.s()), `upload` belongs to user 7 only by inheritance. A task
inherits the tags of the task that publishes it, and an "origin" with hashes of that task's
arguments. forget() adds these itself, except for a chord's body.
"""
from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from kombu.serialization import prepare_accept_content

from .._named_arguments import is_celery_signature
from ..records import JobInfo
from ._call import HIDDEN, REPRS, Call, inherit_tags
from ._inheritance import Inheritance, find_chord, read_chord
from ._message import Message
from ._push import MAPS
from ._revocation import job_ids

_CONTAINERS = "celery.chain", "celery.chord", "celery.group"
_UNKNOWN_RESULT = object()  # stands for the previous task's result, which Celery passes first

FutureJob = tuple[str, dict[str, Any], dict[str, Any]]  # a name, a payload and push options


def embedded_jobs(app: Any, job: JobInfo) -> Iterator[FutureJob]:
    """Yields a future job for each signature in the message of `job`.

    These are the rest of a chain, callbacks, a chord's body and the calls in a chunk. Raises one of
    kombu's errors if the application cannot decode the message.
    """
    message = Message(job, accept=prepare_accept_content(app.conf.accept_content))
    args, kwargs, canvas = message.payload  # `canvas` has the chain, chord and callbacks
    # MAPS are Celery's map, starmap and chunks tasks, which call another task for each item.
    arguments = _mapped_signatures(job.name, kwargs) if job.name in MAPS else [args, kwargs]

    # A chord's body is published by whichever member ends last. It therefore inherits only what all
    # members have in common, which read_chord() gets from the result backend.
    chord = find_chord(message.headers, args, canvas or {})
    chord_body = list(_signatures(chord.body)) if chord else []
    body_inheritance = read_chord(app, chord.id) if chord else None
    for signature in _signatures([canvas, arguments]):
        inheritance = body_inheritance if signature in chord_body else None
        yield _as_job(app, signature, message.content_type, inheritance)


def _signatures(value: Any) -> Iterator[dict[str, Any]]:
    """Yields the signatures of single calls at any depth."""
    if isinstance(value, (list, tuple)):
        for element in value:
            yield from _signatures(element)
    elif isinstance(value, dict):
        yield from _signatures_in_dict(value)


def _signatures_in_dict(value: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Like _signatures(), for a dict that is a single call, a whole canvas or ordinary data."""
    name = value["task"] if is_celery_signature(value) else None
    is_canvas = name in (*_CONTAINERS, *MAPS)
    if name in MAPS:
        value = {**value, "kwargs": _mapped_signatures(value["task"], value["kwargs"])}
    elif name is not None and not is_canvas:
        yield value

    # Even a single call can contain signatures, in its arguments or as its callbacks.
    nested = list(_signatures(list(value.values())))
    yield from nested

    # If a task fails, Celery also stores its error under the id of a whole canvas. forget() erases
    # only the results of ids that it is given, so the first call is yielded again with that id.
    if nested and is_canvas and value["options"].get("task_id"):
        first = nested[0]
        yield {**first, "options": {**first["options"], "task_id": value["options"]["task_id"]}}


def _mapped_signatures(name: str, kwargs: dict[str, Any]) -> list[dict[str, Any]]:
    """Returns a signature for each item of a map, starmap or chunks task."""
    return [
        {**kwargs["task"], "args": [item] if name == "celery.map" else item, "immutable": True}
        for item in kwargs["it"]  # Celery's name for the iterable
    ]


def _as_job(
    app: Any, signature: dict[str, Any], content_type: str, inheritance: Inheritance | None
) -> FutureJob:
    """Returns the job that a signature would become, with only the fields that forget() reads.

    If `inheritance` is None, the task inherits from the job that contains it.
    """
    name, args, options = signature["task"], signature["args"], signature["options"]
    if not signature.get("immutable"):
        args = [_UNKNOWN_RESULT, *args]

    # A caller hides sensitive arguments with argsrepr or kwargsrepr (REPRS). The header HIDDEN then
    # makes call.arguments() omit them, as it would for the real job.
    headers = dict(options.get("headers") or {})
    if any(options.get(key) is not None or key in headers for key in REPRS):
        headers[HIDDEN] = True

    call = Call(app.tasks.get(name), args, signature["kwargs"])
    payload = {"$arguments": call.arguments({"headers": headers, "content_type": content_type})}
    tags = inherit_tags(call.own_tags(headers), inheritance.tags if inheritance else [])
    push_options = {"tags": tags or None, "group": headers.get("jobqueue_group")}
    if options.get("task_id"):
        # A task's job always starts with the first of its two possible ids.
        push_options["id"] = job_ids(options["task_id"])[0]
    if inheritance:
        push_options["context"] = {"$origin": inheritance.origin}
    return name, payload, push_options
