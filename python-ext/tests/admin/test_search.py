# SPDX-License-Identifier: MIT
"""The text search of filters. Checks rule F8."""
from __future__ import annotations

import base64
import json
import pickle
from collections.abc import Callable
from typing import Any

import pytest

from jobqueue import Job, Queue, Worker

ADA = "ada@example.com"


def finds(text: str, payload: Any, **options: Any) -> bool:
    queue = Queue("memory:")
    queue.push("mail", payload, **options)
    return bool(queue.jobs(search=text))


@pytest.mark.parametrize(
    "template",
    ["{}", "Sent to {}.", "<{}>", "'{}'", "to={}&a", "“{}”", "发给{}的", r"Hi\n{}", "{}, b"],
)
def test_an_address_is_found_between_punctuation(template: str) -> None:
    assert finds(ADA, template.format(ADA.upper()))


@pytest.mark.parametrize(
    "template",
    ["{}.au", "{}pany", "{}-x.net", "n{}", "x.{}", "x+{}", "x_{}", "x-{}", "d'{}", "é{}"],
)
def test_an_address_is_not_found_in_a_longer_one(template: str) -> None:
    assert not finds(ADA, template.format(ADA))


@pytest.mark.parametrize("text", ["421", "a42f", "42.5", "10.0.0.42", "10:42:07", 'a:1:{s:42:"'])
def test_a_number_is_not_found_in_another_value(text: str) -> None:
    assert not finds("42", text)


def serialize(text: str) -> str:
    return f'O:4:"Mail":1:{{s:5:"\0*\0to";s:{len(text.encode())}:"{text}";}}'


def add_slashes(text: str) -> str:
    return text.replace('"', r"\"").replace("'", r"\'").replace("\0", r"\0")


ENVELOPES: dict[str, Callable[[str], Any]] = {
    "laravel": lambda text: json.dumps({"command": serialize(text)}).replace("/", r"\/"),
    "symfony": lambda text: add_slashes(serialize(text)),
    "symfony-binary": lambda text: base64.b64encode(add_slashes(serialize(text)).encode()).decode(),
    "nested-json": lambda text: json.dumps([json.dumps({"to": text})]),
    "pickle": lambda text: pickle.dumps([text.ljust(70)], protocol=4),
}


@pytest.mark.parametrize("encoding", ENVELOPES)
def test_an_envelope_is_decoded(encoding: str) -> None:
    envelope = ENVELOPES[encoding](f"zoé@example.com\n{ADA} o'neil@example.com files/7")
    payload = {"$arguments": {}, "envelope": envelope}
    for text in "zoé@example.com", ADA, "o'neil@example.com", "files/7":
        assert finds(text, payload), text
    for text in "zo", f"n{ADA}", "neil@example.com":
        assert not finds(text, payload), text


def test_a_short_number_is_searched_in_the_arguments_but_not_in_the_envelope() -> None:
    payload = {"$arguments": {"customer": 42}, "envelope": '{"limit": [60], "phone": 5550123}'}
    texts = ["42", '"customer":42', "5550123", "60", "[60"]
    assert [text for text in texts if finds(text, payload)] == texts[:3]


def test_a_sensitive_entry_is_not_searched() -> None:
    assert not finds(ADA, {"to": ADA}, sensitive=["to"])


def test_every_stored_field_is_searched(queue: Queue) -> None:
    def handle(job: Job, payload: None) -> None:
        job.step("look-up", lambda: "in-step")
        if job.attempt == 1:
            job.log("in-log")
            raise ValueError("in-first-error")
        job.progress(50, "in-progress")
        job.fail("in-last-error")

    id = queue.push("in.name", unique="in-key", context={"user": "in-context"}, tries=2, backoff=0)
    queue.signal(id, "unused", "in-signal")
    Worker(queue, processes=0, output="quiet").handle("in.name", handle).run(stop_when_empty=True)
    fields = "step log first-error progress last-error key context signal".split()
    assert [field for field in fields if not queue.jobs(search=f"in-{field}")] == []
    assert queue.jobs(search="name") and not queue.jobs(search="in-nothing")


@pytest.fixture
def failed_twice(queue: Queue) -> Queue:
    def handle(job: Job, payload: str) -> None:
        job.log("logged")
        if job.attempt == 1:
            raise TimeoutError("no answer from api.crm.example")
        raise PermissionError(f"order 421 of n{ADA} is unauthorized")

    name = "laravel:shop.sync_contacts_v21"
    queue.push(name, "Adamson", tags=["premium"], tries=2, backoff=0)
    Worker(queue, processes=0, output="quiet").handle(name, handle).run(stop_when_empty=True)
    return queue


@pytest.mark.parametrize("text", ["contact", "timeout", "crm.example", "Permission", "authoriz"])
def test_a_part_of_the_name_or_of_any_error_is_found(failed_twice: Queue, text: str) -> None:
    assert failed_twice.jobs(search=text)


@pytest.mark.parametrize("text", ["Adams", "prem", "logg", "rave"])
def test_a_part_of_another_field_is_not_found(failed_twice: Queue, text: str) -> None:
    assert not failed_twice.jobs(search=text)


@pytest.mark.parametrize("text", ["42", "order 42", "contacts_v2", ADA])
def test_a_number_or_address_is_never_found_as_a_part(failed_twice: Queue, text: str) -> None:
    assert not failed_twice.jobs(search=text)
