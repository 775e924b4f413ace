# SPDX-License-Identifier: MIT
"""The arguments and options of a call."""
import enum
import functools
import json
import time
import zlib
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from uuid import UUID, uuid4

from celery import shared_task, signature, uuid

from application import app, history
from common_tasks import add, describe, fail, now, record, record_error, request_fields, route
from harness import failure, notes, program, raised, require_celery

PAST = datetime(2020, 1, 2, 3, 4, 5, tzinfo=timezone(timedelta(hours=2)))


class Status(str, enum.Enum):
    PAID = "paid"


@program
def json_converts_containers():
    return describe.delay((1, (2,)), {2: "b", None: "a"}, [], {}, status=Status.PAID).get()


@program
def json_converts_objects():
    return describe.delay(PAST, date(2020, 1, 2), Decimal("1.10"), uuid4()).get()


@program
def bytes_arguments():
    require_celery(5, 3)
    return describe.delay(b"text", b"\xff").get()


@program
def unusual_numbers_and_strings():
    return describe.delay(2**80, 1.0, -0.0, float("inf"), float("nan"), "é\0😀\ud800").get()


@program
def keyword_arguments_named_like_options():
    return describe.delay(queue="q", delay=5, timeout=1, countdown=3600, job=None).get()


@program
def unserializable_argument():
    return raised(describe.delay, {1})


@program
def missing_argument():
    return raised(add.delay, 1)


@shared_task
def hinted(a: int, b: str, c: UUID, d: list[int], e: Status, f: "Removed", g: int = None):
    return repr((a, b, c, d, e, f, g))


@program
def wrong_type_hints():
    return hinted.delay("7", 7, uuid(), (1, 2), "paid", "home", None).get()


def with_session(function):
    @functools.wraps(function)
    def wrapper(*args, **kwargs):
        return function("session", *args, **kwargs)

    return wrapper


@shared_task
@with_session
def decorated(session, id):
    return session, id


@program
def decorator_injects_an_argument():
    return decorated.delay(7).get()


@shared_task
def checksum(text):
    return len(text), zlib.crc32(text.encode())


@program
def argument_of_three_megabytes():
    return checksum.delay("0123456789" * 300_000).get()


@program
def custom_binary_serializer():
    return describe.apply_async([{1}, (2, b"\xff")], serializer="literal").get()


@program
def compression():
    return [checksum.apply_async(["é" * 999], compression=c).get() for c in ("gzip", "bzip2")]


@program
def countdown():
    start = time.time()
    return {"waited": now.apply_async(countdown=0.3).get() >= start + 0.29}


@program
def negative_countdown():
    return add.apply_async((1, 2), countdown=-5).get()


@program
def distant_countdown():
    result = now.apply_async(countdown=86400 * 400)
    return add.delay(1, 2).get(), result.state, notes(result.id)


@program
def eta_in_another_time_zone():
    eta = datetime.now(timezone(timedelta(hours=-7))) + timedelta(seconds=0.3)
    return {"waited": now.apply_async(eta=eta).get() >= eta.timestamp() - 0.01}


@program
def eta_in_the_past():
    return request_fields.apply_async(["eta"], eta=PAST).get()


@program
def expires_in_the_future():
    return request_fields.apply_async(["expires"], expires=PAST.replace(year=2100)).get()


@program
def expired_when_sent():
    result = now.apply_async(expires=PAST)
    return failure(result), notes(f"revoked {result.id}", 1), notes(result.id)


@program
def expires_during_the_countdown():
    result = now.apply_async(countdown=0.3, expires=0.1)
    return failure(result), notes(f"revoked {result.id}", 1), notes(result.id)


@program
def queue_and_priority():
    return route.apply_async(queue="other", priority=6).get()


@program
def priority_out_of_range():
    return [route.apply_async(priority=priority).get() for priority in (-1, 255)]


@program
def queue_without_a_worker():
    result = now.apply_async(queue="unattended")
    return add.delay(1, 2).get(), result.state, notes(result.id)


@program
def task_ids_with_unusual_characters():
    ids = "1", "order:17/é {a} 100%", "x" * 100
    return [request_fields.apply_async(["id"], task_id=id).get() for id in ids]


@program
def task_id_reused_after_the_run():
    history(add.apply_async((1, 1), task_id="reused"))
    return history(add.apply_async((2, 2), task_id="reused"), runs=2)


@program
def task_id_reused_while_waiting():
    add.apply_async((1, 1), task_id="waiting", countdown=3600)
    return history(add.apply_async((2, 2), task_id="waiting"))


@program
def custom_headers():
    headers = {"tenant": {"id": 7}, "sent": PAST}
    return request_fields.apply_async(["headers", "tenant", "sent"], headers=headers).get()


@program
def shadow_and_argsrepr():
    names = "task", "shadow", "argsrepr"
    return request_fields.apply_async(names, shadow="alias", argsrepr="(hidden)").get()


@program
def link():
    key = uuid()
    add.apply_async((1, 2), link=[record.s("a", key=key), record.si(0, "b", key=key)])
    return sorted(notes(key, 2))


@program
def link_error():
    key = uuid()
    result = fail.apply_async([1], link=record.s(key=key), link_error=record_error.s(key=key))
    return history(result), notes(key, 1)


@shared_task(bind=True)
def bound_errback(self, task_id, key):
    record(task_id, self.request.parent_id, key=key)


@program
def link_error_sent_as_a_task():
    key = uuid()
    return fail.apply_async(link_error=bound_errback.s(key)).id, notes(key, 1)


@program
def send_task():
    return history(app.send_task("common_tasks.add", [1], {"y": 2}, queue="other"))


@program
def send_task_with_a_missing_argument():
    return failure(app.send_task("common_tasks.add", [1]))


@program
def signature_from_json():
    return signature(json.loads(json.dumps(add.s(1).set(queue="other")))).delay(2).get()


@program
def explicit_producer():
    with app.producer_or_acquire() as producer:
        return add.apply_async((1, 2), producer=producer).get()


@program
def explicit_connection_and_retry_policy():
    with app.connection_for_write() as connection:
        return add.apply_async((1, 2), connection=connection, retry_policy={"max_retries": 1}).get()
