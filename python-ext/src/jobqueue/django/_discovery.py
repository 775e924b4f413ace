# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import", allow-subclassing-any
"""Finds the project's tasks.

A job's name is only ever a key of `declared`. It is never imported, so a message can run nothing
but a declared task.
"""
from __future__ import annotations

import sys
from collections.abc import Iterable
from importlib import import_module
from types import ModuleType
from typing import Any

from django.apps import apps
from django.core.exceptions import ImproperlyConfigured
from django.utils.module_loading import autodiscover_modules

from ..tasks import Task, find_tasks
from ._api import packages

declared: dict[str, Any] = {}  # Django tasks by their module_path, which is the job's name


def declare(task: Any) -> None:
    """Records a Django task. Copies made by using() do not replace the original."""
    known = declared.get(task.module_path)
    if known is None or known.func is not task.func:
        declared[task.module_path] = task


def discover(imports: Iterable[str]) -> list[Task[..., Any]]:
    """Imports each application's `tasks` module and the modules named in `imports`.

    Adds the Django tasks in them and in their loaded submodules to `declared`. Returns the other
    kind of tasks found there, those of @jobqueue.task.
    """
    autodiscover_modules("tasks")
    roots = [f"{app.name}.tasks." for app in apps.get_app_configs()]
    for name in imports:
        try:
            roots.append(import_module(name).__name__ + ".")
        except ModuleNotFoundError as error:
            raise ImproperlyConfigured(f'IMPORTS: cannot import "{name}": {error}') from error
    modules = [
        module
        for name, module in list(sys.modules.items())
        if f"{name}.".startswith(tuple(roots)) and isinstance(module, ModuleType)
    ]
    classes = tuple(package.base.Task for package in packages)
    for module in modules:
        for value in list(vars(module).values()):
            if issubclass(type(value), classes):  # isinstance() would evaluate lazy objects
                declare(value)
    return find_tasks(modules)
