# SPDX-License-Identifier: MIT
"""The tasks of test_django_defaults.py."""
import logging
import os
import signal
import time
from pathlib import Path
from typing import Any

import jobqueue.django

from .api import default_task_backend, task
from .models import Note


def note_and_raise():
    Note.objects.create(text="tried")
    raise OSError("the next address is invalid")


def record_errors():
    """Returns a list that gets the errors of Django's loggers, which would be mailed to ADMINS."""
    messages = []
    handler = logging.Handler(logging.ERROR)
    handler.emit = lambda record: messages.append(record.getMessage())
    for name in "django", "django_tasks":
        logging.getLogger(name).addHandler(handler)
    return messages


@task
def plain():
    note_and_raise()


@task(takes_context=True)
def plain_with_context(context):
    note_and_raise()


@jobqueue.django.task(tags=["mail"])
def with_options():
    note_and_raise()


@jobqueue.django.task(takes_context=True)
def with_steps(context):
    context.job.step("send", note_and_raise)


@jobqueue.django.task(retry_on=[OSError])
def with_retry_on():
    note_and_raise()


@jobqueue.django.task(tries=2)
def with_tries():
    note_and_raise()


@jobqueue.task("native")
def native():
    note_and_raise()


@task(takes_context=True)
def has_timeout(context):
    return context.job.remaining() is not None


@jobqueue.django.task(takes_context=True)
def has_timeout_with_steps(context):
    return has_timeout.func(context)


@jobqueue.django.task(takes_context=True, timeout=None)
def has_timeout_despite_none(context):
    return has_timeout.func(context)


@jobqueue.task(queue="unlisted")
def native_unlisted() -> None:
    pass


@task(takes_context=True)
def run_forever(context):
    Path("starting").write_text(context.job.id)
    Path("starting").rename("started")
    time.sleep(600)


@task(takes_context=True)
def cancel_itself(context):
    default_task_backend.queue.cancel(context.job.id)
    raise OSError("interrupted")


@jobqueue.django.task(cron="@yearly")
def yearly():
    pass


@jobqueue.django.task(cron="@yearly", timezone="UTC")
def yearly_in_utc():
    pass


@jobqueue.django.task(every=86400)
def daily():
    pass


@jobqueue.task("native_yearly", cron="@yearly")
def native_yearly():
    pass


@jobqueue.django.task(unique="text")
def once(text):
    return Note.objects.create(text=text).text


@jobqueue.django.task(sensitive=["Payees", "order.payment.iban"])
def pay(payees, order):
    raise ValueError(f"{payees} {order}")


@task
def repeat(text: str, times: int) -> str:
    return text * times


@task(takes_context=True)
def kill_worker(context: Any, fails_first: bool) -> None:
    """Needs a worker without children."""
    if fails_first and context.attempt == 1:
        note_and_raise()
    Note.objects.create(text="killed")
    os.kill(os.getpid(), signal.SIGKILL)
