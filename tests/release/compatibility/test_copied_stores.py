# SPDX-License-Identifier: MIT
"""A copy of a store that uses every feature is drained just like the original (rule K13)."""
from __future__ import annotations

import os
import re
import sys
import time

import pytest
from dumps import HERE, RELEASES, Store, empty_store, run

pytestmark = pytest.mark.slow


def copy(source: Store, target: Store) -> None:
    for store in source, target:
        code = "import dumps; dumps.set_clock('00:20')"
        run(sys.executable, "-c", code, env=store.environment() | {"PYTHONPATH": str(HERE)})
    environment = (source if source.kind == "sqlite" else target).environment()
    program, deadline = os.environ["JOBQUEUE_BIN"], time.monotonic() + 60
    # After a server starts, the killed worker has one more lease period to reconnect.
    while '"pid"' in run(program, "workers", "--json", f"--dsn={source.dsn}", env=environment):
        assert time.monotonic() < deadline
        time.sleep(0.2)
    run(program, "copy", source.dsn, target.dsn, env=environment)


def assert_drains_like_the_original(store: Store) -> None:
    """Metrics and history are not copied. The copy has already counted the worker's crash."""
    original, crashed = re.subn(
        r"(job (?:import|predecessor|entry-1): .* state=ready .*) available_at",
        r"\1 crashes=1 available_at",
        (RELEASES[-1] / "expected.txt").read_text("utf-8"),
    )
    assert crashed == 3
    expected, actual = (
        re.sub(r"(dashboard metrics|history of).*\n", "", text).splitlines()
        for text in (original, store.run_script("drain.py"))
    )
    assert actual == expected


@pytest.mark.parametrize(
    "kinds", [("postgres", "redis"), ("redis", "postgres"), ("mariadb", "sqlite")], ids="-".join
)
def test_copy_is_drained_like_the_original(kinds: tuple[str, str]) -> None:
    with empty_store(kinds[0]) as source, empty_store(kinds[1]) as target:
        source.load(RELEASES[-1])
        copy(source, target)
        assert_drains_like_the_original(target)


def hash_without_pause(store: Store) -> int:
    """Leaves out what the pause of a source changes: its own row, and the control version."""
    note = b"its jobs were copied to another store".hex()
    version = r"(jobqueue_control VALUES\('version',|jobqueue_control .* FROM stdin;\nt\t)\d+"
    text = re.sub(version, r"\1", store.dump())
    return hash(tuple(line for line in text.splitlines() if note not in line))


def test_large_store_is_copied_through_every_kind() -> None:
    with (
        empty_store("sqlite") as sqlite,
        empty_store("postgres") as postgres,
        empty_store("redis") as redis,
        empty_store("mariadb") as mariadb,
    ):
        sqlite.load(RELEASES[-1])
        sqlite.run_script("backlog.py")
        before = hash_without_pause(sqlite)
        copy(sqlite, postgres)
        assert hash_without_pause(sqlite) == before

        before = hash_without_pause(postgres)
        copy(postgres, redis)
        assert hash_without_pause(postgres) == before

        copy(redis, mariadb)
        assert list(map(int, mariadb.run_script("backlog.py").split())) == list(range(100_000))
        assert_drains_like_the_original(mariadb)
