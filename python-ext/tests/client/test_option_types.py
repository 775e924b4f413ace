# SPDX-License-Identifier: MIT
"""Options of the wrong type are rejected with the option name, the expected type and the actual
type. They never fall back to a default silently (rule G1).
"""
from __future__ import annotations

from typing import Any

import pytest

from bulk import incomplete_push
from jobqueue import Queue, Task, Worker, task

BOOL, NUMBER, STRING = "true or false", "a number", "a string"
LIST = "a string or a list of strings"
BACKOFF = "a number, a string or a list of numbers"
TIME = "a number, a string or a time"


@pytest.mark.parametrize(
    ("option", "value", "expected", "actual"),
    [
        ("track", "no", BOOL, "str"),
        ("track", 1, BOOL, "int"),
        ("idempotent", "yes", BOOL, "str"),
        ("unique", 5, STRING, "int"),
        ("group", True, STRING, "bool"),
        ("unique", ["a"], STRING, "list"),
        ("queue", 3, STRING, "int"),
        ("on_duplicate", 3, STRING, "int"),
        ("id", 7, STRING, "int"),
        ("priority", "3", NUMBER, "str"),
        ("tries", True, NUMBER, "bool"),
        ("delay", [1], NUMBER, "list"),
        ("backoff", True, BACKOFF, "bool"),
        ("at", True, TIME, "bool"),
        ("expires", [1], TIME, "list"),
    ],
)
def test_push_options(queue: Queue, option: str, value: Any, expected: str, actual: str) -> None:
    message = f"{option}: expected {expected}, got {actual}"
    options: dict[str, Any] = {option: value}
    with pytest.raises(TypeError) as caught:
        queue.push("never", None, **options)
    assert str(caught.value) == message
    results = incomplete_push(queue, [("never", None, options), ("stored", None)])
    assert str(results[0]) == message and isinstance(results[1], str)
    assert queue.stats("default").ready == 1
    if option not in ("at", "id", "idempotent"):  # @task accepts and validates the others
        with pytest.raises(TypeError, match=option):
            declared: Task[..., Any] = task("never", **options)(lambda: None)
            declared.push(queue)


@pytest.mark.parametrize(
    ("option", "value", "expected", "actual"),
    [
        ("once", "no", BOOL, "str"),
        ("stop_when_empty", "false", BOOL, "str"),
        ("stop_when_empty", 0, BOOL, "int"),
        ("name", 5, STRING, "int"),
        ("errors", 3, STRING, "int"),
        ("processes", "0", NUMBER, "str"),
        ("prefetch", "3", NUMBER, "str"),
        ("prefetch", "many", NUMBER, "str"),
        ("dont_retry", 5, LIST, "int"),
    ],
)
def test_worker_options(queue: Queue, option: str, value: Any, expected: str, actual: str) -> None:
    with pytest.raises(TypeError) as caught:
        Worker(queue, **{option: value})
    assert str(caught.value) == f"{option}: expected {expected}, got {actual}"


@pytest.mark.parametrize(
    ("option", "value", "expected", "actual"),
    [
        ("migrate", "no", BOOL, "str"),
        ("read_timeout", "3", NUMBER, "str"),
        ("queue", 5, STRING, "int"),
    ],
)
def test_connection_options(option: str, value: Any, expected: str, actual: str) -> None:
    with pytest.raises(TypeError) as caught:
        Queue("sqlite:never.db", **{option: value})
    assert str(caught.value) == f"{option}: expected {expected}, got {actual}"


def test_accepted_types(queue: Queue) -> None:
    queue.push("a", None, track=False, unique="5", backoff="10,60", at="2030-01-01T00:00:00Z")
    queue.push("a", None, id="x", idempotent=True, delay=600.5, backoff=[1, 2.5], expires=6000)
    Worker(queue, prefetch="auto", once=True, dont_retry=[KeyError, "shop.NoStock"])
    Worker(queue, prefetch=3, dont_retry="KeyError")
    assert queue.stats("default").delayed == 2


