# SPDX-License-Identifier: MIT
"""Released migrations and records do not change (tests/compatibility/README.md)."""
from __future__ import annotations

import contextlib
import re
import sqlite3
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "compatibility"))
from dumps import RELEASES, Store, checksum_of_migration, empty_store  # noqa: E402

each_release = pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.name)

# Flows and steps contain times and generated ids, so only the sizes of their records are compared.
# Integers have a fixed width. The drain detects fields that have changed places. It alone
# checks the records of failed steps, whose stack traces have the paths of this source tree.
ENCODINGS = """
    SELECT 'job ' || id, hex(header) || ' ' || hex(body) FROM jobqueue_job
    WHERE NOT journaled AND length(id) < 36 -- not a generated id
    UNION SELECT 'attachment ' || hex(substr(key, 1, 1)), length(key) || ' ' || length(value)
    FROM jobqueue_attachment WHERE NOT instr(value, CAST('fixture_app.' AS BLOB))
    UNION SELECT 'record ' || hex(substr(key, 1, 1)), length(key) || ' ' || record_size(value)
    FROM jobqueue_kv
"""


def record_size(value: bytes) -> int:
    """Leaves out the user and host that have set a limit, which differ between machines."""
    return len(re.sub(rb"(the application )\([^)]*\)", rb"\1", value))


def encodings(store: Store) -> set[tuple[str, str]]:
    with contextlib.closing(sqlite3.connect(store.directory / "queue.db")) as db:
        db.create_function("record_size", 1, record_size)
        return set(db.execute(ENCODINGS))


@each_release
def test_released_migrations_are_unchanged(release: Path) -> None:
    for checksum, name in map(str.split, (release / "migrations.txt").read_text().splitlines()):
        assert (
            checksum_of_migration(name) == checksum
        ), f"{name} changed; see doc/internals/migrations.md"


@each_release
def test_released_records_are_read(release: Path) -> None:
    with empty_store("sqlite") as store:
        store.load(release)
        assert store.run_script("drain.py") == (release / "expected.txt").read_text("utf-8")


def test_records_are_written_as_in_the_latest_release() -> None:
    with empty_store("sqlite") as released, empty_store("sqlite") as current:
        released.load(RELEASES[-1])
        current.run_script("fixture_app.py")
        assert encodings(current) == encodings(released)
