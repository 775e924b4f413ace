# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Passes tags and an origin from a running task to the tasks that it publishes.

An operator erases a person's jobs by tag or by argument, such as user=7. If export(user=7)
publishes upload(file), that must also find `upload`, even when `export` is long gone. `upload`
therefore inherits its parent's tags, and gets the origin "EXPORT_ID HASH(user=7)". The arguments
are hashed so that they can be matched without copying personal data.

A chord's body is published by whichever member (task of its header) ends last, but belongs to all
of them. It inherits only what they have in common, which is kept in a record in the result backend.
For chord([export.s(user=7, part=1), export.s(user=7, part=2)], merge.s()):

    published   by                the record "chord:GROUP_ID"
    part 1      the application   is written with HASH(user=7) and HASH(part=1)
    part 2      the application   is reduced to HASH(user=7)
    merge       the last member   is read to make the origin of `merge`, and then deleted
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

TAGS = "jobqueue_tags"  # the name of a message header, and of an option of @app.task
CHORD_PREFIX = "chord:"
# Celery's task that polls for the end of a chord, if the result backend cannot count the members.
CHORD_UNLOCK = "celery.chord_unlock"


class Inheritance(NamedTuple):
    tags: list[str]
    origin: str  # stored in the job's context (its metadata) as "$origin"


class Chord(NamedTuple):
    id: str
    body: Any  # a signature


def find_chord(headers: Mapping[str, Any], args: Any, canvas: Mapping[str, Any]) -> Chord | None:
    """Returns the chord that a task belongs to, or None.

    The task may be the chord's polling task, a member, or part of a chain that is a member.
    `canvas` has the "chord" and "chain" entries of its message.
    """
    if headers["task"] == CHORD_UNLOCK and len(args) > 1:
        group_id, body = args[:2]
        return Chord(f"{CHORD_PREFIX}{group_id}", body)
    if canvas.get("chord") and headers.get("group"):
        return Chord(f"{CHORD_PREFIX}{headers['group']}", canvas["chord"])
    for signature in canvas.get("chain") or ():
        options = signature.get("options") or {}
        if options.get("chord") and options.get("group_id"):
            return Chord(f"{CHORD_PREFIX}{options['group_id']}", options["chord"])
    return None


def format_origin(app: Any, id: str, arguments: Mapping[str, Any], own_origin: str | None) -> str:
    """Returns the origin for the tasks that the job `id` publishes.

    `own_origin` is what that job has itself inherited, if anything.
    """
    # Only strings and integers are hashed. Floats and lists are blanked out beforehand, because
    # they may contain NaN or infinity, which are not valid JSON.
    values = {name: None if isinstance(v, (float, list)) else v for name, v in arguments.items()}
    return str(app.queue._administer("format_origin", id, json.dumps(values), own_origin))


def forget_result(app: Any, id: str) -> None:
    with suppress(FileNotFoundError):  # the file system backend has no such result
        app.AsyncResult(id).forget()


@lru_cache(maxsize=256)
def _cached_record(chord_id: str) -> dict[str, list[str]]:
    """Returns this process's copy of a chord's record, which is empty before the first member.

    lru_cache serves as a map of bounded size: each call with an id returns the same dict, which the
    caller updates in place.
    """
    return {}


def add_chord_member(app: Any, chord_id: str, member: Inheritance) -> None:
    """Reduces the chord's record to what `member` has too. Call it before publishing the member."""
    _job_id, *hashes = member.origin.split()
    previous = _cached_record(chord_id)
    if previous:
        record = {
            "tags": [tag for tag in previous["tags"] if tag in member.tags],
            "hashes": [each for each in previous["hashes"] if each in hashes],
        }
        must_write = record != previous
    else:  # the first member
        record = {"tags": list(member.tags), "hashes": hashes}
        must_write = bool(member.tags or hashes)  # a missing record is read as an empty one

    if must_write:
        # Any task would do here, because update_state() writes to the backend under the given id.
        app.tasks[CHORD_UNLOCK].update_state(chord_id, states.PENDING, record)
    previous.update(record)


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
        # inheritance_of() sets each of these when it first needs it.
        self._for_children: Inheritance | None = None
        self._for_chord_body: Inheritance | None = None

    @property
    def chord(self) -> Chord | None:
        # A Request keeps the message's headers and its canvas in the same dict.
        return find_chord(self.headers, self._request.args, canvas=self.headers)

    @contextmanager
    def as_current(self) -> Iterator[None]:
        """Makes this task the parent of those that are published in the block.

        If one of them was the body of a chord, the chord's record is deleted afterwards.
        """
        token = current_parent.set(self)
        try:
            yield
        finally:
            current_parent.reset(token)
            has_published_body = self._for_chord_body is not None
            if has_published_body and (chord := self.chord):
                with suppress(Exception):  # the task must not fail now, and the record expires
                    forget_result(self.app, chord.id)

    def inheritance_of(self, task_id: str) -> Inheritance:
        """Returns what the task `task_id`, which this one is publishing, inherits."""
        chord = self.chord
        if chord and _contains_task(chord.body, task_id):
            self._for_chord_body = self._for_chord_body or read_chord(self.app, chord.id)
            return self._for_chord_body
        if not self._for_children:
            job = self._job
            arguments, own_origin = job.payload["$arguments"], job.context.get("$origin")
            origin = format_origin(self.app, job.id, arguments, own_origin)
            self._for_children = Inheritance(self.headers.get(TAGS) or [], origin)
        return self._for_children


current_parent: ContextVar[Parent | None] = ContextVar("current_parent", default=None)


def _contains_task(canvas: Any, task_id: str) -> bool:
    """Searches a signature, and the chains and groups nested in it, for the task's id."""
    if isinstance(canvas, dict):
        return canvas.get("task_id") == task_id or _contains_task(list(canvas.values()), task_id)
    return isinstance(canvas, (list, tuple)) and any(_contains_task(c, task_id) for c in canvas)
