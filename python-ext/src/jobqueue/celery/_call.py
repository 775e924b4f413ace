# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Collects what operators see of a Celery task's call, and can search for:

- The arguments by parameter name: charge.delay(7) is listed and searched as invoice=7.
- The tags: those of the call and of @app.task.
- The cost: that of the call, or else of @app.task.
- Whether the arguments are hidden. A caller that sets Celery's argsrepr or kwargsrepr wants to keep
  them out of logs, so jobqueue does not show them either.

The transport receives only a serialized message, so the original call reaches it separately:

1. send_task() calls hide_if_requested(), and puts an empty Call into `current_call`.
2. On Celery's signal before_task_publish, _fill_in_current_call() copies the arguments to the Call.
3. The transport uses the Call's add_headers() and arguments() to build the job.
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

from .._arguments.named import label_value, named_arguments, positional_names
from .._arguments.push_options import DeclaredPush
from .._core import register_secret
from ._retry import current_run

TAGS = "jobqueue_tags"  # the name of a message header, and of an option of @app.task
COST = "jobqueue_cost"  # likewise
HIDDEN = "jobqueue_hidden"  # a header: the task has its own argsrepr or kwargsrepr
REPRS = "argsrepr", "kwargsrepr"
# kombu's own serializers. A custom one may encrypt the arguments, so these are then not shown.
_PLAIN_CONTENT_TYPES = {
    "application/json",
    "application/x-msgpack",
    "application/x-python-serialize",
    "application/x-yaml",
}

# The call that send_task() is publishing.
current_call: ContextVar[Call | None] = ContextVar("current_call", default=None)


def _running_task_headers() -> Mapping[str, Any]:
    return run.headers if (run := current_run.get()) else {}


class Call:
    """A call before it is serialized. `task` is None if this process does not know the task."""

    # Set in step 2: the third part of the message's body (callbacks, errbacks, chain and chord).
    canvas: Mapping[str, Any] = MappingProxyType({})
    # Set in step 2: argsrepr and kwargsrepr, before the application's receivers can change them.
    reprs: tuple[Any, Any] | None = None

    def __init__(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> None:
        self.task, self.args, self.kwargs = task, args, kwargs

    def arguments(self, envelope: dict[str, Any]) -> dict[str, Any]:
        if HIDDEN in envelope["headers"] or envelope["content_type"] not in _PLAIN_CONTENT_TYPES:
            return {}
        names = () if self.task is None else positional_names(self.task.run)
        return named_arguments(names, self.args, self.kwargs)

    def add_headers(self, headers: dict[str, Any]) -> None:
        """Sets the headers TAGS, COST and HIDDEN. Raises ValueError for an invalid tag."""
        if self._were_reprs_replaced(headers):
            headers[HIDDEN] = True

        tags = self._own_tags(headers)
        cost = getattr(self.task, COST, None)
        run = current_run.get()
        if run and run.is_retry(headers):  # retry(headers=...) replaces the task's headers
            tags += _as_list(run.headers.get(TAGS))
            cost = run.headers.get(COST, cost)
        if cost is not None and headers.get(COST) is None:
            headers[COST] = cost
        if tags:
            headers[TAGS] = list(dict.fromkeys(tags))  # each retry would otherwise repeat them

    def _were_reprs_replaced(self, headers: Mapping[str, Any]) -> bool:
        """Whether the application has changed argsrepr or kwargsrepr in before_task_publish."""
        current = headers.get("argsrepr"), headers.get("kwargsrepr")
        return self.reprs is not None and self.reprs != current

    def _own_tags(self, headers: Mapping[str, Any]) -> list[str]:
        tags = _as_list(headers.get(TAGS))
        if getattr(self.task, TAGS, None):
            names = positional_names(self.task.run)
            values = dict(zip(names, self.args, strict=False), **self.kwargs)
            templates = _tag_templates(self.task)
            used = {
                name: label_value(values[name]) for name in templates.used_parameters & {*values}
            }
            tags += templates.for_call(used, overrides={}).get("tags", [])
        return tags


def _as_list(tags: Any) -> list[str]:
    if not tags:
        return []
    return tags.split(",") if isinstance(tags, str) else list(tags)


@lru_cache(maxsize=4096)
def _tag_templates(task: Any) -> DeclaredPush:
    """Parses the tags of @app.task, such as "user:{user_id}", which for_call() fills in."""
    return DeclaredPush(
        task.name,
        inspect.signature(task.run),
        {"tags": getattr(task, TAGS)},
        lambda name, default: label_value(default),
    )


def hide_if_requested(options: dict[str, Any]) -> None:
    """Adds the header HIDDEN to the options of send_task() if they have argsrepr or kwargsrepr.

    Celery drops these two when a task calls retry() or replace(), which would reveal the arguments.
    They are therefore copied from the running task.
    """
    parent = _running_task_headers()
    continues_hidden_task = HIDDEN in parent and options.get("task_id") == parent["id"]
    if continues_hidden_task:
        for key in REPRS:
            options.setdefault(key, parent.get(key) or "")

    headers = options.get("headers") or {}
    for key in REPRS:
        if options.get(key) is not None or key in headers:
            options["headers"] = {**headers, HIDDEN: True}


def _fill_in_current_call(body: Any, headers: dict[str, Any], **details: Any) -> None:
    call = current_call.get()
    if call and "task" in headers:  # the unsupported task_protocol 1 lacks this header
        call.args, call.kwargs, call.canvas = body
        call.reprs = headers.get("argsrepr"), headers.get("kwargsrepr")


def _mask_max_retries_error(exception: Any = None, **details: Any) -> None:
    """Keeps hidden arguments out of the log when a task has used up its retries.

    Celery ends the text of MaxRetriesExceededError with the real arguments, and logs it after this
    signal. jobqueue masks any text that is registered as a secret.
    """
    if isinstance(exception, MaxRetriesExceededError) and HIDDEN in _running_task_headers():
        if arguments := str(exception).partition(" args:")[2]:
            register_secret(arguments.encode(errors="backslashreplace"))


signals.before_task_publish.connect(_fill_in_current_call, weak=False)
signals.task_failure.connect(_mask_max_retries_error, weak=False)


def has_hidden_arguments(body: Any, headers: dict[str, Any]) -> bool:
    """Whether the task hides its arguments, or a signature in its body does, such as a callback."""
    if HIDDEN in headers:
        return True
    if headers.get("compression"):
        body = decompress(body, headers["compression"])
    # A text search needs no deserializing, and also matches "kwargsrepr".
    return "argsrepr" in body if isinstance(body, str) else b"argsrepr" in body
