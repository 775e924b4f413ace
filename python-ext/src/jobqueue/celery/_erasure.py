# SPDX-License-Identifier: MIT
"""Extends an erasure to Celery's result backend and to the tasks inside messages (rule F10)."""
from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from ..records import JobInfo
from ._call import has_kind_of
from ._canvas import EmbeddedTask, embedded_tasks

FRAMEWORK = "celery"
_PAGE_JOBS = 200
_MAX_NAMED = 3  # for each problem, so that all of them fit into the error message
_NOTICE = (
    "Celery keeps results and errors in its result backend, which this program cannot reach; "
    'repeat this with "python -m jobqueue forget --app=MODULE:ATTR"'
)


def _has_backend(app: Any) -> bool:
    return (app.conf.result_backend or "disabled") != "disabled"


def note_result_backend(app: Any) -> None:
    """Tells the store if there is one, so that an erasure from outside the application fails."""
    if _has_backend(app):
        app.queue._administer("note_external_records", FRAMEWORK, _NOTICE)


def _forget_results(app: Any, job_ids: list[str]) -> None:
    if not _has_backend(app):
        return
    for task_id in {id.removesuffix(":retry") for id in job_ids}:
        with suppress(FileNotFoundError):  # the file system backend has no result of this task
            app.AsyncResult(task_id).forget()


@dataclass(frozen=True)
class _Filter:
    """The parts of an erasure's filter that identify a person."""

    tag: str | None
    arg: str | None
    group: str | None
    search: str | None

    def matches(self, task: EmbeddedTask) -> bool:
        name, _, value = (self.arg or "").partition("=")
        return (
            (not self.tag or self.tag in task.tags)
            and (not self.arg or value in _texts(task.arguments.get(name, [])))
            and (not self.group or self.group == task.group)
            and (not self.search or bool(self._searched_names(task.arguments)))
        )

    def covers(self, task: EmbeddedTask, job_arguments: dict[str, Any]) -> bool:
        """Whether a task inside an erased job matches, or derives from it and names nobody else."""
        if self.matches(task):
            return True
        if task.is_chord_body:
            return False
        if self.tag:
            return not has_kind_of(self.tag, task.tags)
        names = [self.arg.partition("=")[0]] if self.arg else self._searched_names(job_arguments)
        return bool(names) and not any(
            name in task.arguments or isinstance(job_arguments.get(name), list) for name in names
        )

    def _searched_names(self, arguments: dict[str, Any]) -> list[str]:
        """Compares whole values. The store's search has covered the text of the message."""
        return [name for name, value in arguments.items() if self.search in _texts(value)]


def _texts(argument: Any) -> list[str]:
    values = argument if isinstance(argument, list) else [argument]
    return [value if isinstance(value, str) else json.dumps(value) for value in values]


class Eraser:
    """The hooks that the application's Queue calls during an erasure."""

    def __init__(self, app: Any) -> None:
        self._app = app
        self._deleted: list[tuple[EmbeddedTask, dict[str, Any]]] = []  # with their job's arguments

    def job_deleted(self, job: JobInfo) -> None:
        """Called for each waiting job."""
        self._deleted += [(task, job.arguments) for task in embedded_tasks(self._app, job)]

    def erase(self, job_ids: list[str], *filter_values: str | None) -> str | None:
        """Called last. Returns what the user has to deal with, if anything."""
        _forget_results(self._app, job_ids)
        filter = _Filter(*filter_values)
        lost = [task for task, arguments in self._deleted if not filter.covers(task, arguments)]
        lost_ids = {task.id for task in lost if task.id}
        holding, polling = [], []
        for job in self._all_jobs():
            tasks = list(embedded_tasks(self._app, job))
            if any(map(filter.matches, tasks)):
                holding.append(job.id)
            elif job.name == "celery.chord_unlock" and any(task.id in lost_ids for task in tasks):
                polling.append(job.id)
        self._deleted.clear()
        problems = {
            "these tasks do not match, but will not run because they waited for an erased one": [
                f"{task.name}[{task.id}]" if task.id else task.name for task in lost
            ],
            "forget these jobs, which wait for a chord that cannot finish": polling,
            "forget these jobs or let them run, because their messages hold a match": holding,
        }
        return "; ".join(f"{text}: {_list(ids)}" for text, ids in problems.items() if ids) or None

    def _all_jobs(self) -> Iterator[JobInfo]:
        cursor = None
        while page := self._app.queue.jobs(state="any", limit=_PAGE_JOBS, after=cursor):
            yield from page
            cursor = page[-1].cursor


def _list(names: list[str]) -> str:
    names = list(dict.fromkeys(names))
    rest = len(names) - _MAX_NAMED
    return ", ".join(names[:_MAX_NAMED]) + (f" and {rest} more" if rest > 0 else "")
