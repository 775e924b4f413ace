# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""The options of a Django task that @django.tasks.task has no parameters for."""
from __future__ import annotations

import inspect
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Any, Unpack

from .. import _core
from .._arguments.converters.base import Mismatch
from .._arguments.converters.untyped import ANY
from .._arguments.push_options import DeclaredPush
from ..options import SCHEDULE_OPTIONS, CommonTaskOptions
from ._api import tasks

# Options of native tasks for which Django has its own way.
_DJANGO_WAY = {
    "queue": "use Django's queue_name",
    "priority": "pass it to the decorator or to using()",
    "track": "the results of Django tasks are always kept",
    "failed": "use the signal task_finished",
}


def task(
    function: Callable[..., Any] | None = None,
    *,
    priority: int = 0,
    queue_name: str = tasks.DEFAULT_TASK_QUEUE_NAME,
    backend: str = tasks.DEFAULT_TASK_BACKEND_ALIAS,
    takes_context: bool = False,
    **options: Unpack[CommonTaskOptions],
) -> Any:
    """Django's @task with the options of @jobqueue.task: @task(priority=5, tries=5, group="shop").

    The result is an ordinary Django task, and other backends ignore the additional options. An
    invalid one raises ValueError or TypeError.

    By default the task has no timeout and one try, or three with takes_context or retry_on. Its
    `cron` is in TIME_ZONE.
    """

    def decorate(function: Any) -> Any:
        function._jobqueue_options = options
        declared = tasks.task(
            function,
            priority=priority,
            queue_name=queue_name,
            backend=backend,
            takes_context=takes_context,
        )
        TaskOptions(declared, {})  # validates them
        return declared

    return decorate if function is None else decorate(function)


def has_options(task: Any) -> bool:
    return bool(getattr(task.func, "_jobqueue_options", None))


def _encode_default(name: str, default: Any) -> Any:
    """Unlike an argument, a default need not be JSON."""
    try:
        return ANY.encode(default)
    except Mismatch as error:
        raise TypeError(f'the default of "{name}" cannot be stored') from error


def may_have_steps(task: Any) -> bool:
    """Whether the task was declared with jobqueue's decorator, and can use context.job."""
    return bool(task.takes_context) and hasattr(task.func, "_jobqueue_options")


class TaskOptions:
    """The decorator's options, overridden by the task's entry in TASK_OPTIONS.

    They are split into those for the task's schedule (such as `cron`), for each push (such as
    `unique`) and for the worker's handler. Raises ValueError or TypeError if one is invalid.
    """

    def __init__(self, task: Any, overrides: dict[str, Any]) -> None:
        given = {**getattr(task.func, "_jobqueue_options", {}), **overrides}
        for key in given.keys() & _DJANGO_WAY:
            raise ValueError(f'unknown option "{key}"; {_DJANGO_WAY[key]}')
        parameters = list(inspect.signature(task.func).parameters.values())
        self._signature = inspect.Signature(parameters[1:] if task.takes_context else parameters)
        self.schedule = {key: given.pop(key) for key in SCHEDULE_OPTIONS if key in given}
        self._push = DeclaredPush(task.module_path, self._signature, given, _encode_default)
        self.handler = given  # DeclaredPush has removed its options
        _core.validate_task(task.module_path, {}, self.handler)
        if self.schedule:
            _core.preview_schedule(self.schedule, datetime.now(UTC), 1)  # validates the options
            try:
                self._signature.bind()
            except TypeError as error:
                raise TypeError(f"cannot schedule the task: {error}") from None

    def for_call(self, args: Any, kwargs: Any, own: dict[str, Any]) -> dict[str, Any]:
        """Returns the push options for a call, including `own`, which Django has determined."""
        arguments = dict(self._signature.bind(*args, **kwargs).arguments)
        for name, parameter in self._signature.parameters.items():
            if parameter.kind is parameter.VAR_KEYWORD:
                # A keyword may have the name of *args or of a positional-only parameter.
                extra = arguments.pop(name, {})
                arguments |= {f"**{k}" if k in arguments else k: v for k, v in extra.items()}
        return self._push.for_call(arguments, own)
