# SPDX-License-Identifier: MIT
# ruff: noqa: F401
"""The task API of the installed Django version."""
import django

if django.VERSION >= (6, 0):
    from django.tasks import TaskResultStatus, default_task_backend, exceptions, signals, task
else:
    from django_tasks import TaskResultStatus, default_task_backend, exceptions, signals, task

InvalidTask = getattr(exceptions, "InvalidTask", None) or exceptions.InvalidTaskError
SUCCESSFUL = getattr(TaskResultStatus, "SUCCESSFUL", None) or TaskResultStatus.SUCCEEDED
