# SPDX-License-Identifier: MIT
"""A push's guarantees survive later pushes and expire when requested (rules B5, B6, N7). Tested on
every store with every push method."""
from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import closing
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from clients import open_database
from conftest import wait_for
from jobqueue import DuplicateJob, NotFound, Queue, State, WaitTimeout
from stores import KINDS, fresh

Push = Callable[..., str]
WAYS = [("memory", "push"), *((kind, way) for kind in KINDS for way in ("push", "many"))]
WAYS += [(kind, "statement") for kind in KINDS if kind != "redis"]
WAYS += [(kind, "function") for kind in KINDS if kind == "postgres"]
DEBOUNCED: dict[str, Any] = {"unique": "k", "on_duplicate": "replace"}

every_way = pytest.mark.parametrize(("kind", "way"), WAYS)


@pytest.fixture
def dsn(kind: str, folder: Path) -> Iterator[str]:
    yield from ["memory:"] if kind == "memory" else fresh(kind, folder)


@pytest.fixture
def queue(dsn: str) -> Queue:
    return Queue(dsn, dead_retention=0.05)


@pytest.fixture
def push(way: str, dsn: str, queue: Queue) -> Iterator[Push]:
    """push(payload, **options) returns the job id."""

    def in_transaction(payload: Any, **options: Any) -> str:
        if way == "statement":
            row = db.one(*queue.push_statement("a", payload, **options))
        else:
            call = f"SELECT * FROM {dsn.rpartition('schema=')[2]}.jobqueue_push(%s, 'a', %s::jsonb, %s)"
            where = options.pop("queue", "default")
            row = db.one(call, (where, json.dumps(payload), json.dumps(options)))
        db.connection.commit()
        return str(row[0])

    def with_another(payload: Any, **options: Any) -> str:
        return str(queue.push_many([("a", 0, {"queue": "beside"}), ("a", payload, options)])[1])

    queue.migrate()
    if way == "push":
        yield lambda payload, **options: queue.push("a", payload, **options)
    elif way == "many":
        yield with_another
    else:
        with closing(open_database(dsn)) as db:
            yield in_transaction


def drain(queue: Queue) -> list[Any]:
    """Completes each ready job with its payload as the result, and returns the payloads."""
    ran = []
    while job := queue.reserve():
        ran.append(job.payload)
        job.done(job.payload)
    return ran


@every_way
@pytest.mark.parametrize("tracked", [0, 1, 2])
def test_a_job_is_tracked_when_one_of_its_pushes_was(
    queue: Queue, push: Push, tracked: int
) -> None:
    (id,) = {push(n, track=n == tracked, **DEBOUNCED) for n in range(3)}
    assert drain(queue) == [2]
    assert queue.wait(id, 0) == 2


@every_way
def test_a_replaced_job_is_remembered_as_it_asked(queue: Queue, push: Push) -> None:
    """The job's other options come from the last push."""
    first: dict[str, Any] = dict(id="first", idempotent=True, idempotent_for=86400, unique="k")
    queue.push("a", 1, tries=7, timeout=9, **first)
    assert push(2, tries=4, context={"trace": "t"}, **DEBOUNCED) == "first"
    info = queue.find("first")
    assert info and info.context == {"trace": "t"} and "timeout" not in info.options
    assert (info.options["tries"], info.options["idempotent_for"]) == (4, 86400)
    assert drain(queue) == [2]
    assert push(1, **first) == "first"
    assert drain(queue) == []


@every_way
def test_a_follower_keeps_its_promises(queue: Queue, push: Push) -> None:
    push(0, **DEBOUNCED)
    running = queue.reserve()
    assert running
    assert push(1, id="one", idempotent=True, track=True, **DEBOUNCED) == "one"
    assert push(2, id="two", idempotent=True, **DEBOUNCED) == "one"
    assert push(3, **DEBOUNCED) == "one"
    running.done()
    assert wait_for(lambda: drain(queue), "the follower") == [3]
    for id in ("one", "two"):
        assert push(4, id=id, idempotent=True, **DEBOUNCED) == id
        assert queue.wait(id, 0) == 3
    assert queue.stats("default").backlog == 0


@every_way
def test_a_push_that_replaced_can_be_repeated(queue: Queue, push: Push) -> None:
    """A repeated push does not overwrite a later push, run again or use capacity. Its id resolves
    to the job."""
    again = dict(id="again", idempotent=True, track=True, **DEBOUNCED)
    queue.set_capacity("default", 2)
    holder = push(1, **DEBOUNCED)
    assert push(2, **again) == holder
    assert push(3, **DEBOUNCED) == holder
    assert push(2, **again) == "again"
    with pytest.raises(DuplicateJob):
        queue.push("a", id="again")
    info = queue.find("again")
    assert info and (info.id, info.state, info.payload) == (holder, State.READY, 3)
    (alias,) = queue.jobs("default", State.DONE)
    assert alias.id == "again" and alias.payload is None and holder in str(alias.payload_error)
    with pytest.raises(WaitTimeout):
        queue.wait("again", 0)
    push(4)
    assert drain(queue) == [3, 4]
    assert push(2, **again) == "again"
    assert drain(queue) == [] and queue.wait("again", 0) == 3


