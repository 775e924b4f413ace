# SPDX-License-Identifier: MIT
"""Released migrations and records do not change (tests/release/compatibility/README.md)."""
from __future__ import annotations

import contextlib
import hashlib
import json
import re
import sqlite3
import sys
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "release/compatibility"))
from dumps import (  # noqa: E402
    RELEASES,
    Store,
    empty_store,
    expected_output,
    frozen_files,
    installed_sql,
)
from next_version import CURRENT as SCHEMA_VERSION  # noqa: E402

each_release = pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.name)

GUIDE = "see doc/internals/migrations.md"
# PostgreSQL's driver installs these again in every migration. All other SQL is installed only once.
REPLACED_BY_MIGRATIONS = re.compile(r"driver/pgsql/sql/(functions/|views|privileges)")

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


def test_frozen_files_are_unchanged() -> None:
    for path, checksum in frozen_files().items():
        assert path.exists() and hashlib.sha256(path.read_bytes()).hexdigest() == checksum, (
            f"{path} records what users have stored. Restore it, and put new stores or vectors "
            f"into new files; {GUIDE}"
        )


@each_release
def test_released_sql_is_unchanged(release: Path) -> None:
    schema = json.loads((release / "schema.json").read_text())
    released, current = schema["sql"], installed_sql()
    if schema["version"] == SCHEMA_VERSION:
        names = released.keys() | current.keys()
    else:
        names = {name for name in released if not REPLACED_BY_MIGRATIONS.match(name)}
    changed = sorted(name for name in names if released.get(name) != current.get(name))
    assert not changed, f"existing stores would not get this change. Add a migration; {GUIDE}"


@pytest.mark.smoke
@pytest.mark.parametrize("kind", ["sqlite", "redis"])  # Redis has layouts of its own
@each_release
def test_released_records_are_read(release: Path, kind: str) -> None:
    with empty_store(kind) as store:
        store.load(release)
        try:
            assert store.run_script("drain.py") == expected_output(release)
        except AssertionError as error:
            error.add_note(f"Keep reading the formats of {release.name}, or migrate them; {GUIDE}")
            raise


def test_records_are_written_as_in_the_latest_release() -> None:
    with empty_store("sqlite") as released, empty_store("sqlite") as current:
        released.load(RELEASES[-1])
        current.run_script("fixture_app.py")
        assert encodings(current) == encodings(released), (
            "records are written differently, and released versions must still read them. "
            f"For a compatible addition, write the stores of the next version; {GUIDE}"
        )
