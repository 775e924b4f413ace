# SPDX-License-Identifier: MIT
"""#[AsJob] and @task derive the same keys, groups and tags (rule A13; see derived_options.php)."""
import hashlib
import json
import os
import re
import subprocess
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta, timezone
from enum import Enum
from pathlib import Path
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest

from jobqueue import Queue, Secret, Task, task

ID = UUID("0192f0c1-7b3a-7c00-8000-00000000002a")


class Color(Enum):
    RED = "red"


@dataclass
class Point:
    x: int
    y: int


# No two are the same argument. PHP lists the entries of each map in another order.
VALUES = {
    "null": None,
    "true": True,
    "false": False,
    "zero": 0,
    "one": 1,
    "negative": -(2**63),
    "large": 2**64 - 1,
    "float": 1.0,
    "fraction": 0.1 + 0.2,
    "tiny float": 1e-7,
    "negative zero": -0.0,
    "infinity": float("inf"),
    "nan": float("nan"),
    "empty text": "",
    "digit": "1",
    "word true": "true",
    "non-ASCII": "Zoë 東京",
    "decomposed": "Zoe\u0308 東京",
    "braces": "{value}",
    "long": "x" * 5000 + "a",
    "long, other end": "x" * 5000 + "b",
    "bytes": b"\xff\xfe",
    "ASCII bytes": b"1",
    "time": datetime(2026, 11, 30, 9, 0, 0, 500000, UTC),
    "time in a zone": datetime(2026, 11, 30, 10, 0, 0, 500000, ZoneInfo("Europe/Berlin")),
    "time with an offset": datetime(2026, 11, 30, 10, 0, 0, 500000, timezone(timedelta(hours=1))),
    "enum": Color.RED,
    "empty list": [],
    "empty map": {},
    "list": [1, 2],
    "reversed list": [2, 1],
    "nested list": [[1], 2],
    "list in a list": [[1, 2]],
    "map": {"a": 1, "b": 2},
    "swapped values": {"a": 2, "b": 1},
    "nested maps": [{"c": 4, "é": 3, "bb": {"x": 2, "y": 1}}],
    "integer keys": {"x": "d", 7: "b", -1: "a", 300: "c"},
    "digit keys": {"x": "d", "7": "b", "-1": "a", "300": "c"},
}


@task("any", debounce=60, tags=["all", "value:{value}"])
def any_value(value: Any) -> None:
    ...


@task("named", unique="value", group="value")
def named(value: Any) -> None:
    ...


@task("typed", debounce=60, tags=["{id}/{color}"])
def typed(
    id: UUID,
    ratio: float = 1,
    color: Color = Color.RED,
    filter: dict[str, Any] | None = {},  # noqa: B006
    point: Point | None = None,
) -> None:
    ...


@task(
    "hidden",
    sensitive=["email"],
    unique="email",
    group="api_key",
    tags=["{email}", "key:{api_key}", "max:{max_tokens}"],
)
def hidden(email: str, api_key: str, max_tokens: int) -> None:
    ...


@pytest.fixture(scope="module")
def php() -> Any:
    extension = f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"
    script = Path(__file__).with_name("derived_options.php")
    command = [os.environ["TEST_PHP_EXECUTABLE"], extension, str(script)]
    return json.loads(subprocess.check_output(command, timeout=120))


def derive(declared: Task[..., None], /, *args: Any, **kwargs: Any) -> Any:
    """Returns the pushed job's [unique key, group, tags], or the error without its subject."""
    with Queue("memory:") as queue:
        try:
            info = queue.find(declared.push(queue, *args, **kwargs))
        except ValueError as error:
            return str(error).partition(": ")[2]
    assert info
    return [info.unique, info.group, info.options.get("tags", [])]


def digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:32]


@pytest.mark.parametrize("case", VALUES)
def test_the_key_of_all_arguments_and_the_tags_agree(php: Any, case: str) -> None:
    assert derive(any_value, VALUES[case]) == php["any"][case]


@pytest.mark.parametrize("case", VALUES)
def test_the_key_and_group_of_one_argument_agree(php: Any, case: str) -> None:
    assert derive(named, VALUES[case]) == php["named"][case]


def test_different_arguments_never_share_a_key(php: Any) -> None:
    assert len({key for key, _, _ in php["any"].values()}) == len(VALUES)


def test_the_key_of_all_arguments_is_only_a_digest(php: Any) -> None:
    assert all(re.fullmatch("any:[0-9a-f]{32}", key) for key, _, _ in php["any"].values())


def test_the_key_of_all_arguments_stays_the_same_between_releases() -> None:
    sorted_messagepack = b"\x81\xa5value\x82\xa1a\x01\xa1b\x02"
    expected = hashlib.sha256(sorted_messagepack).hexdigest()[:32]
    assert derive(any_value, {"b": 2, "a": 1})[0] == f"any:{expected}"


@pytest.mark.parametrize(
    ("case", "tags"),
    [
        ("true", ["value:true"]),
        ("float", ["value:1.0"]),
        ("large", ["value:18446744073709551615"]),
        ("braces", ["value:{value}"]),
        ("time in a zone", ["value:2026-11-30T09:00:00.500000Z"]),
        ("enum", ["value:red"]),
        ("null", []),
        ("list", []),
        ("map", []),
    ],
)
def test_a_tag_has_a_scalar_or_is_left_out(php: Any, case: str, tags: list[str]) -> None:
    assert php["any"][case][2] == ["all", *tags]


def test_a_key_of_one_argument_needs_a_string_or_an_integer(php: Any) -> None:
    assert php["named"]["one"] == ["named:1", "value:1", []]
    assert php["named"]["true"] == (
        'unique: the argument "value" must be a string or an integer, got a boolean'
    )


def test_an_omitted_argument_counts_as_its_default(php: Any) -> None:
    assert derive(typed, ID) == derive(typed, ID, 1.0, Color.RED, {}, None) == php["defaults"]


def test_typed_arguments_agree_by_position_and_by_keyword(php: Any) -> None:
    point, filter = Point(1, 2), {"a": None, "b": []}
    assert derive(typed, ID, 2, Color.RED, filter, point) == php["typed"]
    assert derive(typed, point=point, filter=filter, ratio=2.0, id=ID) == php["typed"]


def test_a_uuid_without_an_annotation_gives_its_text() -> None:
    assert derive(named, ID) == [f"named:{ID}", f"value:{ID}", []]


def test_sensitive_arguments_and_credentials_give_a_digest(php: Any) -> None:
    email, key = digest("ada@example.com"), digest("sk_live_123")
    expected = [f"hidden:{email}", f"api_key:{key}", [email, f"key:{key}", "max:500"]]
    assert derive(hidden, "ada@example.com", "sk_live_123", 500) == php["hidden"] == expected


def test_an_argument_that_the_push_hides_gives_a_digest(php: Any) -> None:
    email = digest("ada@example.com")
    derived = derive(named.using(sensitive=["value"]), "ada@example.com")
    assert derived == php["hidden by the push"] == [f"named:{email}", f"value:{email}", []]


def test_a_secret_is_refused(php: Any) -> None:
    secret = Secret("jq1.01234567." + "A" * 40)
    assert [derive(any_value, [secret]), derive(named, secret)] == php["secret"]
    assert all("cannot be derived from a Secret" in error for error in php["secret"])
