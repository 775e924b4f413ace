# SPDX-License-Identifier: MIT
# mypy: disable-error-code="import"
"""Finds the project's task backends and Celery application.

Imports that need django.tasks or its backport are inside the functions, because a project that uses
only Celery may have neither.
"""
from __future__ import annotations

import sys
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

from ..queue import Queue


def default_queue() -> Queue:
    """Returns the Queue of the default task backend, which the delay() of a @jobqueue.task uses.

    It is in memory under Django's immediate and dummy backends. Another library's backend raises
    RuntimeError. Do not keep the result, because tests switch databases and backends.
    """
    from ._api import tasks
    from ._immediate_queue import queue_of

    backend = tasks.task_backends["default"]
    queue = getattr(backend, "queue", None) or queue_of(backend)
    if not isinstance(queue, Queue):
        raise RuntimeError(
            "delay() has no queue, because the default task backend is not jobqueue's; in a test, "
            "use jobqueue.django.testing.job_tester() and its run_immediately()"
        )
    return queue


def own_backends() -> dict[str, Any]:
    """Returns jobqueue's backends by their alias in the TASKS setting."""
    try:
        from ._api import tasks
        from .backend import Backend
    except ImproperlyConfigured:
        # The missing package is an error only if the project has configured jobqueue's backend.
        if "jobqueue.django" in str(getattr(settings, "TASKS", "")):
            raise
        return {}
    return {each.alias: each for each in tasks.task_backends.all() if isinstance(each, Backend)}


def find_backend(alias: str | None = None) -> Any:
    """Returns a task backend or the Celery application, which have `queue` and create_worker().

    Without an alias, it tries "default" and then "celery". Raises ImproperlyConfigured.
    """
    found = own_backends()
    if adapter := sys.modules.get("jobqueue.celery"):
        if isinstance(app := sys.modules["celery"].current_app, adapter.CeleryMixin):
            found.setdefault("celery", app)
    for name in [alias] if alias else ["default", "celery"]:
        if name in found:
            return found[name]
    available = ", ".join(found) or "none"
    raise ImproperlyConfigured(
        f'jobqueue has no backend "{alias or "default"}" (available: {available}); '
        'use "jobqueue.django.Backend" in the TASKS setting, or import a jobqueue.celery.Celery '
        "application in the project's __init__.py"
    )
