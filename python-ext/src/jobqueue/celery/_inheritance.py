# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""The tags and arguments that a task inherits from the one that publishes it (rules F9, F10).

A chord's body instead inherits what all members have in common. Only their producer sees all of
them, so it leaves that in the result backend, under the chord's id, until the body is published.
"""
from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import lru_cache
from typing import Any, NamedTuple

from celery import states

from .._core import Job
from ..records import JobInfo

TAGS = "jobqueue_tags"  # a header, and an option of @app.task
CHORD_PREFIX = "chord:"
CHORD_UNLOCK = "celery.chord_unlock"  # polls for the end of a chord, unless the backend can count


class Inheritance(NamedTuple):
    tags: list[str]
    origin: str  # the context entry "$origin"


class Chord(NamedTuple):
    id: str
    body: Any  # a signature


def find_chord(headers: Mapping[str, Any], args: Any, canvas: Mapping[str, Any]) -> Chord | None:
    """Returns the chord that waits for a task or for the end of its chain, or that it unlocks."""
    if headers["task"] == CHORD_UNLOCK and len(args) > 1:
        return Chord(f"{CHORD_PREFIX}{args[0]}", args[1])
    if canvas.get("chord") and headers.get("group"):
        return Chord(f"{CHORD_PREFIX}{headers['group']}", canvas["chord"])
    for signature in canvas.get("chain") or ():
        options = signature.get("options") or {}
        if options.get("chord") and options.get("group_id"):
            return Chord(f"{CHORD_PREFIX}{options['group_id']}", options["chord"])
    return None


def format_origin(app: Any, id: str, arguments: Mapping[str, Any], own_origin: str | None) -> str:
    """Only strings and integers are inherited, and JSON could not hold every float."""
    values = {name: None if isinstance(v, (float, list)) else v for name, v in arguments.items()}
    return str(app.queue._administer("format_origin", id, json.dumps(values), own_origin))


def forget_result(app: Any, id: str) -> None:
    with suppress(FileNotFoundError):  # the file system backend has no such result
        app.AsyncResult(id).forget()


@lru_cache(maxsize=256)
def _common_to_members(chord_id: str) -> dict[str, list[str]]:
    """Returns this process's copy of the record, which is empty before the first member."""
    return {}


def add_chord_member(app: Any, chord_id: str, member: Inheritance) -> None:
    """Call this before the member is published. It writes only if the record changes."""
    common = _common_to_members(chord_id)
    own = {"tags": member.tags, "hashes": member.origin.split()[1:]}
    record = {key: [x for x in common.get(key, own[key]) if x in own[key]] for key in own}
    if record != (common or {"tags": [], "hashes": []}):
        app.tasks[CHORD_UNLOCK].update_state(chord_id, states.PENDING, record)
    common.update(record)


def read_chord(app: Any, chord_id: str) -> Inheritance:
    """Returns what the chord's body inherits."""
    record = app.AsyncResult(chord_id).info or {}
    return Inheritance(record.get("tags", []), " ".join([chord_id, *record.get("hashes", [])]))


class Parent:
    """The task that this process is running, or whose failure it is reporting."""

    def __init__(self, request: Any, job: Job | JobInfo) -> None:
        self.app = request.app
        self.headers: Mapping[str, Any] = request.request_dict
        self._request, self._job = request, job
        self._own: Inheritance | None = None
        self._of_chord: Inheritance | None = None

    @property
    def chord(self) -> Chord | None:
        return find_chord(self.headers, self._request.args, self.headers)

    @contextmanager
    def as_current(self) -> Iterator[None]:
        """The tasks that are published in this block derive from this one."""
        token = current_parent.set(self)
        try:
            yield
        finally:
            current_parent.reset(token)
            if self._of_chord and (chord := self.chord):
                with suppress(Exception):  # the task must not fail now, and the record expires
                    forget_result(self.app, chord.id)

    def inheritance_of(self, task_id: str) -> Inheritance:
        if (chord := self.chord) and _contains_task(chord.body, task_id):
            self._of_chord = self._of_chord or read_chord(self.app, chord.id)
            return self._of_chord
        if not self._own:
            job = self._job
            arguments, own_origin = job.payload["$arguments"], job.context.get("$origin")
            origin = format_origin(self.app, job.id, arguments, own_origin)
            self._own = Inheritance(self.headers.get(TAGS) or [], origin)
        return self._own


current_parent: ContextVar[Parent | None] = ContextVar("current_parent", default=None)


def _contains_task(canvas: Any, task_id: str) -> bool:
    if isinstance(canvas, dict):
        return canvas.get("task_id") == task_id or _contains_task(list(canvas.values()), task_id)
    return isinstance(canvas, (list, tuple)) and any(_contains_task(c, task_id) for c in canvas)
