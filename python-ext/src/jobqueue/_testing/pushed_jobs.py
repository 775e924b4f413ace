# SPDX-License-Identifier: MIT
"""Selects jobs by their task and arguments, for JobTester.pushed() and its assertions."""
from __future__ import annotations

import sys
from typing import Any

from .. import _core
from ..queue import Queue
from ..records import JobInfo
from ..tasks import Task


def select_jobs(
    queue: Queue, jobs: list[JobInfo], task: object, arguments: dict[str, Any]
) -> list[JobInfo]:
    """Returns those `jobs` of `queue` that belong to `task` (None for any) and have `arguments`."""
    name = name_of(task)
    jobs = [job for job in jobs if name in (None, job.name)]
    if is_django_project():
        from ..django._discovery import declared
        from ..django.testing import _calls_with

        # A task whose backend pushes elsewhere would wrongly appear not to have been pushed.
        for django_task in declared.values():
            if name in (None, django_task.module_path):
                _require_own_queue(queue, django_task.get_backend())
        if name in declared:
            return _calls_with(declared[name], jobs, arguments)
    return _with_arguments(task, jobs, arguments)


def _require_own_queue(queue: Queue, backend: Any) -> None:
    if getattr(backend, "queue", None) is not queue:
        raise RuntimeError(
            f'this JobTester cannot see the tasks of the backend "{backend.alias}"; use '
            "jobqueue.django.testing.job_tester(), after any change to the TASKS setting"
        )


def is_django_project() -> bool:
    apps = getattr(sys.modules.get("django.apps"), "apps", None)
    has_task_api = "jobqueue.django.backend" in sys.modules
    return bool(has_task_api and apps and apps.ready and apps.is_installed("jobqueue.django"))


def name_of(task: object) -> str | None:
    name = task.name if isinstance(task, Task) else task
    if is_django_project():
        name = getattr(task, "module_path", name)
    if name is not None and not isinstance(name, str):
        raise TypeError(f"expected a @task or a job name, got {type(task).__name__}")
    return name


def _with_arguments(task: object, jobs: list[JobInfo], arguments: dict[str, Any]) -> list[JobInfo]:
    # For `def send(copies=1)`, the selection copies=1 also matches a call without `copies`.
    defaults = set()
    if isinstance(task, Task):
        task._signature.bind_partial(**arguments)  # raises TypeError for an unknown parameter
        parameters = task._signature.parameters.values()
        defaults = {p.name for p in parameters if (p.name, p.default) in arguments.items()}
        arguments = task._arguments.encode(arguments)
    expected = _core.decode(_core.encode(arguments))  # for example, a tuple becomes a list
    return [job for job in jobs if _contains(job.payload, expected, defaults)]


def _contains(payload: Any, expected: dict[str, Any], defaults: set[str]) -> bool:
    """Whether the payload has the expected values. The keys in `defaults` may also be absent."""
    values = payload if isinstance(payload, dict) else {}
    return all(values[k] == v if k in values else k in defaults for k, v in expected.items())
