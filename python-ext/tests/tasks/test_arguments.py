# SPDX-License-Identifier: MIT
"""A task's arguments arrive as the types that it declares, or are rejected (rule A3)."""
from __future__ import annotations

import sys
from collections import OrderedDict, deque
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import InitVar, dataclass, field
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, Flag, StrEnum
from pathlib import Path, PurePath, PurePosixPath
from typing import (
    TYPE_CHECKING,
    Annotated,
    Any,
    Generic,
    Literal,
    NamedTuple,
    NewType,
    NotRequired,
    Optional,
    TypedDict,
    TypeVar,
    Union,
    Unpack,
)
from uuid import UUID

import pytest

from jobqueue import Job, PayloadError, Queue, Task, Worker, register_type, task
from jobqueue._arguments.converters import builder

if TYPE_CHECKING:
    from collections.abc import Collection
    from fractions import Fraction

T = TypeVar("T")
UserId = NewType("UserId", UUID)
Nested = Union[Decimal, list["Nested"]]
KEY, KEY_TEXT = UUID(int=1), "00000000-0000-0000-0000-000000000001"
DAY, NOW = date(2020, 1, 2), datetime(2020, 1, 2, 3, 4, 5, 6, timezone.utc)


class Mode(Enum):
    DRY = "dry"
    SIZE = (1, 2)


class Colour(StrEnum):
    RED = "red"


class Access(Flag):
    READ = 1
    WRITE = 2


@dataclass(frozen=True)
class Line:
    price: Decimal
    mode: Mode = Mode.DRY

    def __post_init__(self) -> None:
        if self.price < 0:
            raise ValueError("negative price")


class SpecialLine(Line):
    pass


@dataclass
class Tree:
    children: list[Tree]
    seen: date | None = field(init=False, default=None)


@dataclass
class Box(Generic[T]):
    item: T


@dataclass
class KeyBox(Box[UUID]):
    pass


@dataclass
class Salted:
    salt: InitVar[str]


class Point(NamedTuple):
    day: date
    y: int = 0


class Filter(TypedDict):
    day: date
    mode: NotRequired[Mode]


class Card(TypedDict):
    kind: Literal["card"]
    reference: str


class Transfer(TypedDict):
    kind: Literal["transfer"]
    reference: UUID


def declaring(annotation: Any) -> tuple[Task[..., None], list[Any]]:
    """Returns a task with one parameter of this type, and the list of values that it receives."""
    received: list[Any] = []

    def function(value):  # type: ignore[no-untyped-def]
        received.append(value)

    function.__annotations__["value"] = annotation
    return task("t")(function), received


def run(queue: Queue, handler: Task[..., Any]) -> None:
    assert Worker(queue, tasks=[handler], processes=0, tries=3).run_next()


@pytest.fixture
def queue() -> Queue:
    return Queue("memory:")


def seen_tree() -> Tree:
    tree = Tree([Tree([])])
    tree.seen = DAY
    return tree


