# SPDX-License-Identifier: MIT
"""Ways to define a task, its hooks and its request."""
import asyncio
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from celery import VERSION, Task, current_app, current_task, shared_task, signals
from celery.exceptions import Ignore, Reject
from celery.worker.request import Request

from application import app, history, note_event
from common_tasks import Declined, add, fail, request_fields
from harness import failure, note, notes, program, wait_until


@program
def shared_task_succeeds():
    result = add.delay(2, y=3)
    return result.get(), history(result)


@program
def shared_task_fails():
    result = fail.delay(7)
    return failure(result), history(result)


@app.task(name="billing: send invoice/é", bind=True, currency="EUR")
def named(self):
    return self.name, self.currency, current_task.name, current_app.main


@program
def app_task_with_a_name_and_an_attribute():
    return named.delay().get()


class Multiply(Task):
    name = "multiply"

    def __init__(self):
        self.factor = 3

    def run(self, x):
        return x * self.factor


multiply = app.register_task(Multiply())


@program
def class_based_task():
    return multiply.delay(5).get()


class WithHooks(Task):
    def before_start(self, task_id, args, kwargs):
        note_event("before_start", task_id, args, kwargs)
        if args == ["before_start"]:
            raise Declined("in the hook")

    def on_success(self, retval, task_id, args, kwargs):
        note_event("on_success", retval, task_id, args, self.AsyncResult(task_id).state)

    def on_retry(self, exc, task_id, args, kwargs, einfo):
        note_event("on_retry", exc, task_id, args, einfo.type)

    def on_failure(self, exc, task_id, args, kwargs, einfo):
        note_event("on_failure", exc, task_id, args, einfo.type)

    def after_return(self, status, retval, task_id, args, kwargs, einfo):
        note_event("after_return", status, retval, task_id, args)


@shared_task(base=WithHooks, bind=True, throws=(KeyError,))
def hooked(self, action):
    note_event("run")
    if action == "retry" and not self.request.retries:
        raise self.retry(exc=Declined("later"), countdown=0)
    errors = {"fail": Declined(), "throw": KeyError(1), "ignore": Ignore(), "reject": Reject("no")}
    if action in errors:
        raise errors[action]
    return action


@program
def hooks_of_a_success():
    return history(hooked.delay("succeed"))


@program
def hooks_of_a_failure():
    return history(hooked.delay("fail"))


@program
def hooks_of_a_retry():
    return history(hooked.delay("retry"), runs=2)


@program
def before_start_raises():
    result = hooked.delay("before_start")
    return history(result), failure(result)


@program
def expected_exception():
    result = hooked.delay("throw")
    return history(result), failure(result)


@program
def ignore():
    result = hooked.delay("ignore")
    return history(result), result.state


@program
def reject():
    result = hooked.delay("reject")
    if VERSION >= (5, 7):  # it reports a failure after task_postrun
        wait_until(lambda: "task_failure" in str(notes(result.id)))
    return history(result), result.state


@shared_task(bind=True, acks_late=True)
def requeue_once(self):
    key = f"runs {self.request.id}"
    note(key, self.request.retries)
    if len(notes(key)) == 1:
        raise Reject("not now", requeue=True)
    return notes(key), self.request.delivery_info["redelivered"]


@program
def reject_with_requeue():
    return requeue_once.delay().get()


class InContext(Task):
    def __call__(self, *args, **kwargs):
        note_event("enter")
        try:
            return super().__call__("context", *args, **kwargs)
        finally:
            note_event("exit")


@shared_task(base=InContext, bind=True, typing=False)
def in_context(self, context, value):
    return context, value, self.request.id, self.request.called_directly


@program
def call_override():
    return history(in_context.delay(1))


class WithTenant(Task):
    def apply_async(self, args=None, kwargs=None, **options):
        tenants = [*(kwargs or {}).get("tenants", []), "acme"]
        return super().apply_async(args, {"tenants": tenants}, **options)


@shared_task(base=WithTenant, bind=True)
def with_tenant(self, tenants):
    if not self.request.retries:
        raise self.retry(countdown=0)
    return tenants


@program
def apply_async_override():
    return with_tenant.delay().get()


class RecordingRequest(Request):
    def on_accepted(self, pid, time_accepted):
        super().on_accepted(pid, time_accepted)
        note(f"request {self.id}", "on_accepted", self.name, self.args)

    def on_failure(self, exc_info, send_failed_event=True, return_ok=False):
        super().on_failure(exc_info, send_failed_event, return_ok)
        note(f"request {self.id}", "on_failure", exc_info.type, return_ok)

    def on_timeout(self, soft, timeout):
        super().on_timeout(soft, timeout)
        note(f"timeout {self.id}", soft, timeout)


@shared_task(Request=RecordingRequest)
def with_request_class(value):
    raise Declined(value)


@program
def custom_request_class():
    return notes(f"request {with_request_class.delay(1).id}", 2)


@program
def request_of_a_plain_call():
    names = """id task args kwargs retries eta expires is_eager called_directly callbacks errbacks
        chain chord group group_index root_id parent_id correlation_id reply_to timelimit headers
        shadow ignore_result delivery_info utc lang argsrepr kwargsrepr"""
    result = request_fields.delay(*names.split())
    return result.id, result.get()


@program
def request_names_the_hosts():
    fields = request_fields.delay("hostname", "origin").get()
    return {name: value.endswith(f"@{socket.gethostname()}") for name, value in fields.items()}


@shared_task
def call_directly():
    return request_fields("id", "called_directly"), request_fields.apply(["is_eager"]).result


@program
def task_called_directly_in_a_task():
    return call_directly.delay().get()


@shared_task
def use_the_process():
    return (
        asyncio.run(asyncio.sleep(0, "event loop")),
        subprocess.check_output(["echo", "subprocess"], text=True),
        threading.current_thread() is threading.main_thread(),
    )


@program
def task_uses_asyncio_and_a_subprocess():
    return use_the_process.delay().get()


@shared_task
def send_from_threads():
    with ThreadPoolExecutor(4) as pool:
        return list(pool.map(lambda i: add.delay(i, i).id, range(8)))


@program
def task_sends_tasks_from_threads():
    return [app.AsyncResult(id).get() for id in send_from_threads.delay().get()]


@program
def task_received_signal():
    return notes(f"received {add.delay(1, 2).id}", 1)


@program
def publish_signals():
    seen = []

    def before(sender, body, exchange, routing_key, headers, properties, **_):
        headers["request_id"] = "r-1"
        seen.append(("before", sender, body, exchange, routing_key, sorted(headers), properties))

    def after(sender, body, exchange, routing_key, headers, **_):
        seen.append(("after", sender, body, exchange, routing_key, headers["id"]))

    signals.before_task_publish.connect(before)
    signals.after_task_publish.connect(after)
    result = request_fields.delay("request_id")
    signals.before_task_publish.disconnect(before)
    signals.after_task_publish.disconnect(after)
    return seen, result.get()