def test_boolean_arguments(queue: Queue) -> None:
    """Without type checks, retry(all="no") would retry every dead job."""
    calls: list[tuple[str, Any]] = [
        ("all", lambda: queue.retry(all="no")),  # type: ignore[arg-type]
        ("all", lambda: queue.delete(all="no")),  # type: ignore[arg-type]
        ("dry_run", lambda: queue.delete(all=True, dry_run="yes")),  # type: ignore[arg-type]
        ("dry_run", lambda: queue.cancel(all=True, dry_run=0)),  # type: ignore[arg-type]
        ("hard", lambda: queue.cancel("x", hard="no")),  # type: ignore[arg-type]
    ]
    for name, call in calls:
        with pytest.raises(TypeError, match=f"{name}: expected True or False, got (str|int)"):
            call()


INTEGER = "an integer"
STRINGS = "a string or an iterable of strings"


@pytest.mark.parametrize(
    ("call", "argument", "expected"),
    [
        (lambda q: q.find(5), "id", STRING),
        (lambda q: q.cancel(name=5), "name", STRING),
        (lambda q: q.wait(5, 1), "id", STRING),
        (lambda q: q.stats(5), "queue", STRING),
        (lambda q: q.pause(5), "queue", STRING),
        (lambda q: q.resume(5), "queue", STRING),
        (lambda q: q.clear(5), "queue", STRING),
        (lambda q: q.set_capacity(5, 1), "queue", STRING),
        (lambda q: q.jobs(5, "ready"), "queue", STRING),
        (lambda q: q.jobs("a", 5), "state", STRING),
        (lambda q: q.jobs("a", "ready", after=5), "after", STRING),
        (lambda q: q.jobs(state="dead", queue=5), "queue", STRING),
        (lambda q: q.jobs(state="dead", name=5), "name", STRING),
        (lambda q: q.jobs(state="dead", after=5), "after", STRING),
        (lambda q: q.retry(reason=5), "reason", STRING),
        (lambda q: q.retry(5), "ids", STRINGS),
        (lambda q: q.retry([5]), "ids", STRING),
        (lambda q: q.delete(5), "ids", STRINGS),
        (lambda q: q.reserve(5), "queues", STRINGS),
        (lambda q: q.reserve([5]), "queues", STRING),
        (lambda q: Worker(q).run(5), "queues", STRINGS),
        (lambda q: Worker(q).run_next(5), "queues", STRINGS),
        (lambda q: Worker(q).handle(5, lambda job, payload: None), "name", STRING),
        (lambda q: Worker(q, tasks=5), "tasks", "an iterable of tasks"),
        (lambda q: Worker(5), "queue", "a jobqueue.Queue"),
    ],
)
def test_string_and_object_arguments(queue: Queue, call: Any, argument: str, expected: str) -> None:
    with pytest.raises(TypeError) as caught:
        call(queue)
    assert str(caught.value) == f"{argument}: expected {expected}, got int"


@pytest.mark.parametrize(
    ("call", "argument"),
    [
        (lambda q: q.stats("a", minutes="x"), "minutes"),
        (lambda q: q.stats("a", minutes="x"), "minutes"),
        (lambda q: q.set_capacity("a", "x"), "n"),
        (lambda q: q.jobs("a", "ready", "x"), "limit"),
        (lambda q: q.jobs(state="dead", limit="x"), "limit"),
        (lambda q: Worker(q).handle("a", lambda job, payload: None, "x"), "version"),
    ],
)
def test_integer_arguments(queue: Queue, call: Any, argument: str) -> None:
    with pytest.raises(TypeError) as caught:
        call(queue)
    assert str(caught.value) == f"{argument}: expected {INTEGER}, got str"


def test_message_uses_the_public_class_name() -> None:
    with pytest.raises(TypeError, match="^queue: expected a jobqueue.Queue, got str$"):
        Worker("sqlite:x.db")  # type: ignore[arg-type]


def test_integers_out_of_range(queue: Queue) -> None:
    for call in (
        lambda: queue.stats("a", 10**30),
        lambda: queue.set_capacity("a", 10**30),
        lambda: queue.set_capacity("a", -(10**30)),
        lambda: queue.jobs("a", "ready", 10**30),
        lambda: Worker(queue).handle("a", lambda job, payload: None, 2**31),
    ):
        with pytest.raises(ValueError, match="must be"):
            call()