@pytest.mark.parametrize(
    ("annotation", "value", "stored"),
    [
        (Mode, Mode.DRY, "dry"),
        (Mode, Mode.SIZE, [1, 2]),
        (Access, Access.READ | Access.WRITE, 3),
        (UUID, KEY, KEY_TEXT),
        (UserId, KEY, KEY_TEXT),
        (Decimal, Decimal("1.10"), "1.10"),
        (Decimal, Decimal("1E-8"), "0.00000001"),
        (Annotated[date, "due"], DAY, "2020-01-02"),
        (datetime, NOW, NOW),
        (time, time(3, 4, 5, 6), "03:04:05.000006"),
        (timedelta, timedelta(days=1, microseconds=1), 86400.000001),
        (Line, Line(Decimal(2)), {"price": "2", "mode": "dry"}),
        (Tree, seen_tree(), {"children": [{"children": [], "seen": None}], "seen": "2020-01-02"}),
        (Box[date], Box(DAY), {"item": "2020-01-02"}),
        (KeyBox, KeyBox(KEY), {"item": KEY_TEXT}),
        (Point, Point(DAY), {"day": "2020-01-02", "y": 0}),
        (Filter, {"day": DAY}, {"day": "2020-01-02"}),
        (set[int], {8, 1}, [1, 8]),
        (frozenset, frozenset("a"), ["a"]),
        (deque[Mode], deque([Mode.DRY]), ["dry"]),
        (tuple, (1, "a"), [1, "a"]),
        (tuple[()], (), []),
        (tuple[Mode, ...], (Mode.DRY,), ["dry"]),
        (tuple[int, date], (1, DAY), [1, "2020-01-02"]),
        (Mapping[UUID, Sequence[Mode]], {KEY: [Mode.DRY]}, {KEY_TEXT: ["dry"]}),
        (OrderedDict[str, int], OrderedDict(b=1, a=2), {"b": 1, "a": 2}),
        (Literal["a", Mode.DRY], Mode.DRY, "dry"),
        (Optional[Mode], None, None),
        (Optional["Mode"], Mode.DRY, "dry"),
        (float | int, 1, 1),
        (UUID | str, KEY, KEY_TEXT),
        (UUID | str, "other", "other"),
        (bytes | str, "a", "a"),
        (dict[str, int] | list[int], [], []),
        (
            Card | Transfer,
            {"kind": "transfer", "reference": KEY},
            {"kind": "transfer", "reference": KEY_TEXT},
        ),
        (Nested, [Decimal(1), [Decimal(2)]], ["1", ["2"]]),
        ("Collection[date]", [DAY], ["2020-01-02"]),  # imported only for type checkers
        (Any, {"a": [1]}, {"a": [1]}),
        (Path, Path("a.pdf"), "a.pdf"),
        (PurePosixPath, PurePosixPath("/a"), "/a"),
        (datetime | None, datetime(2020, 1, 2), "2020-01-02T00:00:00"),
        (date | datetime, datetime(2020, 1, 2), "2020-01-02T00:00:00"),
        # A tag gives the type where the annotation does not.
        (dict, {1: [DAY, NOW]}, {1: [{"$py:date": "2020-01-02"}, NOW]}),
        (list, [datetime(2020, 1, 2)], [{"$py:datetime": "2020-01-02T00:00:00"}]),
        (Any, [Path("a"), KEY], [{"$py:Path": "a"}, {"$py:UUID": KEY_TEXT}]),
        (Any, {"$py:date": "text"}, {"$py:dict": ["$py:date", "text"]}),
        (Any, {"$py:dict": Decimal(1)}, {"$py:dict": ["$py:dict", {"$py:Decimal": "1"}]}),
        (str | UUID, KEY, {"$py:UUID": KEY_TEXT}),
        (Path | str, Path("a"), {"$py:Path": "a"}),
        (Path | str, "a", "a"),
        (datetime | str, "2020-01-02", "2020-01-02"),
    ],
)
def test_round_trip(queue: Queue, annotation: Any, value: Any, stored: Any) -> None:
    handler, received = declaring(annotation)
    info = queue.find(handler.push(queue, value))
    assert info is not None and repr(info.payload) == repr({"value": stored})
    run(queue, handler)
    assert received == [value] and type(received[0]) is type(value)
    # Unlike ==, repr() also compares the types of nested values. Sets are exempt because their
    # order can differ.
    assert isinstance(value, set) or repr(received[0]) == repr(value)


@pytest.mark.parametrize(
    ("annotation", "stored", "value"),
    [
        (float, 1, 1.0),
        (bytes, "é", "é".encode()),
        (Decimal, 5, Decimal(5)),
        (dict[str, int], [], {}),
        (dict[str, int], {7: 1}, {"7": 1}),
        (dict[int, int], {"7": 1}, {7: 1}),
        (dict[int, str], ["a"], {0: "a"}),
        (Point, ["2020-01-02"], Point(DAY)),
        (Line, {"price": "1"}, Line(Decimal(1))),
    ],
)
def test_forms_from_php_and_json(queue: Queue, annotation: Any, stored: Any, value: Any) -> None:
    handler, received = declaring(annotation)
    queue.push("t", {"value": stored})
    run(queue, handler)
    assert repr(received) == repr([value])


def endless_tree() -> Tree:
    tree = Tree([])
    tree.children.append(tree)
    return tree


