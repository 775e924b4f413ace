# SPDX-License-Identifier: MIT
"""Tasks that know nothing of jobqueue."""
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
