# SPDX-License-Identifier: MIT
"""An SQLite store that was restored from a schema dump."""
import subprocess
from pathlib import Path

from jobqueue import Queue


def test_doctor_accepts_a_restored_schema(tmp_path: Path) -> None:
    with Queue(f"sqlite:{tmp_path}/original.db") as queue:
        queue.migrate()
    command = ".schema --indent --nosys"
    dump = subprocess.check_output(["sqlite3", tmp_path / "original.db", command])
    subprocess.run(["sqlite3", tmp_path / "copy.db"], input=dump, check=True)
    with Queue(f"sqlite:{tmp_path}/copy.db") as queue:
        assert {row["severity"] for row in queue.doctor() if row["check"] == "schema"} == {"ok"}
