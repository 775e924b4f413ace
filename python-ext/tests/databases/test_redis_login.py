# SPDX-License-Identifier: MIT
"""An empty Redis password, which a template gives for an unset variable, means none."""
from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from jobqueue import Queue, StoreError
from stores import fresh_store

pytestmark = pytest.mark.parametrize("store", ["redis"])


@pytest.fixture
def dsn(store: str, directory: Path) -> Iterator[str]:
    yield from fresh_store(store, directory)


@pytest.mark.parametrize("login", [":@", "@", "default:@"])
def test_empty_password_before_the_host(dsn: str, login: str) -> None:
    assert Queue(dsn.replace("//", f"//{login}")).push("job")


@pytest.mark.parametrize("options", ["password=", "auth=", "username=&password="])
def test_empty_password_in_an_option(dsn: str, options: str) -> None:
    assert Queue(f"{dsn}&{options}").push("job")


def test_user_without_a_password_does_not_become_the_default_user(dsn: str) -> None:
    with pytest.raises(StoreError, match="WRONGPASS"):
        Queue(dsn.replace("//", "//stranger:@")).push("job")
