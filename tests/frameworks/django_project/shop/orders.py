# SPDX-License-Identifier: MIT
"""Runs tests/saga/saga.py with Django's ORM."""
import sys
from pathlib import Path

from django.db import transaction

from .api import default_task_backend, task
from .models import Note

sys.path.append(str(Path(__file__).resolve().parents[3] / "saga"))
import saga  # noqa: E402


@transaction.atomic
def book(row, fault):
    Note.objects.create(text=row)
    fault()


@task(takes_context=True)
def place_order(context, order):
    saga.place_order(context.job, order, book)


def undo_cancelled():
    saga.undo_cancelled(default_task_backend.queue, place_order.module_path, book)
