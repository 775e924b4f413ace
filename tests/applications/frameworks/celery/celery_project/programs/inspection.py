# SPDX-License-Identifier: MIT
"""An application with pickle and a bootstep. The same `celery worker` command runs both workers."""
import contextlib
import os
import signal
from fractions import Fraction

from celery import bootsteps, chord, signals, uuid
from celery.exceptions import SoftTimeLimitExceeded

from common_tasks import add, block, retry_once, total
from harness import create_app, note, notes, open_gate, program, wait_until, worker
from harness import wait_for_gate, wait_for_tasks_at_gate

os.environ["C_FORCE_ROOT"] = "1"  # or Celery refuses pickle if the tests run as root
app = create_app(
    task_serializer="pickle", result_serializer="pickle", accept_content=["pickle", "json"]
)
NODE = "mail@example"
WORKER = {"processes": 1, "queues": "celery,other", "celery_options": [f"--hostname={NODE}"]}


class Probe(bootsteps.StartStopStep):
    requires = {"celery.worker.components:Timer"}

    def __init__(self, parent, **options):
        note("lifecycle", "init", parent.hostname, options["concurrency"])

    def start(self, parent):
        note("lifecycle", "start")
        self.entry = parent.timer.call_repeatedly(0.1, note, ("timer",), priority=10)

    def stop(self, parent):
        self.entry.cancel()
        note("lifecycle", "stop")


app.steps["worker"].add(Probe)


@signals.worker_ready.connect
@signals.worker_shutting_down.connect
@signals.worker_shutdown.connect
def on_lifecycle(signal, sender, **arguments):
    note("lifecycle", signal.name, arguments)


@signals.task_revoked.connect
def on_revoked(request, terminated, signum, **_):
    note(f"revoked {request.id}", terminated, signum)


def inspect(**options):
    wait_until(lambda: app.control.ping(limit=1))
    return app.control.inspect(**{"limit": 1, "timeout": 60, **options})


@contextlib.contextmanager
def running(task=block):
    gate = uuid()
    result = task.delay(gate)
    wait_for_tasks_at_gate(gate)
    yield result
    open_gate(gate)


def comparable(task):
    task["delivery_info"]["redelivered"] = bool(task["delivery_info"]["redelivered"])
    return {**task, "time_start": type(task["time_start"]), "worker_pid": type(task["worker_pid"])}


@program
def pickle_in_a_canvas_and_a_retry():
    third = Fraction(1, 3)
    return chord([add.s(third, 1), retry_once.s(third)], total.s() | add.s(third)).delay().get()


@program
def selection_of_nodes():
    return [
        inspect().ping(),
        inspect(destination=[NODE]).ping(),
        inspect(destination=["celery@example"], timeout=0.1).ping(),
        inspect(pattern="mail@*", matcher="glob").ping(),
        inspect(pattern="web@*", matcher="glob", timeout=0.1).ping(),
        app.control.ping([NODE], timeout=60),
    ]


@program
def active_and_reserved_tasks():
    with running() as result:
        waiting = add.delay(1, y=2)
        wait_until(lambda: [t for t in inspect().active()[NODE] if t["worker_pid"]])
        wait_until(lambda: inspect().reserved()[NODE])
        replies = inspect().active(), inspect().active(safe=True), inspect().reserved()
        found = inspect().query_task(result.id, waiting.id)[NODE]
    tasks = [list(map(comparable, reply[NODE])) for reply in replies]
    return tasks, found[result.id][0], found[waiting.id][0], waiting.get()


@program
def scheduled_tasks():
    add.apply_async((1, 2), eta="2035-01-02T03:04:05+00:00", queue="other", priority=3)
    entries = wait_until(lambda: inspect().scheduled()[NODE])
    return [{**entry, "request": comparable(entry["request"])} for entry in entries]


@app.task(rate_limit="10/s")
def limited():
    pass


@program
def registered_tasks():
    return inspect().registered(), inspect().registered("max_retries")


@program
def active_queues():
    return sorted(inspect().active_queues()[NODE], key=lambda queue: queue["name"])


@program
def statistics():
    stats = inspect().stats()[NODE]
    return (
        {key: type(value) for key, value in stats.items()},
        (stats["pid"] == worker.process.pid, len(stats["pool"]["processes"])),
        [stats["pool"][key] for key in ("max-concurrency", "max-tasks-per-child")],
        list(stats["pool"]["timeouts"]),
    )


@app.task(bind=True)
def clean_up(self, gate):
    def on_signal(number, frame):
        raise SoftTimeLimitExceeded(number)

    signal.signal(signal.SIGUSR2, on_signal)
    try:
        wait_for_gate(gate)
    except SoftTimeLimitExceeded as error:
        note(self.request.id, error.args)
        raise


def terminate(task, name):
    with running(task) as result:
        result.revoke(terminate=True, signal=name)
        return notes(f"revoked {result.id}", 1)[0], notes(result.id, task is clean_up)


@program
def sigusr1_raises_the_soft_time_limit():
    return terminate(clean_up, "SIGUSR1")


@program
def signal_reaches_the_handler_of_the_task():
    return terminate(clean_up, int(signal.SIGUSR2))


@program
def lifecycle_of_a_bootstep():
    inspect()
    notes("timer", 2)
    return worker.stop(), notes("lifecycle"), app.control.inspect(timeout=0.1).active()