@pytest.mark.parametrize(
    ("annotation", "value", "path", "message"),
    [
        (int, "7", "", "expects int, got str"),
        (int, True, "", "expects int, got bool"),
        (int, None, "", "expects int, got None"),
        (float, 2**53 + 1, "", "expects float, got int"),
        (Mode, "dry", "", "expects Mode, got str"),
        (Decimal, 1.1, "", "expects Decimal, got float"),
        (date, NOW, "", "expects date, got datetime"),
        (timedelta, timedelta.max, "", "microseconds would be lost"),
        (Line, SpecialLine(Decimal(1)), "", "expects Line, got SpecialLine"),
        (list[Box[int]] | None, [Box("1")], ".0.item", "expects int, got str"),
        (list[int], [1, True], ".1", "expects int, got bool"),
        (dict[str, int], {"a": 1, "b": True}, ".b", "expects int, got bool"),
        (dict[str, int], {"a": 1, 2: 1}, ".2", "expects str, got int"),
        (Sequence[str], "abc", "", "expects Sequence[str], got str"),
        (Iterable[int], iter([1]), "", "pass a list"),
        (tuple[int, int], (1,), "", "length 1"),
        (set, {(1, 2)}, ".0", "got tuple"),
        (dict[tuple[int], int], {(1,): 1}, ".(1,)", "string or an integer"),
        (Filter, {}, "", '"day" is missing'),
        (Literal[1], True, "", "expects Literal[1], got bool"),
        (int | None, "7", "", "expects int | None, got str"),
        (UUID | str, KEY_TEXT, "", "would arrive as UUID"),
        (str | Colour, Colour.RED, "", "would arrive as str"),
        (list[int] | set[int], {1}, "", "would arrive as list[int]"),
        (Tree, endless_tree(), "", "contains itself"),
    ],
)
def test_push_rejects_a_mismatch(
    queue: Queue, annotation: Any, value: Any, path: str, message: str
) -> None:
    with pytest.raises(PayloadError) as caught:
        declaring(annotation)[0].push(queue, value)
    assert caught.value.path == "payload.value" + path and message in str(caught.value)
    assert queue.reserve() is None


@pytest.mark.parametrize(
    ("annotation", "stored", "message"),
    [
        (int, "7", 'payload.value: the task "t" expects int, got str'),
        (Mode, "live", "expects Mode, got str ('live')"),
        (UUID, "x", "expects UUID, got str"),
        (Any, {"$py:date": 1}, "expects date, got int"),
        (Any, {"$py:dict": 1}, "requires a key and a value"),
        (Decimal, "x", "not a decimal number"),
        (Decimal, 1.1, "expects Decimal, got float"),
        (timedelta, 1e300, "expects timedelta, got float"),
        (Line, {"price": "-1"}, "negative price"),
        (list[Line] | None, [{"price": None}], "payload.value.0.price: "),
    ],
)
def test_mismatch_in_a_stored_job_is_not_retried(
    queue: Queue, annotation: Any, stored: Any, message: str
) -> None:
    handler, received = declaring(annotation)
    queue.push("t", {"value": stored})
    run(queue, handler)
    (dead,) = queue.jobs(state="dead")
    assert not received and dead.reason == "undecodable"
    assert dead.last_error is not None and message in str(dead.last_error["message"])


@dataclass
class TaxedLine:
    price: Decimal
    tax: int


@pytest.mark.parametrize(
    ("annotation", "stored", "expected", "ignored"),
    [
        (Line, {"price": "1", "__class__": "os.system"}, Line(Decimal(1)), "Line.__class__"),
        (Filter | None, {"day": "2020-01-02", "new": 1}, {"day": DAY}, "Filter.new"),
        (
            list[Line] | list[TaxedLine],
            [{"price": "1", "tax": 7, "new": 1}] * 2,
            [TaxedLine(Decimal(1), 7)] * 2,
            "TaxedLine.new",
        ),
    ],
)
def test_unknown_field_is_ignored_and_logged(
    queue: Queue,
    caplog: pytest.LogCaptureFixture,
    annotation: Any,
    stored: Any,
    expected: Any,
    ignored: str,
) -> None:
    """Rule A7."""
    handler, received = declaring(annotation)
    queue.push("t", {"value": stored})
    run(queue, handler)
    assert received == [expected]
    assert caplog.messages == [f'task "t": ignoring unknown fields: {ignored}']


def test_unknown_argument_is_ignored_and_logged(
    queue: Queue, caplog: pytest.LogCaptureFixture
) -> None:
    handler, received = declaring(int)
    queue.push("t", {"value": 1, "new": 2})
    run(queue, handler)
    assert received == [1] and caplog.messages == ['task "t": ignoring unknown arguments: new']


