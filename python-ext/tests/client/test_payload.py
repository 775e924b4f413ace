# SPDX-License-Identifier: MIT
"""Payload encoding and decoding (rules A2 to A7).

The vectors are MessagePack bodies with their expected values, shared with the C and PHP tests.
"""
from __future__ import annotations

from collections import OrderedDict, namedtuple
from dataclasses import dataclass, field
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum, IntEnum, StrEnum
from typing import Any
from zoneinfo import ZoneInfo

import pytest

from jobqueue import PayloadError, Queue, _core
from payload_vectors import VECTORS, identical, to_value


@pytest.mark.parametrize("vector", VECTORS["good"], ids=lambda v: v["name"])
def test_valid_vectors_are_read_and_written(vector: dict[str, Any]) -> None:
    """Rule A5: each vector decodes to its value and encodes to its bytes."""
    body, expected = bytes.fromhex(vector["hex"]), to_value(vector["value"])
    assert identical(_core.decode(body), expected)
    if "NaN" not in vector["name"].replace("nan", "NaN"):
        assert _core.encode(expected) == body


@pytest.mark.parametrize("vector", VECTORS["bad"], ids=lambda v: v["name"])
def test_malformed_bytes_are_rejected(vector: dict[str, Any]) -> None:
    """Rule A6: a malformed body raises PayloadError."""
    with pytest.raises(PayloadError):
        _core.decode(bytes.fromhex(vector["hex"]))


def test_vectors_are_loaded() -> None:
    assert len(VECTORS["good"]) > 50 and len(VECTORS["bad"]) > 10


class Colour(Enum):
    RED = "red"


class Size(IntEnum):
    BIG = 3


class Choice(StrEnum):
    YES = "yes"


@dataclass
class Address:
    street: str
    lines: list[str] = field(default_factory=list)


Point = namedtuple("Point", "x y")


def test_python_types(queue: Queue) -> None:
    """Rule A3: other supported types are encoded as plain values."""
    when = datetime(2026, 11, 30, 12, 0, 0, 250, timezone(timedelta(hours=2)))
    queue.push(
        "kinds",
        {
            "enum": Colour.RED,
            "int_enum": Size.BIG,
            "str_enum": Choice.YES,
            Choice.YES: 1,
            "tuple": (1, (2,)),
            "point": Point(1, 2),
            "ordered": OrderedDict(b=1, a=2),
            "dataclass": Address("High St", ["x"]),
            "time": when,
            "bytes": b"\0\xff",
            "none": None,
            "list": [],
            "map": {},
            7: {"deep": [True, 1.0]},
            "bool": False,
        },
    )
    job = queue.reserve()
    assert job is not None
    assert job.payload == {
        "enum": "red",
        "int_enum": 3,
        "str_enum": "yes",
        "yes": 1,
        "tuple": [1, [2]],
        "point": [1, 2],
        "ordered": {"b": 1, "a": 2},
        "dataclass": {"street": "High St", "lines": ["x"]},
        "time": when,
        "bytes": b"\0\xff",
        "none": None,
        "list": [],
        "map": {},
        7: {"deep": [True, 1.0]},
        "bool": False,
    }
    assert type(job.payload["int_enum"]) is int and type(job.payload["enum"]) is str
    assert list(job.payload["ordered"]) == ["b", "a"]
    assert job.payload["time"].hour == 12 and job.payload["time"].microsecond == 250
    assert type(job.payload[7]["deep"][1]) is float
    job.done()


def test_reordered_ordered_dict_keeps_its_order() -> None:
    value = OrderedDict(a=1, b=2)
    value.move_to_end("a")
    assert list(_core.decode(_core.encode(value))) == ["b", "a"]


def test_ordered_dict_that_contains_itself() -> None:
    value: OrderedDict[str, Any] = OrderedDict()
    value["again"] = value
    with pytest.raises(PayloadError, match="^payload.again: .* contains itself"):
        _core.encode(value)


def cycle() -> Any:
    inner: list[Any] = []
    inner.append({"again": inner})
    return inner


def deep(n: int) -> Any:
    value: Any = 1
    for _ in range(n):
        value = [value]
    return value


class Custom:
    pass


def generator() -> Any:
    yield 1


@dataclass
class Wrapper:
    inside: Any


