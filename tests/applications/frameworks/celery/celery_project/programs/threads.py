# SPDX-License-Identifier: MIT
"""The threads pool, in a Django project."""
import asyncio
import contextlib
import os
import threading
import time

from celery import chord, current_task, shared_task, signals, uuid
from django.core.cache import caches
from django.db import connection

from common_tasks import add, block, fail, retry_once, total
from harness import failure, note, notes, open_gate, program, wait_until, worker
from harness import wait_for_gate, wait_for_tasks_at_gate
from shop.celery import app

THREADS = 40  # more than a heartbeat lists
WORKER = {"processes": THREADS, "celery_options": ["--pool=threads"]}


@contextlib.contextmanager
def blocked(count, task=block, **options):
    gate = uuid()
    results = [task.apply_async([gate], **options) for _ in range(count)]
    wait_for_tasks_at_gate(gate, count)
    yield results
    open_gate(gate)
    for result in results:
        wait_until(result.ready)


@shared_task(acks_late=False)
def describe_thread(gate):
    was_connected = connection.connection is not None
    connection.ensure_connection()
    wait_for_gate(gate)
    connection.cursor().execute("SELECT 1")
    cache = vars(caches["default"]).setdefault("label", uuid())
    return current_task.request.id, os.getpid(), threading.get_ident(), was_connected, cache


@program
def each_thread_has_its_own_request_connection_and_cache():
    rows = []
    for _ in range(2):
        with blocked(THREADS, describe_thread) as results:
            pass
        rows += [result.get() for result in results]
    return [len(set(column)) for column in zip(*rows)]


@program
def task_types_share_the_threads():
    with blocked(THREADS // 2), blocked(THREADS // 2, describe_thread):
        extra = add.delay(1, 2)
        wait_until(lambda: sum(map(len, app.control.inspect().active().values())) == THREADS)
        state = extra.state
    return state, extra.get()


@program
def retries_and_chords():
    return chord([retry_once.s(n) for n in range(10)], total.s()).delay().get()


@shared_task
def run_coroutine():
    return asyncio.run(asyncio.sleep(0, "slept"))


@shared_task
def join():
    add.delay(1, 2).get()


@program
def task_may_run_an_event_loop_but_not_wait_for_a_result():
    return run_coroutine.delay().get(), failure(join.delay())[:2]


@signals.task_revoked.connect
def on_revoked(request, **_):
    note(f"revoked {request.id}", request.task)


@program
def failures_are_reported_beside_a_long_task():
    with blocked(1):
        revoked = add.apply_async((1, 2), countdown=3)
        revoked.revoke()
        reports = failure(fail.delay()), notes(f"revoked {revoked.id}", 1)
    return reports


@program
def time_limits_and_terminate_have_no_effect():
    with blocked(2, time_limit=0.1, soft_time_limit=0.1) as results:
        results[0].revoke(terminate=True)
        time.sleep(3)
    return [wait_until(lambda: app.AsyncResult(each.id).successful()) for each in results]


@program
def warm_shutdown_waits_for_the_threads():
    with blocked(3) as results:
        worker.process.terminate()
        process, worker.process = worker.process, None
        time.sleep(1)
    return process.wait(), [result.get() for result in results]
