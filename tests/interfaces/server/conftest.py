# SPDX-License-Identifier: MIT
"""Fixtures that create a store and run `jobqueue serve` on it.

`dsn` is a SQLite store. To run a test on every store, decorate it with
@pytest.mark.parametrize("dsn", STORES, indirect=True).
"""
from __future__ import annotations

import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parents[3] / "python-ext" / "tests"))
from serving import Server
from stores import fresh_store

from jobqueue import Queue


@pytest.fixture
def dsn(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    yield from fresh_store(getattr(request, "param", "sqlite"), tmp_path)


@pytest.fixture
def queue(dsn: str) -> Iterator[Queue]:
    handle = Queue(dsn)
    yield handle
    handle.close()


@pytest.fixture
def serve(dsn: str, tmp_path: Path) -> Iterator[Callable[..., Server]]:
    """serve(*options, dsn=..., program=...) starts a server, which must exit cleanly at the end."""
    servers: list[Server] = []

    def start(*options: str, dsn: str = dsn, program: list[str] | None = None) -> Server:
        log = tmp_path / f"server-{len(servers)}.log"
        servers.append(Server([f"--dsn={dsn}", *options], log, program))
        return servers[-1]

    yield start
    for server, code in [(server, server.stop()) for server in servers]:
        assert code == 0, server.output()


@pytest.fixture
def server(serve: Callable[..., Server]) -> Server:
    return serve()
