# SPDX-License-Identifier: MIT
"""Task arguments that need pydantic or Python 3.14; see python-ext/tests/tasks/test_arguments.py.

This file relies on deferred annotations, so it must not import `annotations` from __future__.
"""
from dataclasses import dataclass
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from typing import TYPE_CHECKING, Any, NamedTuple, NotRequired, TypedDict
from uuid import UUID, uuid4

import pytest
from pydantic import BaseModel, ConfigDict, Field, HttpUrl, RootModel, SecretStr

from jobqueue import Job, PayloadError, Queue, Task, Worker, task

if TYPE_CHECKING:
    from collections.abc import Sequence
    from fractions import Fraction

DAY, NOW = date(2020, 1, 2), datetime(2020, 1, 2, tzinfo=timezone.utc)


class Mode(Enum):
    DRY = "dry"


class Line(BaseModel):
    model_config = ConfigDict(strict=True, frozen=True)
    unit_price: Decimal = Field(alias="unitPrice", gt=0)
    mode: Mode = Mode.DRY


class Invoice(BaseModel):
    key: UUID = Field(default_factory=uuid4)
    lines: list[Line]
    due: date = DAY
    sent: datetime = NOW
    grace: timedelta = timedelta(hours=1)
    tags: set[str] = {"b", "a"}
    scan: bytes = b"\xff"
    link: HttpUrl = HttpUrl("https://example.com/")


class Login(BaseModel):
    password: SecretStr


def result_of(handler: Task[..., Any], *arguments: Any) -> Any:
    """Runs the task through a queue, and returns what its function returned."""
    queue, results = Queue("memory:"), []
    handler.push(queue, *arguments)
    worker = Worker(queue, processes=0)
    worker.handle(handler.name, lambda job, payload: results.append(handler.run(job, payload)))
    assert worker.run_next() and results
    return results[0]


@task("send")
def send(invoice: Invoice | None, days: RootModel[list[date]] | None = None) -> Any:
    return invoice, days


def test_model_is_stored_as_a_map_and_rebuilt() -> None:
    invoice = Invoice(lines=[Line(unitPrice=Decimal("1.10"))])
    assert send.message(invoice)[1]["invoice"] == {
        "key": str(invoice.key),
        "lines": [{"unit_price": "1.10", "mode": "dry"}],
        "due": "2020-01-02",
        "sent": NOW,
        "grace": 3600.0,
        "tags": ["a", "b"],
        "scan": b"\xff",
        "link": "https://example.com/",
        "$py:unset": ["key", "due", "sent", "grace", "tags", "scan", "link", "lines.0.mode"],
    }
    days = RootModel[list[date]]([DAY])
    assert result_of(send, invoice, days) == (invoice, days)


class Patch(BaseModel):
    model_config = ConfigDict(extra="forbid")
    name: str = None
    email: str | None = None
    key: UUID = Field(default_factory=uuid4)
    seen: list[datetime] = []
    children: dict[int, list[Patch]] = {}


def test_unset_fields_stay_unset_and_keep_their_values() -> None:
    @task("update")
    def update(patches: RootModel[list[Patch]], patch: Patch) -> Any:
        return patches.root[0], patch

    patch = Patch(email=None, children={1: [Patch(name="Ada")]})
    patch.seen.append(datetime(2020, 1, 2))
    for received in result_of(update, RootModel[list[Patch]]([patch]), patch):
        assert received.model_dump(exclude_unset=True) == patch.model_dump(exclude_unset=True)
        assert received.model_dump() == patch.model_dump()


def test_invalid_model_is_undecodable() -> None:
    queue = Queue("memory:")
    queue.push("send", {"invoice": {"lines": [{"unit_price": "-1"}]}})
    Worker(queue, tasks=[send], processes=0).run_next()
    (dead,) = queue.jobs(state="dead")
    assert dead.reason == "undecodable" and "payload.invoice.lines.0.unit_price" in str(
        dead.last_error
    )


def test_push_rejects_a_dict_and_a_model_that_would_change() -> None:
    @task("login")
    def login(login: Login) -> None:
        pass

    with pytest.raises(PayloadError, match="payload.login: .* expects Login, got dict"):
        login.message({"password": "secret"})
    with pytest.raises(PayloadError, match="payload.login.password: .* SecretStr"):
        login.message(Login(password="secret"))


def test_names_imported_only_for_type_checkers() -> None:
    @task("notify")
    def notify(job: Job, days: Sequence[date], share: Fraction | None = None) -> Fraction:
        return days

    assert result_of(notify, [DAY]) == [DAY]
    with pytest.raises(TypeError, match='parameter "share": .*TYPE_CHECKING'):
        notify.message([], 1)


def test_local_classes_defined_after_the_task() -> None:
    @task("plant")
    def plant(tree: Tree | None) -> Any:
        return tree

    class Leaf(NamedTuple):
        days: Sequence[date]

    class Label(TypedDict):
        leaf: Leaf
        mode: NotRequired[Mode]

    @dataclass
    class Tree:
        children: Sequence[Tree]
        label: Label

    tree = Tree([Tree([], {"leaf": Leaf([])})], {"leaf": Leaf([DAY]), "mode": Mode.DRY})
    assert repr(result_of(plant, tree)) == repr(tree)


def test_type_statement() -> None:
    # The `type` statement is in a string because the project's formatter cannot parse it.
    names: dict[str, Any] = {}
    exec("type Nested[T] = T | list[Nested[T]]", names)
    nested = names["Nested"]

    @task("nest")
    def nest(days: nested[date]) -> Any:
        return days

    assert result_of(nest, [DAY, [DAY]]) == [DAY, [DAY]]