@pytest.mark.parametrize("annotation", [Any, dict, dict[str, int], dict[str, Any]])
def test_large_map_takes_no_call_per_entry(annotation: Any) -> None:
    """Rule A3. The message still has a copy, which later changes to the dict do not reach."""
    handler, _ = declaring(annotation)
    value = {f"key{i}": i for i in range(1000)}
    handler.message({})  # builds the converter
    events: list[str] = []
    sys.setprofile(lambda frame, event, argument: events.append(event))
    try:
        (stored,) = handler.message(value)[1].values()
    finally:
        sys.setprofile(None)
    assert stored == value and stored is not value
    assert events.count("call") < 100


def test_union_prefers_the_member_that_has_every_field(queue: Queue) -> None:
    handler, received = declaring(Line | TaxedLine)
    handler.push(queue, TaxedLine(Decimal(1), 7))
    run(queue, handler)
    assert received == [TaxedLine(Decimal(1), 7)]


def test_rejected_push_inside_a_handler_is_an_ordinary_failure(queue: Queue) -> None:
    @task("outer")
    def outer() -> None:
        declaring(int)[0].push(queue, "7")

    outer.push(queue)
    run(queue, outer)
    assert queue.jobs(state="dead") == []


@pytest.mark.parametrize(
    ("annotation", "message"),
    [(complex, "register_type"), ("Fraction", "TYPE_CHECKING"), (Salted, 'requires "salt"')],
)
def test_unsupported_annotation(queue: Queue, annotation: Any, message: str) -> None:
    handler, received = declaring(annotation)
    with pytest.raises(TypeError, match=f'task "t", parameter "value": .*{message}'):
        handler.push(queue, "1")
    queue.push("t", {"value": "1"})
    run(queue, handler)
    # The job is not dead, so a worker with a corrected annotation can still run it.
    assert not received and queue.jobs(state="dead") == []


def test_registered_type(queue: Queue, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(builder, "_registered", {})
    register_type(PurePath, encode=str, decode=lambda cls, text: cls(text))
    handler, received = declaring(list[PurePosixPath | None])
    paths = [PurePosixPath("/a"), None]
    assert handler.message(paths)[1] == {"value": ["/a", None]}
    handler.push(queue, paths)
    run(queue, handler)
    assert received == [paths]


def test_keyword_arguments_and_the_job(queue: Queue) -> None:
    received: list[Any] = []

    @task("each")
    def each(job: Job, plain, unused: Fraction | None = None, **days: date) -> Fraction:
        received.append((job.payload, plain, days))

    @task("unpacked")
    def unpacked(**filters: Unpack[Filter]) -> None:
        received.append(filters)

    each.push(queue, Mode.DRY, due=DAY)
    run(queue, each)
    unpacked.push(queue, day=DAY, mode=Mode.DRY)
    run(queue, unpacked)
    assert received == [
        ({"plain": "dry", "due": "2020-01-02"}, "dry", {"due": DAY}),
        {"day": DAY, "mode": Mode.DRY},
    ]


def test_unique_key_uses_the_stored_form(queue: Queue) -> None:
    @task("t", unique="key")
    def once(key: UUID = KEY) -> None:
        ...

    assert once.push(queue) == once.push(queue, KEY) == queue.push("t", unique=f"t:{KEY_TEXT}")


@dataclass
class Negate:
    operand: Negate | Square | UUID
    kind: Literal["negate"]


@dataclass
class Square:
    operand: Negate | Square | UUID
    kind: Literal["square"]


def test_recursive_union_is_not_converted_in_exponential_time(queue: Queue) -> None:
    received = []

    @task("evaluate")
    def evaluate(expression: Negate | Square | UUID) -> None:
        received.append(expression)

    expression: Any = KEY
    stored: Any = "invalid"
    for _ in range(40):
        expression, stored = Square(expression, "square"), {"operand": stored, "kind": "square"}
    evaluate.push(queue, expression)
    queue.push("evaluate", {"expression": stored})
    Worker(queue, tasks=[evaluate], processes=0, timeout=10).run(stop_when_empty=True)
    assert received == [expression] and [job.reason for job in queue.jobs(state="dead")] == [
        "undecodable"
    ]
