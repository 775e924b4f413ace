# SPDX-License-Identifier: MIT
"""The history keeps no readable text of a done job's arguments (rule P6)."""
import hashlib
import json
from datetime import UTC, datetime

import pytest
from store_dump import dump_store
from stores import STORES, fresh_store

from jobqueue import Dashboard, Queue, Worker

HIDDEN = "(hidden)"
ADDRESS = "Ada@example.com"
UUID_TEXT, ULID = "9f1c0e7a-b55d-4c21-8000-0123456789ab", "01JGZ3V8N5QW2K7R4T6Y9XBCDE"


@pytest.fixture(params=STORES)
def dsn(request, directory):
    yield from fresh_store(request.param, directory)


def digest(text):
    return f"(hidden {hashlib.sha256(text.encode().lower()).hexdigest()[:8]})"


def complete(queue, *payloads, **options):
    ids = [queue.push("a", payload, **options) for payload in payloads]
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("a", lambda job, payload: None)
    worker.run(stop_when_empty=True)
    return ids


def completed(*payloads):
    queue = Queue("memory:")
    complete(queue, *payloads)
    return queue


def kept(name, value):
    [job] = completed({name: value}).jobs()
    return job.arguments[name]


@pytest.mark.parametrize(
    "name, value",
    [
        ("customer", 42),
        ("customer", "42"),
        ("rate", 1.5),
        ("is_paid", True),
        ("coupon_code", None),
        ("note", ""),
        ("max_tokens", 900),
        ("otp_id", 7),
        ("order", UUID_TEXT),
        ("order", ULID),
        ("charge_id", "ch_3MxYz"),
        ("invoiceIds", ["INV-1", "INV-2"]),
    ],
)
def test_numbers_and_ids_are_kept(name, value):
    assert kept(name, value) == value


@pytest.mark.parametrize(
    "name, value",
    [
        ("to", ADDRESS),
        ("phone", "15555550123"),
        ("url", "https://shop.example/login/42?signature=9c1f0e7a"),
        ("text", "Grüße, ÄDA"),
        ("text", "abcdefghijklmnopqrstuvwxyz"),
        ("text", "x" * 128),
        ("paid", "yes"),
        ("email_id", ADDRESS),
        ("session_id", "k3Jx9QpLw7"),
        ("session", UUID_TEXT),
    ],
)
def test_other_text_becomes_a_digest(name, value):
    assert kept(name, value) == digest(value)
    assert kept(name, [value, 7]) == [digest(value), 7]


def test_time_becomes_a_digest_that_selects_the_job():
    queue = completed({"born": datetime(1990, 1, 2, tzinfo=UTC)})
    [job] = queue.jobs(arg="born=1990-01-02T00:00:00Z")
    assert job.arguments == {"born": digest("1990-01-02T00:00:00Z")}


def test_key_that_is_data_is_left_out():
    [job] = completed({"scores": {ADDRESS: 3, "Ada Lovelace": 4, "total": 7}}).jobs()
    assert job.arguments == {"scores.total": 7}


def test_long_text_leaves_no_digest():
    assert kept("text", "x" * 129) == HIDDEN


@pytest.mark.parametrize("value", ["493817", 493817, UUID_TEXT])
@pytest.mark.parametrize(
    "name", ["code", "smsCode", "passcode", "backup_codes", "PIN", "card_pin", "password", "token"]
)
def test_code_or_credential_leaves_no_digest(name, value):
    queue = completed({name: value})
    assert [job.arguments for job in queue.jobs()] == [{name: HIDDEN}]
    assert queue.jobs(arg=f"{name}={value}") == queue.jobs(search=str(value)) == []


@pytest.mark.parametrize("padding", [b"", b"x" * 5000], ids=["small", "large"])
@pytest.mark.parametrize("options", [{}, {"id": "once", "idempotent": True}], ids=["plain", "once"])
def test_store_has_no_text_of_a_done_job(queue, dsn, padding, options):
    complete(queue, {"customer": 42, "to": ADDRESS, "file": padding}, **options)
    assert ADDRESS.encode() not in dump_store(dsn)
    assert [job.arguments for job in queue.jobs()] == [{"customer": 42, "to": digest(ADDRESS)}]


@pytest.mark.parametrize("selector", [{"arg": "to=ada@example.com"}, {"search": "ADA@example.com"}])
def test_whole_value_finds_and_erases_the_job(queue, selector):
    *ids, other = complete(queue, {"to": ADDRESS}, {"to": ["x", ADDRESS]}, {"to": "n" + ADDRESS})
    assert sorted(job.id for job in queue.jobs(**selector)) == sorted(ids)
    assert queue.delete(state="any", **selector) == 2
    assert [job.id for job in queue.jobs()] == [other]


@pytest.mark.parametrize("text", ["@example.com", "hidden", digest(ADDRESS)[8:16], digest(ADDRESS)])
def test_neither_a_part_nor_the_mask_finds_the_job(text):
    queue = completed({"to": ADDRESS, "password": "x"})
    assert queue.jobs(search=text) == queue.jobs(arg=f"to={text}") == []


def test_breakdown_leaves_digests_out():
    queue = completed(*[{"customer": 42, "to": ADDRESS, "pin": 1}] * 2)
    body = Dashboard(queue).handle("GET", "/api/breakdown?state=done", "/", "", "", b"")[2]
    values = json.loads(body)["values"]
    assert [each["value"] for each in values if each["field"] == "arg"] == ["customer=42"]


@pytest.mark.parametrize(
    "others",
    [
        {f"line{i}": "a text" for i in range(300)},
        {f"n{i}": i + 1000 for i in range(150)} | {"users": [ADDRESS] * 999},
        {f"list{i}": [f"user{n}@example.com" for n in range(500)] for i in range(9)},
        {"quantities": {f"article{i}": i for i in range(999)}},
        {"lines": {f"article{i}": "a text" for i in range(999)}},
        {f"rate{i}": i / 7 for i in range(300)},
    ],
    ids=["texts", "numbers", "lists", "nested numbers", "nested texts", "floats"],
)
def test_many_arguments_do_not_displace_the_customer(others):
    queue = completed({"to": ADDRESS, **others, "customer": 42})
    assert len(queue.jobs(arg="customer=42")) == len(queue.jobs(arg=f"to={ADDRESS}")) == 1


def test_nested_id_is_kept_before_texts():
    queue = completed({f"line{i}": "a text" for i in range(300)} | {"order": {"customer": 42}})
    assert len(queue.jobs(arg="order.customer=42")) == 1
