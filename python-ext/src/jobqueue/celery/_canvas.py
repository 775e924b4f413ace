# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Reads the tasks that are not jobs yet, but signatures inside another task's message."""
from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from kombu.exceptions import ContentDisallowed, DecodeError
from kombu.serialization import prepare_accept_content

from .._named_arguments import is_celery_signature
from ..records import JobInfo
from ._call import HIDDEN, REPRS, Call
from ._transport import Message

_CONTAINERS = "celery.chain", "celery.chord", "celery.group"
_MAPS = "celery.chunks", "celery.map", "celery.starmap"
_UNKNOWN_RESULT = object()


@dataclass(frozen=True)
class EmbeddedTask:
    """A later member of a chain, a callback, a chord's body or a call in a chunk."""

    name: str
    id: str | None
    arguments: dict[str, Any]
    tags: list[str]  # without those that it would inherit
    group: str | None
    is_chord_body: bool  # it waits for other tasks too


def embedded_tasks(app: Any, job: JobInfo) -> Iterator[EmbeddedTask]:
    """Yields nothing unless the job has a message that the application can decode."""
    if not isinstance(job.payload, dict) or "id_was_known" not in job.payload:
        return
    message = Message(job, accept=prepare_accept_content(app.conf.accept_content))
    try:
        args, kwargs, canvas = message.payload
    except (ContentDisallowed, DecodeError):
        return
    parts = {**(canvas or {}), "arguments": [args, kwargs]}
    if job.name in _MAPS:
        parts["arguments"] = _mapped_signatures(job.name, kwargs)
    for key, part in parts.items():
        for signature in _signatures(part):
            yield _read_signature(app, signature, message.content_type, key == "chord")


def _signatures(value: Any) -> Iterator[dict[str, Any]]:
    """Yields the signatures of single calls at any depth."""
    if isinstance(value, (list, tuple)):
        for element in value:
            yield from _signatures(element)
    elif isinstance(value, dict):
        if is_celery_signature(value) and value["task"] not in _CONTAINERS:
            if value["task"] in _MAPS:
                value = {**value, "kwargs": _mapped_signatures(value["task"], value["kwargs"])}
            else:
                yield value
        yield from _signatures(list(value.values()))


def _mapped_signatures(name: str, kwargs: dict[str, Any]) -> list[dict[str, Any]]:
    return [
        {**kwargs["task"], "args": [item] if name == "celery.map" else item, "immutable": True}
        for item in kwargs["it"]
    ]


def _read_signature(
    app: Any, signature: dict[str, Any], content_type: str, is_chord_body: bool
) -> EmbeddedTask:
    name, args, options = signature["task"], signature["args"], signature["options"]
    if not signature.get("immutable"):
        args = [_UNKNOWN_RESULT, *args]
    headers = dict(options.get("headers") or {})
    if any(options.get(key) is not None or key in headers for key in REPRS):
        headers[HIDDEN] = True
    call = Call(app.tasks.get(name), args, signature["kwargs"])
    return EmbeddedTask(
        name=name,
        id=options.get("task_id"),
        arguments=call.arguments({"headers": headers, "content_type": content_type}),
        tags=call.own_tags(headers),
        group=headers.get("jobqueue_group"),
        is_chord_body=is_chord_body,
    )