@pytest.mark.parametrize(
    ("bad", "path", "fragment"),
    [
        ({"a": datetime(2026, 1, 1)}, "payload.a", "naive datetime"),
        ({"a": [1, 2**64]}, "payload.a.1", "2^64"),
        ([-(2**63) - 1], "payload.0", "-2^63"),
        ({"user": {"name": "\ud800"}}, "payload.user.name", "lone surrogate"),
        ({"\udfff": 1}, "payload.?", "lone surrogate"),
        ({"a": {1, 2}}, "payload.a", "set"),
        (cycle(), "payload.0.again", "contains itself"),
        ([Custom()], "payload.0", "Custom"),
        ({"user": {"callback": lambda: 1}}, "payload.user.callback", "function"),
        ([generator()], "payload.0", "generator"),
        (deep(65), "payload" + ".0" * 64, "64 nested containers"),
        ({True: 1}, "payload.True", "bool"),
        ({1.5: 1}, "payload.1.5", "float"),
        ({1: "a", "1": "b"}, "payload.1", "same digits"),
        (Decimal("1.5"), "payload", "Decimal"),
        (date(2026, 1, 1), "payload", "date"),
        (Address, "payload", "type"),
        (Wrapper([1, {2}]), "payload.inside.1", "set"),
        (bytearray(b"x"), "payload", "bytearray"),
        (object, "payload", "type"),
    ],
)
def test_unsupported_value_is_reported_with_its_path(
    queue: Queue, bad: Any, path: str, fragment: str
) -> None:
    """Rule A4: the value is rejected before anything is stored."""
    with pytest.raises(PayloadError) as caught:
        queue.push("bad", bad)
    assert caught.value.path == path
    assert fragment in str(caught.value) and str(caught.value).startswith(path)
    assert caught.value.error_code == "payload" and not caught.value.is_retryable()
    assert queue.queues() == [] or queue.stats("default").backlog == 0


@pytest.mark.parametrize("others", [0, 5000])
def test_keys_with_the_same_stored_form_are_rejected(queue: Queue, others: int) -> None:
    """Rule A2: a dict can have both keys, but a payload cannot."""

    class Side(Enum):
        LEFT = "left"

    payload = {"left": 1, **{f"key{i}": i for i in range(others)}, Side.LEFT: 2}
    with pytest.raises(PayloadError, match="a map has a duplicate key"):
        queue.push("bad", payload)


def test_key_whose_enum_value_is_another_enum(queue: Queue) -> None:
    class Theme(Enum):
        ALARM = Colour.RED

    queue.push("nested", {Theme.ALARM: 1})
    job = queue.reserve()
    assert job is not None and job.payload == {Colour.RED.value: 1}


def test_exception_from_a_property_propagates(queue: Queue) -> None:
    class Broken(Enum):
        A = 1

        @property
        def value(self) -> Any:
            raise LookupError("no value")

    with pytest.raises(LookupError):
        queue.push("bad", [Broken.A])


def test_depth_64_and_the_size_limit(dsn: str) -> None:
    """Rule A4: 64 nested containers are accepted, and a body above max_payload is rejected."""
    queue = Queue(dsn, max_payload=1000)
    queue.push("deep", deep(64))
    with pytest.raises(PayloadError, match="1000"):
        queue.push("large", "x" * 1000)


@pytest.mark.parametrize(
    "sent",
    [
        datetime(2027, 3, 1, 0, 0, 0, 1, ZoneInfo("Europe/Berlin")),
        datetime(2027, 10, 31, 2, 30, tzinfo=ZoneInfo("Europe/Berlin")),
        datetime(2027, 10, 31, 2, 30, tzinfo=ZoneInfo("Europe/Berlin"), fold=1),
        datetime(2027, 3, 28, 2, 30, tzinfo=ZoneInfo("Europe/Berlin")),  # the clocks skip it
        datetime(2027, 1, 1, tzinfo=ZoneInfo("Europe/London")),
        datetime(2027, 1, 1, tzinfo=ZoneInfo("UTC")),
        datetime(2027, 1, 1, tzinfo=timezone(timedelta(hours=1), "CET")),
        datetime.min.replace(tzinfo=ZoneInfo("Europe/Berlin")),  # the offset has seconds
        datetime.max.replace(tzinfo=timezone(timedelta(hours=-3.5))),
    ],
    ids=str,
)
def test_datetime_keeps_its_time_zone(sent: datetime) -> None:
    """Rule A3."""
    assert repr(_core.decode(_core.encode(sent))) == repr(sent)


@pytest.mark.parametrize("zone", ["Mars/Olympus", "Asia/Tokyo", "Europe", "/etc/passwd"])
def test_unusable_time_zone_leaves_the_offset(zone: str) -> None:
    text = f"2027-03-01T00:00:00+01:00[{zone}]".encode()
    received = _core.decode(bytes([0xC7, len(text), 1]) + text)
    assert repr(received) == repr(datetime.fromisoformat("2027-03-01T00:00:00+01:00"))


def test_timestamp_outside_the_datetime_range(queue: Queue) -> None:
    """A timestamp in the year 20000 is valid in a payload, but undecodable in Python (rule A7)."""
    seconds = 568971820800
    body = b"\xc7\x0c\xff" + (0).to_bytes(4, "big") + seconds.to_bytes(8, "big")
    with pytest.raises(PayloadError, match="9999"):
        _core.decode(body)
