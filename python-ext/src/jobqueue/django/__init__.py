# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""The Django application: a backend for django.tasks and the command `manage.py jobqueue`.

    INSTALLED_APPS += ["jobqueue.django"]
    TASKS = {"default": {"BACKEND": "jobqueue.django.Backend"}}

On Django 5.2, the backend requires the package django-tasks. See doc/frameworks/django.md.
"""
from django.core.exceptions import ImproperlyConfigured

__all__ = ["Backend", "TaskContext", "default_queue", "message", "task"]

try:
    from ._context import TaskContext
    from ._lookup import default_queue
    from ._task_options import task
    from .backend import Backend, message
except ImproperlyConfigured as error:
    # There is no usable task API. A Celery project needs only the command and the dashboard, so the
    # error is put off until one of these names is used.
    _reason = str(error)

    def __getattr__(name: str) -> object:
        raise ImproperlyConfigured(_reason) if name in __all__ else AttributeError(name)
