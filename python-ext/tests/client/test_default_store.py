# SPDX-License-Identifier: MIT
"""Rule B11: without a DSN, only a worker or a migration creates jobqueue.db."""
import asyncio
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from jobqueue import Queue, Worker, task

Call = Callable[[Queue], Any]


@task("mail")
def mail() -> None:
    pass


# A read counts too, because the file that it left would let the next push succeed.
OTHER_CALLS: dict[str, Call] = {
    "push": lambda queue: queue.push("a"),
    "unique": lambda queue: queue.push("a", unique="k"),
    "apush": lambda queue: asyncio.run(queue.apush("a")),
    "push_many": lambda queue: queue.push_many([("a",)]),
    "batch": lambda queue: queue.batch(["a"]),
    "chain": lambda queue: queue.chain(["a"]),
    "signal": lambda queue: queue.signal("id", "go"),
    "schedule": lambda queue: queue.schedule("often", "a", every=60),
    "stats": lambda queue: queue.stats("default"),
    "beside a worker": lambda queue: Worker(queue, tasks=[mail]).queue.push("a"),
}
CREATORS: dict[str, Call] = {
    "migrate": lambda queue: queue.migrate(),
    "reserve": lambda queue: queue.reserve(),
    "run_next": lambda queue: Worker(queue, tasks=[mail]).run_next(),
    "inline": lambda queue: Worker(queue, tasks=[mail], processes=0).run(stop_when_empty=True),
    "pool": lambda queue: Worker(queue, tasks=[mail], processes=2).run(stop_when_empty=True),
}


@pytest.fixture(autouse=True)
def no_dsn(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("JOBQUEUE_DSN", raising=False)


@pytest.mark.parametrize("call", OTHER_CALLS)
def test_other_calls_fail_with_the_remedy(call: str, tmp_path: Path) -> None:
    with Queue() as queue, pytest.raises(ValueError, match="JOBQUEUE_DSN is not set.*migrate"):
        OTHER_CALLS[call](queue)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("creator", CREATORS)
def test_a_refused_producer_succeeds_once_the_file_exists(creator: str) -> None:
    with Queue() as producer, Queue() as other:
        with pytest.raises(ValueError):
            producer.push("a")
        CREATORS[creator](other)
        assert other.find(producer.push("a"))


def test_a_push_creates_the_file_of_a_dsn(tmp_path: Path) -> None:
    with Queue("sqlite:jobqueue.db") as queue:
        queue.push("a")
    assert (tmp_path / "jobqueue.db").exists()