@every_way
def test_an_alias_leads_to_its_own_job_alone(queue: Queue, push: Push) -> None:
    push(1, id="holder", **DEBOUNCED)
    push(2, id="alias", idempotent=True, **DEBOUNCED)
    assert queue.cancel("alias")
    (dead,) = queue.dead()
    assert dead.id == "holder" and queue.forget("holder") == 1

    def has_a_namesake() -> bool:
        queue.clear("default")
        info = queue.find(push(3, id="holder"))
        return bool(info and info.enqueued_at > dead.enqueued_at)

    wait_for(has_a_namesake, "the next millisecond")
    assert queue.find("alias") is None and not queue.cancel("alias")
    with pytest.raises(NotFound):
        queue.wait("alias", 0)


@every_way
def test_nothing_is_kept_that_nobody_asked_for(queue: Queue, push: Push) -> None:
    push(1, id="holder", unique="k")
    push(2, id="plain", **DEBOUNCED)
    push(3, id="alias", idempotent=True, **DEBOUNCED)
    assert drain(queue) == [3]
    assert [info.id for info in queue.jobs("default", State.DONE)] == ["alias"]


@every_way
@pytest.mark.parametrize(
    "then", [{}, {"queue": "other"}, DEBOUNCED], ids=["same", "other", "keyed"]
)
def test_an_id_is_free_when_its_time_is_over(
    queue: Queue, push: Push, then: dict[str, Any]
) -> None:
    """This holds even if no worker has pruned the old job. The new job inherits nothing from it."""
    hourly = dict(id="hourly", idempotent=True, idempotent_for=0.05)
    push(1, **hourly)
    failing = queue.reserve()
    assert failing
    failing.retry(0, ValueError("once"))
    wait_for(queue.reserve, "the retry").done()

    def is_stored() -> bool:
        push(2, **hourly, **then)
        return queue.stats(then.get("queue", "default")).ready == 1

    wait_for(is_stored, "the id to be free")
    queue.prune()
    info = queue.find("hourly")
    assert info and (info.state, info.payload, info.attempt) == (State.READY, 2, 1)
    assert not info.history and info.last_error is None
    assert queue.jobs("default", State.DONE) == []


@every_way
@pytest.mark.parametrize("becomes", ["job", "alias"])
def test_so_is_that_of_a_dead_job(queue: Queue, push: Push, becomes: str) -> None:
    hourly = dict(id="hourly", idempotent=True, idempotent_for=0.05, **DEBOUNCED)
    push(1, **hourly)
    wait_for(queue.reserve, "the job").fail("no")
    id = push(0, **DEBOUNCED) if becomes == "alias" else "hourly"
    wait_for(lambda: push(2, **hourly) and not queue.dead(), "the id to be free")
    info = queue.find("hourly")
    assert info and (info.id, info.reason, info.died_at) == (id, None, None)
    queue.prune()
    assert drain(queue) == [2]


@pytest.mark.parametrize(("kind", "way"), [("sqlite", "statement"), ("mariadb", "statement")])
def test_deadlines_count_from_the_push_that_gave_them(dsn: str, queue: Queue, push: Push) -> None:
    """Rule E3 for statements that have their own SQL. The driver contract suite covers the rest."""
    push(1, **DEBOUNCED)
    with closing(open_database(dsn)) as db:
        db.one("UPDATE jobqueue_job SET deadline_base = deadline_base - 3600000")
        db.connection.commit()
    push(2, expires=600, **DEBOUNCED)
    assert drain(queue) == [2]


@every_way
def test_cancel_and_progress_were_about_the_old_payload(queue: Queue, push: Push) -> None:
    id = push(1, track=True, **DEBOUNCED)
    job = queue.reserve()
    assert job
    job.progress(50)
    assert queue.cancel(id)
    job.release(60)
    info = queue.find(push(2, **DEBOUNCED))
    assert info and info.progress is None
    assert drain(queue) == [2]


@pytest.mark.parametrize("kind", ["memory", *KINDS])
def test_a_cancelled_job_is_kept_as_long_as_promised(queue: Queue) -> None:
    asked: dict[float, dict[str, Any]] = {
        0.05: {},
        3600: dict(track=True),
        90: dict(id="once", idempotent=True, idempotent_for=90),
    }
    for seconds, options in asked.items():
        id = queue.push("a", **options)
        assert queue.cancel(id)
        info = queue.find(id)
        assert info and info.died_at
        assert info.kept_until == info.died_at + timedelta(seconds=seconds)


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
@pytest.mark.parametrize("end", ["done", "fail"])
def test_an_open_transaction_holds_up_nobody(dsn: str, queue: Queue, end: str) -> None:
    """Rule B8: covers a new unique key, a replaced key and a reused id."""
    hourly: dict[str, Any] = dict(id="hourly", idempotent=True, idempotent_for=0.05)
    queue.push("a", **hourly)
    getattr(queue.reserve(), end)("so it ended")
    queue.push("a", **DEBOUNCED)
    with closing(open_database(dsn)) as db:

        def answer(**options: Any) -> Any:
            return db.one(*queue.push_statement("a", **options))[1]

        wait_for(lambda: answer(**hourly) == "stored", "the id to be free")
        assert answer(**DEBOUNCED) == "replaced"
        assert answer(unique="new", on_duplicate="replace") == "stored"
        queue.push("a")
        for near in "ajlz":
            queue.push("a", id=near, unique=near)
        queue.push("a", queue="other")
        wait_for(lambda: Queue(dsn, dead_retention=60).reserve("other"), "a job").fail("no")
        db.connection.commit()
    assert queue.stats("default").ready == 8
