# SPDX-License-Identifier: MIT
"""Repeats the tests of Django on 5.2 with django-tasks, and tests projects without that package.

It runs in the environment of environment-django52.yml.
"""
import pytest
from test_django import *  # noqa: F403
from test_django import on_sqlite
from test_django_control import *  # noqa: F403
from test_django_defaults import *  # noqa: F403
from test_django_on_commit import *  # noqa: F403
from test_django_renamed import *  # noqa: F403

WITHOUT_TASKS = "--settings=settings_without_tasks"


@pytest.fixture(params=["missing", "old"])
def remedy(request, monkeypatch):
    if request.param == "missing":
        return "pip install django-tasks"
    monkeypatch.setenv("BACKPORT", "0.8.1")
    return "requires django-tasks 0.9 or later"


@on_sqlite
def test_without_a_task_api_the_project_starts(project, remedy):
    project.manage("migrate", WITHOUT_TASKS)


@on_sqlite
def test_without_a_task_api_the_command_asks_for_a_backend(project):
    assert "jobqueue.celery.Celery" in project.manage("jobqueue", "stats", WITHOUT_TASKS, code=2)


@on_sqlite
def test_without_a_task_api_the_backend_is_refused(project, remedy, monkeypatch):
    monkeypatch.setenv("TASK_BACKEND", "jobqueue.django.Backend")
    assert remedy in project.manage("check", WITHOUT_TASKS, code=1)
