# SPDX-License-Identifier: MIT
"""Chains, groups and the other signatures, except for chords."""
from celery import chain, group, shared_task, uuid

from application import history
from common_tasks import add, fail, record_error, request_fields, retry_once, route, total
from harness import failure, notes, program, raised, require_celery, wait_until


@program
def chain_passes_results():
    result = chain(add.s(2), add.s(3), add.s(4)).delay(1)
    return result.get(), result.parent.get(), result.parent.parent.get()


@program
def long_chain():
    return chain(add.s(i) for i in range(30)).delay(0).get()


@program
def request_in_a_chain():
    result = chain(request_fields.si("id", "parent_id", "root_id") for _ in range(3)).delay()
    return result.parent.parent.get(), result.parent.get(), result.get()


@program
def chain_member_with_options():
    return (add.s(1, 2) | route.si().set(queue="other", priority=3, countdown=0.1)).delay().get()


@program
def chain_with_a_retry():
    return (add.s(1, 2) | retry_once.s() | add.s(4)).delay().get()


@program
def chain_stops_at_a_failure():
    result = (add.s(1, 2) | fail.s() | add.s(4)).delay()
    return history(result.parent), raised(result.get), result.state, notes(result.id)


@program
def chain_with_an_errback():
    key = uuid()
    (add.s(1, 2) | fail.s() | add.s(4)).on_error(record_error.s(key=key)).delay()
    return notes(key, 1)


@program
def group_keeps_its_order():
    result = group(add.s(i) for i in range(20)).delay(100)
    return result.get(interval=0.01), result.completed_count()


@program
def empty_group():
    return {"results": group([]).delay().get()}


@program
def request_in_a_group():
    result = group(request_fields.s("group", "group_index") for _ in range(2)).delay()
    return result.id, result.get(interval=0.01)


@program
def group_with_a_failure():
    result = group(add.s(1, 2), fail.s(), add.s(3, 4)).delay()
    wait_until(result.ready)
    return result.failed(), [member.result for member in result.results]


@program
def group_of_chains():
    return group(add.s(i, i) | add.s(1) for i in range(3)).delay().get(interval=0.01)


@program
def chain_ends_in_a_group():
    return (add.s(1, 2) | group(add.s(10), add.s(20))).delay().get(interval=0.01)


@shared_task(bind=True)
def replace_with(self, replacement):
    return self.replace(self.app.signature(replacement))


@program
def replace_with_a_task():
    result = replace_with.delay(request_fields.s("id", "replaced_task_nesting"))
    return result.id, result.get()


@program
def replace_with_a_chain_in_a_chain():
    return (replace_with.s(add.s(1, 2) | add.s(3)) | add.s(4)).delay().get()


@program
def replace_with_a_group():
    return (replace_with.s(group(add.s(1, 2), add.s(3, 4))) | total.s()).delay().get()


@program
def replacement_fails():
    return failure(replace_with.delay(fail.s()))


@program
def chunks():
    return add.chunks([(i, i) for i in range(7)], 3).apply_async().get(interval=0.01)


@program
def map_and_starmap():
    return total.map([[1, 2], [3]]).delay().get(), add.starmap([(1, 2), (3, 4)]).delay().get()


@program
def stamping():
    require_celery(5, 3)
    workflow = add.s(1, 2) | request_fields.si("stamps", "stamped_headers")
    workflow.stamp(order="17")
    return workflow.delay().get()
