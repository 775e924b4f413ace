# SPDX-License-Identifier: MIT
"""Revocations, time limits and crashes."""
import contextlib
import os
import signal
import sys
import time

from celery import chord, group, shared_task, uuid
from celery.exceptions import SoftTimeLimitExceeded

from application import app, history
from common_tasks import add, block, record_error, total
from harness import failure, note, notes, open_gate, program, require_celery, worker
from harness import wait_for_gate, wait_for_tasks_at_gate
from programs.definitions import RecordingRequest


@contextlib.contextmanager
def busy_worker():
    """Occupies both children, so that other tasks wait."""
    gate = uuid()
    for count in 1, 2:
        block.delay(gate)
        wait_for_tasks_at_gate(gate, count)
    yield
    worker.wait_for_commands()
    open_gate(gate)


def revocation(result):
    return notes(f"revoked {result.id}", 1)[0], failure(result)


@program
def revoke_a_waiting_task():
    with busy_worker():
        result = add.delay(1, 2)
        result.revoke()
    return revocation(result), notes(result.id)


@program
def revoke_several_ids():
    with busy_worker():
        first, kept, last = (add.apply_async((1, i), countdown=0.1) for i in range(3))
        app.control.revoke([first.id, last.id])
    return revocation(first), kept.get(), revocation(last)


@program
def revoke_a_group():
    with busy_worker():
        result = group(add.s(1, 2), add.s(3, 4)).delay()
        result.revoke()
    return [(revocation(member), notes(member.id)) for member in result.results]


@program
def revoke_a_large_group_in_a_chord():
    with busy_worker():
        result = chord([add.s(1, number) for number in range(30)], total.s()).delay()
        result.parent.revoke()
    members = [(revocation(member), notes(member.id)) for member in result.parent.results]
    return members, failure(result)[:2], notes(result.id)


@program
def terminate_a_long_list_of_all_kinds():
    require_celery(5, 6)  # which stores the state REVOKED at once
    finished, gate = add.delay(1, 2), uuid()
    history(finished)
    running = block.delay(gate)
    wait_for_tasks_at_gate(gate)
    delayed = [add.apply_async((1, 2), countdown=3600) for _ in range(10)]
    unknown = [app.AsyncResult(uuid()) for _ in range(20)]
    results = finished, running, *delayed, *unknown
    app.control.revoke([result.id for result in results], terminate=True)
    states = [failure(result)[:2] for result in results[1:]]
    return finished.state, states, notes(f"revoked {running.id}", 1)[0]


@program
def revoke_a_later_member_of_a_chain():
    with busy_worker():
        result = (add.s(1, 2) | add.s(3)).delay()
        app.control.revoke(result.id)
    return result.parent.get(), revocation(result), notes(result.id)


@program
def revoke_a_member_of_a_chord():
    with busy_worker():
        result = chord([add.s(1, 2), add.s(3, 4)], total.s()).delay()
        result.parent.results[1].revoke()
    return failure(result), notes(result.id)


@shared_task(bind=True, max_retries=None)
def retry_forever(self):
    raise self.retry(countdown=0.2)


@program
def revoke_a_retrying_task():
    result = retry_forever.delay()
    history(result)
    with busy_worker():
        result.revoke()
    return revocation(result)


@program
def revoke_a_finished_task():
    result = add.delay(1, 2)
    history(result)
    result.revoke()
    worker.wait_for_commands()
    return result.state, result.result


@program
def revoke_lets_a_running_task_finish():
    gate = uuid()
    result = block.delay(gate)
    wait_for_tasks_at_gate(gate)
    result.revoke()
    worker.wait_for_commands()
    open_gate(gate)
    return history(result), result.state


@shared_task(soft_time_limit=0.5)
def clean_up_at_the_limit():
    try:
        wait_for_gate("never")
    except SoftTimeLimitExceeded as error:
        return repr(error)


@program
def declared_soft_limit_is_caught():
    return history(clean_up_at_the_limit.delay())


@program
def soft_limit_of_a_call_is_not_caught():
    result = block.apply_async(["never"], soft_time_limit=0.5, time_limit=3600)
    return failure(result), history(result)


@shared_task(bind=True, autoretry_for=(SoftTimeLimitExceeded,), default_retry_delay=0)
def hang_once(self):
    if not self.request.retries:
        wait_for_gate("never")
    return self.request.retries


@program
def soft_limit_causes_a_retry():
    return hang_once.apply_async(soft_time_limit=0.5).get()


@program
def terminate_a_waiting_task():
    with busy_worker():
        result = add.apply_async((1, 2), countdown=0.1)
        result.revoke(terminate=True)
    return failure(result)[:2], notes(result.id)


@program
def terminate_a_running_task():
    gate = uuid()
    result = block.delay(gate)
    wait_for_tasks_at_gate(gate)
    result.revoke(terminate=True)
    return revocation(result)


@shared_task(time_limit=0.5, Request=RecordingRequest)
def ignore_exceptions():
    while True:
        with contextlib.suppress(Exception):
            return wait_for_gate("never")


@program
def declared_hard_limit():
    result = ignore_exceptions.delay()
    return failure(result), notes(f"timeout {result.id}", 1)


@program
def hard_limit_of_a_call_runs_the_errback():
    key = uuid()
    result = block.apply_async(["never"], time_limit=0.5, link_error=record_error.s(key=key))
    return failure(result), notes(key, 1)[0]


@shared_task
def slow_errback(request, error, traceback, key):
    time.sleep(1)
    note(key, type(error))


@program
def hard_limit_does_not_apply_to_the_errback():
    key = uuid()
    block.apply_async(["never"], time_limit=0.5, link_error=slow_errback.s(key=key))
    return notes(key, 1)[0]


@program
def hard_limit_fails_the_chord():
    header = add.s(1, 2), block.s("never").set(time_limit=0.5)
    return failure(chord(header, total.s()).delay())[:2]


@shared_task
def call_exit():
    sys.exit(3)


@program
def task_calls_exit():
    return failure(call_exit.delay())[:2]


@shared_task
def crash():
    os.kill(os.getpid(), signal.SIGKILL)


@program
def killed_child():
    key = uuid()
    result = crash.apply_async(link_error=record_error.s(key=key))
    # The exception's message contains a counter of Celery's pool.
    return failure(result)[:2], notes(key, 1), notes(result.id, 2)


@shared_task(bind=True)
def crash_once(self):
    note(f"runs {self.request.id}")
    if len(notes(f"runs {self.request.id}")) == 1:
        crash()


@program
def killed_child_fails_the_chord():
    return failure(chord([add.s(1, 2), crash_once.s()], total.s()).delay())[:2]
