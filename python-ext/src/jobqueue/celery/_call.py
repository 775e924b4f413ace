# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Derives from a task's call the details by which operators find its job.

The transport receives only a serialized message, so send_task() leaves the original call in
`current_call`. From it come:

- The arguments by parameter name: charge.delay(7) is listed and searched as invoice=7.
- The tags: those of the call, of @app.task, and of the running task that publishes this one.
- Whether the arguments are hidden. A caller that sets Celery's argsrepr or kwargsrepr wants to keep
  them out of logs, so jobqueue does not show them either.
"""
from __future__ import annotations

import inspect
from collections.abc import Mapping, Sequence
from contextvars import ContextVar
from functools import lru_cache
from types import MappingProxyType
from typing import Any

from celery import signals
from celery.exceptions import MaxRetriesExceededError
from kombu.compression import decompress

from .._core import register_secret
from .._named_arguments import POSITIONS, named_arguments, positional_names
from .._task_options import DeclaredPush
from ._inheritance import CHORD_UNLOCK, TAGS, current_parent

HIDDEN = "jobqueue_hidden"  # a header: the task has its own argsrepr or kwargsrepr
REPRS = "argsrepr", "kwargsrepr"
_MAX_TAGS = 16
# kombu's own serializers. That of an application may encrypt the arguments.
_PLAIN_CONTENT_TYPES = {
    "application/json",
    "application/x-msgpack",
    "application/x-python-serialize",
    "application/x-yaml",
}

# The call that send_task() is publishing.
current_call: ContextVar[Call | None] = ContextVar("current_call", default=None)


def _parent_headers() -> Mapping[str, Any]:
    return parent.headers if (parent := current_parent.get()) else {}


class Call:
    """A call before it is serialized. `task` is None if this process does not know the task."""

    reprs: tuple[Any, Any] | None = None  # before the receivers of before_task_publish
    canvas: Mapping[str, Any] = MappingProxyType({})  # the third part of the message's body
    origin: str | None = None  # the job's context entry "$origin" (see _inheritance.py)

    def __init__(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> None:
        self.task, self.args, self.kwargs = task, args, kwargs

    def arguments(self, envelope: dict[str, Any]) -> dict[str, Any]:
        """Returns the entry "$arguments" of the job's payload."""
        if HIDDEN in envelope["headers"] or envelope["content_type"] not in _PLAIN_CONTENT_TYPES:
            return {}
        names = POSITIONS if self.task is None else positional_names(self.task.run)
        return named_arguments(names, self.args, self.kwargs)

    def add_headers(self, headers: dict[str, Any]) -> None:
        """Sets TAGS, HIDDEN and `origin`. Raises ValueError if the task declares an invalid tag."""
        # A receiver of before_task_publish may have replaced the representations.
        if self.reprs and self.reprs != (headers.get("argsrepr"), headers.get("kwargsrepr")):
            headers[HIDDEN] = True

        tags = self.own_tags(headers)
        if headers["task"] == CHORD_UNLOCK and len(self.args) > 1:
            chord_body = self.args[1]
            body_headers = chord_body["options"].get("headers") or {}
            tags += _as_list(body_headers.get(TAGS))

        inherited: list[str] = []
        if parent := current_parent.get():
            inherited, self.origin = parent.inheritance_of(headers["id"])
            is_retry = all(headers[key] == parent.headers[key] for key in ("id", "task"))
            if is_retry:
                tags += inherited
        if tags or inherited:
            headers[TAGS] = inherit_tags(tags, inherited)

    def own_tags(self, headers: Mapping[str, Any]) -> list[str]:
        """Returns the tags that the caller has given and those that the task declares."""
        tags = _as_list(headers.get(TAGS))
        if getattr(self.task, TAGS, None):
            names = positional_names(self.task.run)
            values = dict(zip(names, self.args, strict=False), **self.kwargs)
            tags += _declared(self.task).for_call(values, lambda name, value: value, {})["tags"]
        return tags


def inherit_tags(own: list[str], inherited: list[str]) -> list[str]:
    """Merges the lists. An own "user:2" overrides an inherited tag of its kind, like "user:1"."""
    kinds = {tag.rpartition(":")[0] for tag in own}
    tags = own + [tag for tag in inherited if tag.rpartition(":")[0] not in kinds]
    return list(dict.fromkeys(tags))[:_MAX_TAGS]


def _as_list(tags: Any) -> list[str]:
    if not tags:
        return []
    return tags.split(",") if isinstance(tags, str) else list(tags)


@lru_cache(maxsize=4096)
def _declared(task: Any) -> DeclaredPush:
    return DeclaredPush(task.name, inspect.signature(task.run), {"tags": getattr(task, TAGS)})


def hide_if_requested(options: dict[str, Any]) -> None:
    """Adds HIDDEN to the options of send_task() if the call has its own representation.

    A retry or replacement gets that of the running task, which Celery would drop.
    """
    parent, headers = _parent_headers(), options.get("headers") or {}
    for key in REPRS:
        if HIDDEN in parent and options.get("task_id") == parent["id"]:
            options.setdefault(key, parent.get(key) or "")
        if options.get(key) is not None or key in headers:
            options["headers"] = {**headers, HIDDEN: True}


def _note_message(body: Any, headers: dict[str, Any], **details: Any) -> None:
    """Completes the Call. The application's receivers run later, and may replace the reprs."""
    if (call := current_call.get()) and "task" in headers:
        call.args, call.kwargs, call.canvas = body
        call.reprs = headers.get("argsrepr"), headers.get("kwargsrepr")


def _mask_arguments(exception: Any = None, **details: Any) -> None:
    """Celery ends the message of this error with the real arguments, and logs it next."""
    if isinstance(exception, MaxRetriesExceededError) and HIDDEN in _parent_headers():
        if arguments := str(exception).partition(" args:")[2]:
            register_secret(arguments.encode(errors="backslashreplace"))


signals.before_task_publish.connect(_note_message, weak=False)
signals.task_failure.connect(_mask_arguments, weak=False)


def has_hidden_arguments(body: Any, headers: dict[str, Any]) -> bool:
    """Also true for the signatures in the body, such as callbacks and the rest of a chain."""
    if HIDDEN in headers:
        return True
    if headers.get("compression"):
        body = decompress(body, headers["compression"])
    return "argsrepr" in body if isinstance(body, str) else b"argsrepr" in body
