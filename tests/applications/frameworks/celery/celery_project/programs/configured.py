# SPDX-License-Identifier: MIT
"""Settings: routes, annotations and schedules. The worker takes its queues from task_queues."""
import logging
import re
import time
from datetime import datetime, timedelta, timezone

from celery import signals
from celery.schedules import crontab
from kombu import Exchange, Queue

from common_tasks import add, fail, now, request_fields, route
from harness import create_app, failure, note, notes, program


def route_by_argument(name, args, kwargs, options, task=None, **_):
    return {"queue": "mail", "priority": 3} if kwargs and kwargs.get("urgent") else None


def on_failure(self, error, task_id, args, kwargs, einfo):
    note(task_id, self.name, error)


media = Exchange("media", type="topic")
app = create_app(
    timezone="Asia/Tokyo",
    result_extended=True,
    task_default_queue="main",
    task_inherit_parent_priority=True,
    task_soft_time_limit=900,
    task_time_limit=1000,
    task_acks_late=True,
    task_queues=[
        Queue("main"),
        Queue("mail", Exchange("mail"), routing_key="mail.send"),
        Queue("video", media, routing_key="video.#"),
    ],
    task_routes=[
        route_by_argument,
        {
            "mail.*": {"queue": "mail"},
            re.compile(r"video\.(en|de)code"): {"queue": "video", "routing_key": "video.convert"},
        },
    ],
    task_annotations={"*": {"on_failure": on_failure}, "common_tasks.now": {"rate_limit": "5/s"}},
    beat_schedule={
        "with options": {
            "task": "tick",
            "schedule": timedelta(seconds=1),
            "args": ("interval", (1, 2)),
            "kwargs": {"flag": True},
            "options": {"queue": "mail", "priority": 3, "headers": {"tenant": 7}, "expires": 900},
        },
        "not due": {
            "task": "tick",
            "schedule": crontab(minute=0, hour=(datetime.now(timezone.utc).hour + 20) % 24),
            "args": ["crontab"],
        },
    },
)
WORKER = {"beat": True}


def delivery_info(self, **_):
    return self.request.delivery_info


send_mail = app.task(name="mail.welcome", bind=True)(delivery_info)
encode = app.task(name="video.encode", bind=True)(delivery_info)
declared = app.task(name="declared", bind=True, queue="mail", priority=6)(delivery_info)


@app.task(name="tick", bind=True)
def tick(self, key, *args, **kwargs):
    request = self.request
    note(key, request.id, args, kwargs, request.delivery_info, request.get("tenant"))


@app.task
def send_child():
    return route.delay().id


@app.task
def log(text):
    logging.getLogger("library").warning(text)
    names = [type(handler).__name__ for handler in logging.getLogger().handlers]
    return [name for name in names if name != "JobLogHandler"]  # writes only to the job's log


@signals.setup_logging.connect
def set_up_logging(**_):
    logging.basicConfig(filename="application.log", format="custom %(message)s")


@app.on_after_finalize.connect
def add_schedules(sender, **_):
    sender.add_periodic_task(1.0, tick.s("periodic"), name="added")


@program
def default_queue():
    return route.delay().get()


@program
def route_by_glob():
    return send_mail.delay().get()


@program
def route_by_regular_expression():
    return encode.delay().get()


@program
def route_by_function():
    return encode.delay(urgent=True).get()


@program
def route_of_send_task():
    return app.send_task("mail.welcome").get()


@program
def route_declared_by_the_task():
    return declared.delay().get()


@program
def call_overrides_the_route():
    return send_mail.apply_async(queue="main").get()


@program
def topic_exchange():
    route.delay().get()  # Celery's worker has now bound the queues
    return route.apply_async(exchange="media", routing_key="video.hd.encode").get()


@program
def child_inherits_the_priority():
    return app.AsyncResult(send_child.apply_async(priority=6).get()).get()


@program
def naive_eta():
    return request_fields.apply_async(["eta"], eta=datetime(2020, 1, 2)).get()


@program
def extended_result():
    result = add.delay(1, y=2)
    return result.get(), result.name, result.args, result.kwargs, result.queue, result.retries


@program
def annotated_hook():
    result = fail.delay()
    return failure(result), notes(result.id, 1)


@program
def annotated_rate_limit():
    add.delay(1, 2).get()
    start = time.time()
    results = [now.delay() for _ in range(5)]
    # Celery starts two tasks at once after an idle period, which leaves three intervals.
    return {"waited": max(result.get() for result in results) >= start + 0.55}


@program
def setup_logging_replaces_the_configuration():
    handlers = log.delay("from the task").get()
    with open("application.log") as file:
        return handlers, [line for line in file if "from the task" in line]


@program
def beat_schedule():
    return notes("interval", 2)[:2], notes("crontab")


@program
def add_periodic_task():
    return notes("periodic", 2)[:2]
