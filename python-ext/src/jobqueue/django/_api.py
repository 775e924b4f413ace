# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""The task API: django.tasks or, before Django 6.0, its backport, the package django-tasks.

Importing this module raises ImproperlyConfigured if there is no supported one.
"""
from importlib import import_module
from importlib.util import find_spec
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.utils.version import get_version_tuple

# The installed implementations. If a project has both, `tasks` is django.tasks. The @task of either
# package then creates tasks of django.tasks, because it takes their class from the backend.
packages: list[Any] = [import_module(n) for n in ("django.tasks", "django_tasks") if find_spec(n)]
if not packages:
    raise ImproperlyConfigured(
        "jobqueue's task backend requires Django 6.0 or django-tasks; run: pip install django-tasks"
    )
tasks = packages[0]
_is_backport = tasks.__name__ == "django_tasks"
# Check the version of django-tasks. Next to django.tasks it must be 0.10, because 0.9 cannot create
# tasks of that package. django.tasks alone has no __version__, and passes.
_minimum = "0.9" if _is_backport else "0.10"
_version = getattr(packages[-1], "__version__", _minimum)
if get_version_tuple(_version) < get_version_tuple(_minimum):
    raise ImproperlyConfigured(
        f"jobqueue's task backend requires django-tasks {_minimum} or later with this version of "
        f"Django, but {_version} is installed; upgrade it"
    )

# Other modules use these submodules as attributes of the package. Importing `checks` also registers
# the system checks, so django_tasks need not be in INSTALLED_APPS.
for _package in packages:
    for _module in "backends.dummy", "backends.immediate", "checks", "exceptions", "signals":
        import_module(f"{_package.__name__}.{_module}")
BaseTaskBackend: Any = tasks.backends.base.BaseTaskBackend
normalize_json = (
    tasks.utils if _is_backport else import_module("django.utils.json")
).normalize_json
# Before 0.12, django-tasks called this status SUCCEEDED.
SUCCESSFUL = getattr(tasks.TaskResultStatus, "SUCCEEDED", None) or tasks.TaskResultStatus.SUCCESSFUL


def send_robust(signal: str, sender: type, task_result: Any) -> None:
    """Sends a task signal to the receivers of each package."""
    for package in packages:
        getattr(package.signals, signal).send_robust(sender, task_result=task_result)
