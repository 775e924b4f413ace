# SPDX-License-Identifier: MIT
"""Runs tests/support/saga/saga.py with Django's ORM."""
import sys
from pathlib import Path

from django.db import transaction
from django.dispatch import receiver
from jobqueue.django import task

from .api import TaskResultStatus, signals
from .models import Note

sys.path.append(str(Path(__file__).resolve().parents[4] / "support/saga"))
import saga  # noqa: E402


@transaction.atomic
def book(row, fault):
    Note.objects.create(text=row)
    fault()


@task(takes_context=True)
def place_order(context, order):
    saga.Saga(context.job, book).place_order(order, check_order=check_order)


@task(takes_context=True)
def check_order(context, order):
    saga.Saga(context.job, book).check_order(order)


@receiver(signals.task_finished)
def report_failure(task_result, **kwargs):
    if task_result.task.func is place_order.func and task_result.status == TaskResultStatus.FAILED:
        errors = task_result.errors
        saga.report_failure(task_result.args[0], errors[-1].traceback if errors else "")
