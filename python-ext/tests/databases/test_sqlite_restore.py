# SPDX-License-Identifier: MIT
"""An SQLite store that was restored from a backup or a schema dump."""
import subprocess
from pathlib import Path

from jobqueue import Queue


def test_a_backup_is_restored_while_the_file_is_open(tmp_path: Path) -> None:
    """The procedure in doc/operations/sqlite.md."""
    file, copy = tmp_path / "queue.db", tmp_path / "copy.db"
    with Queue(f"sqlite:{file}") as queue:
        saved = queue.push("saved")
        subprocess.run(["sqlite3", file, f".backup {copy}"], check=True)
        lost = queue.push("lost")
        subprocess.run(["sqlite3", file, f".restore {copy}"], check=True)
        later = queue.push("later")
        assert [queue.find(id) is not None for id in (saved, lost, later)] == [True, False, True]
    assert subprocess.check_output(["sqlite3", file, "PRAGMA integrity_check"]) == b"ok\n"


def test_a_backup_is_restored_after_deleting_the_files(tmp_path: Path) -> None:
    file, copy = tmp_path / "queue.db", tmp_path / "copy.db"
    with Queue(f"sqlite:{file}") as queue:
        saved = queue.push("saved")
        subprocess.run(["sqlite3", file, f".backup {copy}"], check=True)
    file.unlink()
    subprocess.run(["sqlite3", file, f".restore {copy}"], check=True)
    with Queue(f"sqlite:{file}") as queue:
        assert queue.find(saved)


def test_doctor_accepts_a_restored_schema(tmp_path: Path) -> None:
    with Queue(f"sqlite:{tmp_path}/original.db") as queue:
        queue.migrate()
    command = ".schema --indent --nosys"
    dump = subprocess.check_output(["sqlite3", tmp_path / "original.db", command])
    subprocess.run(["sqlite3", tmp_path / "copy.db"], input=dump, check=True)
    with Queue(f"sqlite:{tmp_path}/copy.db") as queue:
        assert {row["severity"] for row in queue.doctor() if row["check"] == "schema"} == {"ok"}
