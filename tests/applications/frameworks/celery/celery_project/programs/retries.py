# SPDX-License-Identifier: MIT
"""Explicit and automatic retries."""
import time

from celery import shared_task, uuid

from application import history, note_event
from common_tasks import Declined, record, record_error, retry_once
from harness import failure, notes, program


@shared_task(bind=True, max_retries=2, default_retry_delay=0)
def retry_always(self, cause=None, **options):
    raise self.retry(exc=Declined(cause) if cause else None, **options)


@shared_task(bind=True)
def retry_with(self, value, **options):
    request = self.request
    if not request.retries:
        self.retry(countdown=0, **options)
        note_event("continued")
    return value, request.delivery_info, request.get("tenant"), request.timelimit


@program
def retry_succeeds():
    return history(retry_once.delay("value"), runs=2)


@program
def new_arguments():
    return history(retry_with.delay("old", args=["new"], kwargs={}), runs=2)


@program
def another_queue():
    return retry_with.delay(1, queue="other").get()


@program
def options_are_kept():
    options = {"queue": "other", "priority": 3, "headers": {"tenant": 7}, "time_limit": 900}
    return retry_with.apply_async([1], **options).get()


@program
def without_throwing():
    return history(retry_with.delay(1, throw=False), runs=2)


@program
def exhausted():
    return history(retry_always.delay(), runs=3)


@program
def exhausted_with_a_cause():
    return history(retry_always.delay("cause", max_retries=5), runs=6)


@program
def state_while_waiting():
    result = retry_always.delay("cause", countdown=3600)
    return history(result), result.state, result.info


@shared_task(bind=True)
def measure_countdown(self, start=None):
    if start is None:
        raise self.retry(args=[time.time()], countdown=0.3)
    return {"waited": time.time() >= start + 0.29}


@program
def countdown():
    return measure_countdown.delay().get()


@program
def link_runs_after_the_last_retry():
    key = uuid()
    history(retry_once.apply_async([1], link=record.s(key=key)), runs=2)
    return notes(key, 1)


@program
def link_error_runs_after_the_last_retry():
    key = uuid()
    history(retry_always.apply_async(["cause"], link_error=record_error.s(key=key)), runs=3)
    return notes(key, 1)


@shared_task(autoretry_for=(KeyError,), retry_backoff=True, retry_jitter=False, max_retries=2)
def look_up(container):
    return container[0]


@program
def autoretry_with_backoff():
    result = look_up.delay({})
    history(result, runs=2)
    return [entry for entry in history(result) if entry[0] < 2]


@program
def autoretry_omits_other_exceptions():
    result = look_up.delay([])
    return failure(result), history(result)


@shared_task(autoretry_for=(Exception,), retry_kwargs={"max_retries": 2, "countdown": 0})
def always_declined():
    raise Declined("again")


@program
def autoretry_exhausted():
    return history(always_declined.delay(), runs=3)
