# SPDX-License-Identifier: MIT
"""The trial's tasks in django_project/."""
from datetime import timedelta

from django.db import close_old_connections, connection, transaction
from django.utils import timezone
from shop.api import task
from workload import DELAY_SECONDS, kind_of, note, pause, perform, produce


@task()
def work(name):
    perform(name)


@task()
def work_with_three_tries(name):
    perform(name)


@transaction.atomic
def place_order(name):
    connection.cursor().execute("INSERT INTO orders VALUES (%s)", [name])
    work.enqueue(name)
    pause()
    if kind_of(name) == "committed":
        note("committing", name)
    else:
        transaction.set_rollback(True)


def dispatch(name):
    close_old_connections()  # as a new request does
    match kind_of(name):
        case "doomed":
            work_with_three_tries.enqueue(name)
        case "delayed":
            work.using(run_after=timezone.now() + timedelta(seconds=DELAY_SECONDS)).enqueue(name)
        case "committed" | "rolledback":
            place_order(name)
        case _:
            work.enqueue(name)


def produce_tasks(names):
    produce(names, dispatch)
