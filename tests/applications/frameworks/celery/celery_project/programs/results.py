# SPDX-License-Identifier: MIT
"""States and results, also in eager mode."""
import contextlib
from datetime import datetime
from decimal import Decimal

from celery import chord, group, shared_task, uuid
from celery.exceptions import Ignore
from celery.result import AsyncResult, GroupResult, allow_join_result

from application import app, history
from common_tasks import add, describe, echo, fail, request_fields, retry_once, total
from harness import failure, open_gate, program, raised, require_celery
from harness import wait_for_gate, wait_for_tasks_at_gate


@program
def result_by_id():
    result = AsyncResult(add.delay(1, 2).id)
    return result.get(), result.state, result.successful(), type(result.date_done)


@program
def get_times_out_for_an_unknown_id():
    result = app.AsyncResult(uuid())
    return result.state, raised(result.get, timeout=0.01)


@program
def get_raises_the_exception():
    result = fail.delay(7)
    return raised(result.get), result.traceback.splitlines()[-3:]


@program
def forget():
    result = add.delay(1, 2)
    history(result)
    before = result.state
    result.forget()
    return before, AsyncResult(result.id).state


@program
def result_is_converted():
    return echo.delay([datetime(2020, 1, 2), Decimal("1.5"), (1,)]).get()


@shared_task
def return_a_set():
    return {1}


@program
def unserializable_result():
    return failure(return_a_set.delay())


class HttpError(Exception):
    def __init__(self, *, status):
        super().__init__(f"status {status}")
        self.callback = lambda: None


@shared_task
def raise_http_error():
    raise HttpError(status=503)


@program
def unpicklable_exception():
    require_celery(5, 3)  # the pool of 5.2 then overwrites the result with an error of its own
    return failure(raise_http_error.delay())


@shared_task(bind=True)
def report(self, progress=None):
    if progress:
        self.update_state(state="PROGRESS", meta=progress)
    wait_for_gate(self.request.id)


@shared_task(bind=True, track_started=True)
def tracked(self):
    wait_for_gate(self.request.id)


def states_of(result):
    wait_for_tasks_at_gate(result.id)
    running = result.state, sorted(result.info or ())
    open_gate(result.id)
    return running, result.get(), result.state


@program
def state_while_running():
    return states_of(report.delay())


@program
def update_state():
    return states_of(report.delay({"done": 1}))


@program
def track_started():
    return states_of(tracked.delay())


@shared_task(bind=True)
def set_final_state(self):
    self.update_state(state="SKIPPED", meta={"reason": "duplicate"})
    raise Ignore


@program
def custom_final_state():
    result = set_final_state.delay()
    return history(result), result.state, result.info


@shared_task(ignore_result=True, store_errors_even_if_ignored=True)
def invert(x):
    return 1 / x


@program
def ignore_result():
    result = invert.delay(2)
    return history(result), result.state, result.get()


@program
def ignore_result_of_one_call():
    result = add.apply_async((1, 2), ignore_result=True)
    return history(result), result.state


@program
def store_errors_even_if_ignored():
    return failure(invert.delay(0))


@shared_task
def send_child():
    return request_fields.delay("id", "parent_id", "root_id").id


@program
def children():
    result = send_child.delay()
    return result.id, result.get(), [child.get() for child in result.children]


@shared_task
def wait_for_child(allowed):
    with allow_join_result() if allowed else contextlib.nullcontext():
        return add.delay(1, 2).get()


@program
def get_in_a_task_is_refused():
    return failure(wait_for_child.delay(False))


@program
def get_in_a_task_can_be_allowed():
    return wait_for_child.delay(True).get()


@program
def saved_group_result():
    result = group(add.s(i, i) for i in range(3)).delay()
    result.save()
    result.get(interval=0.01)
    return [member.result for member in GroupResult.restore(result.id).results]


@contextlib.contextmanager
def eager_mode(propagates=False):
    app.conf.update(task_always_eager=True, task_eager_propagates=propagates)
    yield
    app.conf.update(task_always_eager=False, task_eager_propagates=False)


@program
def eager_call():
    with eager_mode():
        result = describe.apply_async([(1, 2)], countdown=3600)
        return type(result), result.result, history(result)


@program
def eager_failure():
    with eager_mode():
        return failure(fail.delay())


@program
def eager_failure_propagates():
    with eager_mode(propagates=True):
        return raised(fail.delay)


@program
def eager_retry():
    with eager_mode():
        return history(retry_once.delay(1), runs=2)


@program
def eager_canvas():
    with eager_mode():
        return chord([add.s(1, 2) | add.s(3), add.s(4, 5)], total.s()).delay().get()
