# SPDX-License-Identifier: MIT
"""The named arguments and the tags of Celery's tasks, and what stays hidden (rules A10, P4)."""
import json
from datetime import date
from decimal import Decimal
from enum import Enum
from http import HTTPStatus
from uuid import UUID

import celery
import pytest
from celery import chain, chord, signals
from jobqueue import Dashboard
from jobqueue.celery import Celery
from jobqueue.celery._old_broker import store_message
from jobqueue.celery.testing import JobTester
from kombu import serialization

CARD = "4000-0000-0000-0002"
TAGGED = {"headers": {"jobqueue_tags": ["ada"]}}
app = Celery(broker="memory://", backend="cache+memory://")
seen = []


@app.task(name="charge", bind=True, autoretry_for=[OSError])
def charge(self, customer=None, card=None, *rest, **named):
    seen.append(app.queue.find(self.request.id))


@app.task(name="declared", jobqueue_tags=["customer:{customer}", "{plan}"])
def declared(customer, plan="free"):
    raise ValueError


@app.task(name="give_up", bind=True, max_retries=1)
def give_up(self, card):
    raise self.retry(countdown=0, headers={})


@pytest.fixture(autouse=True)
def tester():
    seen.clear()
    with JobTester(app.create_worker()) as tester:
        yield tester


def arguments(result):
    return app.queue.find(result.id).payload["$arguments"]


def tags(job):
    return job.options.get("tags", [])


def is_hidden(result):
    return app.queue.find(result.id).options.get("sensitive") == "body,envelope"


def test_arguments_are_named_after_parameters():
    expected = {"customer": 42, "card": None, "2": [1, "é"], "note": 1.5, "3.a": 1}
    assert arguments(charge.delay(42, None, (1, "é"), {"a": 1}, note=1.5)) == expected
    assert arguments(app.send_task("charge", [42])) == {"customer": 42}
    assert arguments(app.send_task("unknown", [42], {"a": True})) == {"0": 42, "a": True}


@pytest.mark.parametrize("options", [{}, {"serializer": "pickle"}, {"compression": "zlib"}])
def test_values_become_scalars(options):
    values = [UUID(int=1), Decimal("1.50"), date(2030, 1, 2), HTTPStatus.OK, 2**70, "\udcff"]
    expected = [str(UUID(int=1)), "1.50", "2030-01-02", 200, str(2**70), "\\udcff"]
    result = charge.apply_async([values], **options)
    assert arguments(result) == {"customer": expected} and not is_hidden(result)


def test_the_entries_of_a_dict_follow_the_other_arguments():
    result = charge.delay({"id": 42, "address": {"zip": 1}, "plans": ["a"]}, 7)
    expected = [("card", 7), ("customer.id", 42), ("customer.plans", ["a"])]
    assert list(arguments(result).items()) == expected
    assert [job.id for job in app.queue.jobs(arg="customer.id=42")] == [result.id]
    assert arguments(charge.delay(dict(charge.s(CARD).set(argsrepr="?")))) == {}


def test_only_strings_are_cut_in_the_copy():
    copy = arguments(charge.delay("a" * 999, [0] * 99, *range(99)))
    assert (copy["customer"], len(copy["card"]), len(copy)) == ("a" * 128 + "…", 99, 101)


def test_nothing_is_copied_beside_the_output_of_a_custom_serializer():
    serialization.register("reversed", lambda body: json.dumps(body)[::-1], None, "x/reversed")
    assert arguments(charge.apply_async([CARD], serializer="reversed")) == {}


@pytest.mark.parametrize(
    "options", [{"argsrepr": ""}, {"kwargsrepr": "?"}, {"headers": {"argsrepr": "?"}}]
)
def test_a_representation_hides_the_arguments(options):
    result = charge.apply_async([7, CARD], **options)
    assert arguments(result) == {} and is_hidden(result)


def test_a_signal_receiver_can_hide_the_arguments():
    def redact(headers, **details):
        headers["argsrepr"] = "?"

    signals.before_task_publish.connect(redact)
    result = charge.delay(7, CARD)
    signals.before_task_publish.disconnect(redact)
    assert arguments(result) == {} and is_hidden(result)


@pytest.mark.parametrize("options", [{}, {"serializer": "pickle"}, {"compression": "zlib"}])
def test_a_later_member_of_a_canvas_is_hidden_in_the_first(options):
    first = chain(charge.s(1).set(**options), charge.s(CARD).set(argsrepr="?"))().parent
    assert arguments(first) == {"customer": 1} and is_hidden(first)


def test_a_failed_task_keeps_its_arguments_for_a_week(tester):  # rule F4
    declared.delay(42)
    with pytest.raises(ValueError):
        tester.run_pending()
    [job] = app.queue.jobs(state="dead")
    assert round((job.kept_until - job.died_at).total_seconds()) == 7 * 86400


def test_a_retry_stays_hidden_and_tagged(tester):
    give_up.apply_async([CARD], argsrepr="?", **TAGGED)
    with pytest.raises(celery.exceptions.MaxRetriesExceededError):
        tester.run_pending()
    [job] = app.queue.jobs(state="dead")
    assert (job.payload["$arguments"], tags(job)) == ({}, ["ada"])
    status, _, page = Dashboard(app.queue).handle("GET", f"/api/jobs/{job.id}", "/", "", "", b"")
    assert status == 200 and CARD not in page.decode()


@pytest.mark.parametrize(
    "options, expected",
    [({}, {"customer": [7]}), ({"argsrepr": "?"}, {}), ({"serializer": "pickle"}, {})],
)
def test_a_moved_message_has_arguments_unless_they_may_be_hidden(options, expected):
    plain = celery.Celery(broker="memory://old", set_as_current=False)
    result = plain.send_task("charge", ((7,),), **options)
    with plain.connection() as connection:
        store_message(app, "celery", connection.default_channel.basic_get("celery", no_ack=True))
    assert (arguments(result), is_hidden(result)) == (expected, not expected)


def test_a_task_has_the_given_and_declared_tags():
    result = declared.apply_async([42], **TAGGED)
    assert tags(app.queue.find(result.id)) == ["ada", "customer:42", "free"]


@pytest.mark.parametrize(
    ("customer", "expected"),
    [
        (UUID(int=1), [f"customer:{UUID(int=1)}"]),
        (date(2026, 11, 30), ["customer:2026-11-30"]),
        (2**70, [f"customer:{2**70}"]),
        (True, ["customer:true"]),
        (None, []),
        ({"id": 42}, []),
    ],
)
def test_a_declared_tag_has_a_scalar_or_is_left_out(customer, expected):  # rule A13
    assert tags(app.queue.find(declared.delay(customer).id)) == [*expected, "free"]


def test_the_task_that_waits_for_a_chord_is_hidden_like_its_body():
    body = charge.s(CARD).set(argsrepr="?")
    app.backend.fallback_chord_unlock(app.GroupResult("id", []), body)
    [job] = app.queue.jobs("celery", "delayed")
    assert is_hidden(job)


def test_each_task_of_a_canvas_has_only_its_own_tags(tester):  # rule F9
    members = [charge.si().set(**TAGGED), charge.si().set(**TAGGED)]
    chain(charge.si().set(**TAGGED), charge.si(), chord(members, charge.si())).delay()
    tester.run_pending()
    assert [tags(job) for job in seen] == [["ada"], [], ["ada"], ["ada"], []]


def test_a_tag_has_the_value_of_an_enum():
    result = declared.delay(42, Enum("Plan", {"PAID": "paid"}, type=str).PAID)
    assert tags(app.queue.find(result.id)) == ["customer:42", "paid"]
