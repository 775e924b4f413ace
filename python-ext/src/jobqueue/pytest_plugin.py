# SPDX-License-Identifier: MIT
"""The pytest fixtures of jobqueue.testing. pytest loads them when the package is installed."""
from __future__ import annotations

import sys
from collections.abc import Iterator
from typing import Any

import pytest

from ._testing.pushed_jobs import is_django_project
from .queue import Queue
from .testing import JobTester
from .worker import Worker

__all__ = ["empty_job_stores", "job_tester", "job_worker"]

# Celery's fixtures that start a worker, and those that provide its application.
_CELERY_WORKERS = {"celery_worker": "celery_app", "celery_session_worker": "celery_session_app"}


def pytest_fixture_setup(fixturedef: Any, request: Any) -> None:
    """Sends the tasks of switched applications to the worker of Celery's fixture while it runs."""
    app_fixture = _CELERY_WORKERS.get(request.fixturename)
    if app_fixture not in fixturedef.argnames:
        return
    from .celery import CeleryMixin

    app = request.getfixturevalue(app_fixture)
    patch = pytest.MonkeyPatch()
    patch.setattr(CeleryMixin, "_fixture_app", None if isinstance(app, CeleryMixin) else app)
    request.addfinalizer(patch.undo)


def _celery_application() -> Any:
    """Returns the current Celery application if it uses jobqueue, or else None.

    It also returns None if Django has a jobqueue task backend, which takes precedence.
    """
    adapter = sys.modules.get("jobqueue.celery")
    if not adapter or not isinstance(app := sys.modules["celery"].current_app, adapter.CeleryMixin):
        return None
    if is_django_project():
        from .django._lookup import own_backends

        return None if own_backends() else app
    return app


@pytest.fixture
def job_worker() -> Iterator[Worker]:
    """The Worker that job_tester uses. Override this fixture to return the application's.

    In a Django project, it has the project's tasks, and all backends enqueue to its store. With a
    Celery application and no such backend, it has that application's tasks.
    """
    if (app := _celery_application()) is not None:
        yield app.create_worker()
    elif is_django_project():
        from .django.testing import _memory_worker

        with _memory_worker() as worker:
            yield worker
    else:
        yield Worker(Queue("memory:"))


@pytest.fixture
def job_tester(job_worker: Worker) -> Iterator[JobTester]:
    """A jobqueue.testing.JobTester. Task.delay() pushes to its in-memory queue."""
    tester_class = JobTester
    if type(job_worker).__module__.startswith("jobqueue.celery"):
        from .celery.testing import JobTester as tester_class
    elif is_django_project():
        from .django.testing import _DjangoJobTester as tester_class
    with tester_class(job_worker) as tester:
        yield tester


@pytest.fixture
def empty_job_stores(db: None) -> Iterator[None]:
    """With pytest-django: calls jobqueue.django.testing.empty_stores() after the test."""
    from .django.testing import empty_stores

    yield
    empty_stores()
