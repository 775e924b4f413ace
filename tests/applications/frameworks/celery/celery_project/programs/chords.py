# SPDX-License-Identifier: MIT
"""Chords on a result backend that counts the finished members."""
from celery import chord, group, shared_task, uuid

from common_tasks import add, describe, echo, fail, record_error, retry_once, total
from harness import failure, notes, program


@program
def body_receives_the_results_in_order():
    return chord(add.s(i, i) for i in range(10))(echo.s()).get(interval=0.01)


@program
def empty_header():
    return chord([], describe.s()).delay().get()


@program
def in_a_chain():
    workflow = add.s(1, 1) | group(add.s(1), add.s(2)) | total.s() | add.s(100)
    return workflow.delay().get(interval=0.01)


@program
def nested():
    inner = chord([add.s(1, 2), add.s(3, 4)], total.s())
    return chord([inner, add.s(5, 6) | add.s(7)], echo.s()).delay().get(interval=0.01)


@program
def body_is_a_group():
    return chord([add.s(1, 2), add.s(3, 4)], group(total.s(), echo.s())).delay().get(interval=0.01)


@program
def member_retries():
    return chord([retry_once.s(1), add.s(1, 2)], echo.s()).delay().get()


@program
def member_fails():
    key = uuid()
    result = chord([add.s(1, 2), fail.s()], total.s().on_error(record_error.s(key=key))).delay()
    return failure(result), notes(key, 1)


@program
def member_expires():
    return failure(chord([add.s(1, 2), add.s(3, 4).set(expires=-1)], total.s()).delay())


@program
def body_fails():
    return failure(chord([add.s(1, 2), add.s(3, 4)], fail.s()).delay())


@shared_task(bind=True)
def add_member(self):
    self.add_to_chord(add.s(10, 20))
    return 1


@program
def member_adds_a_member():
    return chord([add_member.s(), add.s(1, 2)], total.s()).delay().get()
