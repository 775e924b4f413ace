# SPDX-License-Identifier: MIT
"""The tasks that several modules of programs use."""
import time

from celery import shared_task

from harness import note, wait_for_gate


class Declined(Exception):
    pass


@shared_task
def add(x, y):
    return x + y


@shared_task
def total(numbers):
    return sum(numbers)


@shared_task
def echo(value):
    return value


@shared_task
def describe(*args, **kwargs):
    return repr((args, kwargs))


@shared_task
def fail(*args):
    raise Declined("no funds", *args)


@shared_task
def now():
    return time.time()


@shared_task
def record(*values, key):
    note(key, *values)


@shared_task
def record_error(request, error, traceback, key):
    note(key, request.id, request.args, type(error))


@shared_task
def block(gate):
    wait_for_gate(gate)
    return "released"


@shared_task(bind=True)
def request_fields(self, *names):
    return {name: getattr(self.request, name) for name in names}


@shared_task(bind=True)
def route(self):
    return self.request.delivery_info


@shared_task(bind=True)
def retry_once(self, value):
    if not self.request.retries:
        raise self.retry(countdown=0)
    return value
