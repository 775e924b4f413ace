# SPDX-License-Identifier: MIT
"""The application opens the store's file with its own copy of SQLite, in the same process."""
from __future__ import annotations

import ctypes
import os
import shutil
import sqlite3
import subprocess
import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from jobqueue import Queue, QueueError


@pytest.fixture(scope="module")
def second_copy(tmp_path_factory: pytest.TempPathFactory) -> ctypes.CDLL:
    maps = Path("/proc/self/maps").read_text()
    if "libasan" in maps:
        pytest.skip("AddressSanitizer does not support RTLD_DEEPBIND")
    library = next(field for field in maps.split() if "libsqlite3" in field)
    copy = shutil.copy(library, tmp_path_factory.mktemp("copy") / "second.so")
    return ctypes.CDLL(str(copy), os.RTLD_LOCAL | os.RTLD_DEEPBIND)


@contextmanager
def connect(library: ctypes.CDLL, path: Path) -> Iterator[Callable[[str], None]]:
    db = ctypes.c_void_p()
    assert library.sqlite3_open(bytes(path), ctypes.byref(db)) == 0
    library.sqlite3_busy_timeout(db, 60000)

    def execute(sql: str) -> None:
        assert library.sqlite3_exec(db, sql.encode(), None, None, None) == 0

    try:
        yield execute
    finally:
        library.sqlite3_close(db)


def test_concurrent_writers_lose_nothing(second_copy: ctypes.CDLL, tmp_path: Path) -> None:
    path, count = tmp_path / "app.db", 300
    with connect(second_copy, path) as execute:
        execute("CREATE TABLE orders(n)")

    def application() -> None:
        for _ in range(count):
            with connect(second_copy, path) as execute:
                execute("PRAGMA synchronous=off; INSERT INTO orders VALUES(zeroblob(5000))")

    def producer() -> None:
        for _ in range(count // 10):
            with closing(Queue(f"sqlite:{path}?synchronous=normal&read_timeout=60")) as queue:
                for _ in range(10):
                    queue.push("a")

    with ThreadPoolExecutor(3) as pool:
        for future in [pool.submit(work) for work in (application, producer, producer)]:
            future.result()
    with closing(sqlite3.connect(path)) as db:
        assert db.execute("PRAGMA integrity_check").fetchone() == ("ok",)
        assert db.execute("SELECT count(*) FROM orders").fetchone() == (count,)
        assert db.execute("SELECT count(*) FROM jobqueue_jobs").fetchone() == (2 * count,)


def test_the_application_keeps_its_write_lock(second_copy: ctypes.CDLL, tmp_path: Path) -> None:
    path = tmp_path / "app.db"
    with closing(Queue(f"sqlite:{path}")) as queue:
        queue.migrate()
    with connect(second_copy, path) as execute:
        execute("BEGIN IMMEDIATE")
        descriptors = []
        for _ in range(3):
            with closing(Queue(f"sqlite:{path}?read_timeout=0.1")) as queue:
                with pytest.raises(QueueError, match="locked"):
                    queue.push("a")
            descriptors.append(len(os.listdir("/proc/self/fd")))
        assert descriptors[-1] <= descriptors[0]
        code = "import sqlite3, sys; sqlite3.connect(sys.argv[1], 0).execute('BEGIN IMMEDIATE')"
        other = subprocess.run([sys.executable, "-c", code, path], capture_output=True, text=True)
        assert "database is locked" in other.stderr
