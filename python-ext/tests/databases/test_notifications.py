# SPDX-License-Identifier: MIT
"""Which pushes send PostgreSQL's NOTIFY, and how workers find the others (rule C7)."""
from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

import pytest

from clients import Database, open_database
from conftest import wait_for
from jobqueue import Queue
from stores import fresh_store

pytestmark = pytest.mark.parametrize("store", ["postgres"])

PUSHES: dict[str, Callable[[Queue], Any]] = {
    "plain": lambda queue: queue.push("a"),
    "delayed": lambda queue: queue.push("a", delay=60),
    "unique": lambda queue: queue.push("a", unique="key"),
    "grouped": lambda queue: queue.push("a", group="g"),
    "bulk": lambda queue: queue.push_many([("a", 1), ("a", 2)]),
    "batch": lambda queue: queue.batch([("a", 1, {"group": "g"}), ("a", 2)]),
}
every_push = pytest.mark.parametrize("kind", PUSHES)
both_connections = pytest.mark.parametrize("connection", ["own", "application"])


class Listener:
    """Is registered for the queue "default" like an idle worker, but fetches nothing."""

    def __init__(self, db: Database, schema: str) -> None:
        self.db, self.channel = db, f"jobqueue_{schema}"
        self.payloads: list[str] = []
        db.connection.autocommit = True
        db.connection.add_notify_handler(lambda received: self.payloads.append(received.payload))
        db.execute(f"LISTEN {self.channel}")
        db.execute(
            f"INSERT INTO {schema}.jobqueue_listener (key, expires_at, queue) "
            "VALUES (1, 1e15, 'default')"
        )

    def received(self) -> list[str]:
        """Notifications arrive in commit order, so all earlier ones precede the listener's own."""
        self.db.execute(f"NOTIFY {self.channel}, 'end'")
        wait_for(lambda: self.db.execute("SELECT 1") and "end" in self.payloads, "the notification")
        return self.payloads[:-1]


@pytest.fixture
def dsn(store: str, directory: Path) -> Iterator[str]:
    yield from fresh_store(store, directory)


@pytest.fixture
def listener(dsn: str, queue: Queue) -> Iterator[Listener]:
    queue.migrate()
    with closing(open_database(dsn)) as database:
        yield Listener(database, dsn.partition("schema=")[2])


@pytest.fixture
def other(dsn: str) -> Iterator[Database]:
    """Another request, whose transaction stays open."""
    with closing(open_database(dsn)) as database:
        yield database


def push(dsn: str, kind: str, connection: str, listen: bool = True) -> None:
    with Queue(dsn, listen=listen) as queue, closing(open_database(dsn)) as database:
        database.insert(1)
        PUSHES[kind](queue if connection == "own" else queue.using(database.connection))
        database.connection.commit()


@every_push
@both_connections
def test_one_open_transaction_notifies_for_a_queue(
    dsn: str, queue: Queue, listener: Listener, other: Database, kind: str, connection: str
) -> None:
    queue.using(other.connection).push("first")
    push(dsn, kind, connection)
    other.connection.commit()
    assert len(listener.received()) == 1


@every_push
@both_connections
def test_a_long_transaction_prevents_no_notification_for_another_queue(
    dsn: str, queue: Queue, listener: Listener, other: Database, kind: str, connection: str
) -> None:
    queue.using(other.connection).push_many(("a", 1, {"queue": f"q{n}"}) for n in range(20))
    push(dsn, kind, connection)
    assert listener.received()


@pytest.fixture
def requests(dsn: str, queue: Queue, listener: Listener) -> Iterator[list[Database]]:
    """Twelve open transactions, each of which has pushed to the queue of its own tenant."""
    with ExitStack() as stack:
        databases = [stack.enter_context(closing(open_database(dsn))) for _ in range(12)]
        for tenant, database in enumerate(databases):
            queue.using(database.connection).push("a", queue=f"tenant-{tenant}")
        yield databases


@every_push
@both_connections
def test_three_open_transactions_notify_for_all_queues(
    dsn: str, listener: Listener, requests: list[Database], kind: str, connection: str
) -> None:
    """Only the commits that carry a notification wait for each other."""
    push(dsn, kind, connection)
    for request in requests:
        request.connection.commit()
    queues = [payload.split()[-1] for payload in listener.received()]
    assert queues == ["tenant-0", "tenant-1", "tenant-2"]


def test_a_push_notifies_again_once_one_of_them_has_ended(
    dsn: str, listener: Listener, requests: list[Database]
) -> None:
    requests[1].connection.rollback()
    push(dsn, "plain", "application")
    assert len(listener.received()) == 1


@every_push
def test_a_long_transaction_keeps_to_one_of_the_three_locks(
    dsn: str, queue: Queue, listener: Listener, requests: list[Database], kind: str
) -> None:
    """It could otherwise take the others as they become free, and silence every queue."""
    for ended in (requests[1], requests[0]):
        ended.connection.rollback()
        PUSHES[kind](queue.using(requests[2].connection))
    queue.using(requests[0].connection).push("a", queue="mail")
    requests[0].connection.commit()
    assert [payload.split()[-1] for payload in listener.received()] == ["mail"]


@every_push
@both_connections
def test_listen_false_sends_nothing(
    dsn: str, listener: Listener, kind: str, connection: str
) -> None:
    push(dsn, kind, connection, listen=False)
    assert listener.received() == []


def test_a_released_job_is_announced_despite_an_open_push(
    queue: Queue, listener: Listener, other: Database
) -> None:
    queue.using(other.connection).push("first")
    queue.push("a")
    job = queue.reserve()
    assert job
    job.release()
    assert len(listener.received()) == 1


def test_many_queues_do_not_fill_the_lock_table(queue: Queue, other: Database) -> None:
    queue.using(other.connection).push_many(("a", 1, {"queue": f"q{n}"}) for n in range(2000))
    locks = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()"
    assert 0 < other.execute(locks)[0] <= 1024 + 1
