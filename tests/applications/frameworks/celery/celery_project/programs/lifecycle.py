# SPDX-License-Identifier: MIT
"""A worker with one child: its signals, its log, and tasks that were sent before it started."""
import logging
import os

from celery import signals, uuid
from celery.utils.log import get_task_logger

from common_tasks import add, block, fail, record
from harness import create_app, note, notes, program, wait_for_tasks_at_gate, wait_until, worker

app = create_app(
    worker_prefetch_multiplier=1,
    worker_log_format="LOG %(levelname)s %(name)s %(message)s",
    worker_task_log_format="TASK %(levelname)s %(task_name)s %(task_id)s %(message)s",
)
# The signals that this process has received, or its parent before the fork.
received = []


def on_signal(signal, **arguments):
    received.append(signal.name)
    note(signal.name, sorted(arguments))


STARTUP = "celeryd_init", "worker_init", "celeryd_after_setup", "worker_process_init"
LOGGING = "after_setup_logger", "after_setup_task_logger"
SHUTDOWN = "worker_process_shutdown", "worker_shutdown"
for name in *STARTUP, *LOGGING, *SHUTDOWN, "worker_ready":
    getattr(signals, name).connect(on_signal)


@signals.worker_process_init.connect
def on_child_start(**_):
    note("children", os.getpid())


@signals.worker_ready.connect
def on_ready(sender, **_):
    sender.app.send_task(record.name, ["ready"], {"key": "sent when ready"})


@signals.after_setup_logger.connect
def add_log_handler(logger, **_):
    logger.addHandler(logging.FileHandler("application.log"))


def send_backlog():
    for index, priority in enumerate([9, 3, None, 6, 0, 3]):
        record.apply_async([index, priority], {"key": "backlog"}, priority=priority)


WORKER = {"processes": 1, "before_start": send_backlog}


@program
def backlog_runs_in_order_of_priority():
    return notes("backlog", 6)[:6]


@app.task
def describe_child():
    return [name for name in received if name != "worker_ready"], os.getpid()


@program
def order_of_startup_signals():
    return describe_child.delay().get()[0]


@program
def arguments_of_startup_signals():
    add.delay(1, 2).get()
    return {name: notes(name, 1) for name in (*STARTUP, *LOGGING, "worker_ready")}


@program
def child_is_initialised_once():
    pids = [describe_child.delay().get()[1] for _ in range(2)]
    return [notes("children").count([pid]) for pid in pids]


@program
def worker_ready_sends_a_task():
    return notes("sent when ready", 1)


@app.task
def log(text):
    get_task_logger(__name__).debug("hidden %s", text)
    get_task_logger(__name__).warning("task %s", text)
    logging.getLogger("library").error("library %s", text)
    print(f"printed {text}")


def lines_with(text, log):
    return [line for line in log.splitlines() if text in line]


@program
def log_formats():
    text = uuid()
    log.delay(text).get()
    wait_until(lambda: f"printed {text}" in worker.log())  # the master relays a child's output
    return lines_with(text, worker.log())


@program
def log_handler_receives_a_failure():
    result = fail.delay()
    add.delay(1, 2).get()
    with open("application.log") as file:
        return lines_with(result.id, file.read())


@program
def shutdown_finishes_the_task_and_sends_signals():
    result = block.delay("shutdown")
    wait_for_tasks_at_gate("shutdown")
    return worker.stop(), result.get(), {name: notes(name) for name in SHUTDOWN}
