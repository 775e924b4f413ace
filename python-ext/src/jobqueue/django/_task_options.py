# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Interprets the entries of TASK_OPTIONS that @django.tasks.task has no parameters for.

`group` names the parameter whose value selects the job's group, which limits apply to. `cron` and
`every` declare a schedule, which pushes the task periodically.
"""
from __future__ import annotations

import inspect
from datetime import UTC, datetime
from typing import Any

from django.core.exceptions import ImproperlyConfigured

from .. import _core
from .._task_options import SCHEDULE_OPTIONS


def split_options(task: Any, options: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
    """Returns a task's handler options and schedule options, or raises ImproperlyConfigured."""
    handler = dict(options)
    group = handler.pop("group", None)
    schedule = {key: handler.pop(key) for key in SCHEDULE_OPTIONS if key in handler}
    subject = f'TASK_OPTIONS["{task.module_path}"]'
    if group is not None and group not in inspect.signature(task.func).parameters:
        raise ImproperlyConfigured(f'{subject}: group: the task has no parameter "{group}"')
    if schedule:
        try:
            _core.preview_schedule(schedule, datetime.now(UTC), 1)  # validates the options
            _bind(task, (), {})
        except (TypeError, ValueError) as error:
            raise ImproperlyConfigured(f"{subject}: cannot schedule the task: {error}") from None
    return handler, schedule


def group_of(result: Any, parameter: str) -> str:
    """Returns PARAMETER:VALUE for a TaskResult. Raises TypeError for unsuitable arguments."""
    value = _bind(result.task, result.args, result.kwargs).get(parameter)
    if isinstance(value, bool) or not isinstance(value, str | int):
        raise TypeError(
            f'group: the argument "{parameter}" of "{result.task.module_path}" must be a string '
            f"or an integer, got {value!r}"
        )
    return f"{parameter}:{value}"


def _bind(task: Any, args: Any, kwargs: Any) -> dict[str, Any]:
    context = [None] if task.takes_context else []
    bound = inspect.signature(task.func).bind(*context, *args, **kwargs)
    bound.apply_defaults()
    return bound.arguments
