# SPDX-License-Identifier: MIT
"""The Django application: a backend for django.tasks and the command `manage.py jobqueue`.

    INSTALLED_APPS += ["jobqueue.django"]
    TASKS = {"default": {"BACKEND": "jobqueue.django.Backend"}}

Requires Django 6.0 or later. See doc/frameworks/django.md.
"""
from ._context import TaskContext
from ._task_options import task
from .backend import Backend, message

__all__ = ["Backend", "TaskContext", "message", "task"]
