# SPDX-License-Identifier: MIT
"""Tasks that know nothing of jobqueue."""
import time
from typing import Any

from django_tasks import task, task_backends  # noqa: F401 (for the tests' expressions)


@task
def note(text, then=None):
    with open("notes", "a") as file:
        print(text, file=file)
    if then:
        note.enqueue(then)
    return text


@task
def note_and_raise():
    note.call("tried")
    raise ValueError("the next address is invalid")


def describe(result):
    return result.status, result.attempts, [error.exception_class for error in result.errors]


@task
def report(size: int) -> str:
    return "x" * size


@task(takes_context=True)
def look_at_itself(context: Any, after_seconds: float) -> list[float]:
    time.sleep(after_seconds)
    result = look_at_itself.get_result(context.task_result.id)
    return [result.started_at.timestamp(), result.last_attempted_at.timestamp()]
