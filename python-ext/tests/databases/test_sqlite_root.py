# SPDX-License-Identifier: MIT
"""`sqlite:///app.db` creates no file in the root directory (rule K15)."""
from __future__ import annotations

import os
import secrets
from collections.abc import Iterator
from pathlib import Path

import pytest

from jobqueue import Queue, QueueError

needs_root = pytest.mark.skipif(not os.access("/", os.W_OK), reason="cannot write to /")


@pytest.fixture
def name() -> Iterator[str]:
    name = f"jobqueue-test-{secrets.token_hex(8)}.db"
    yield name
    for file in Path("/").glob(f"{name}*"):
        file.unlink()


@pytest.mark.parametrize("dsn", ["sqlite:///{}", "sqlite:///./{}", "sqlite:///{}?migrate=false"])
def test_the_refusal_names_both_remedies(name: str, dsn: str) -> None:
    with pytest.raises(QueueError, match=f"sqlite:{name} .* sqlite:/{name} "):
        Queue(dsn.format(name)).push("a")
    assert not list(Path("/").glob(f"{name}*"))


@needs_root
@pytest.mark.parametrize("prefix", ["sqlite:/", "sqlite:////", "sqlite3:////"])
def test_it_opens_a_file_that_another_spelling_has_created(name: str, prefix: str) -> None:
    with Queue(prefix + name) as queue:
        id = queue.push("a")
    with Queue(f"sqlite:///{name}") as queue:
        assert queue.find(id)
