# SPDX-License-Identifier: MIT
"""Shows that the checks of steps and sagas detect defects. Only ./dev chaos runs this file."""
from __future__ import annotations

from pathlib import Path

import pytest
from test_saga_faults import run_sagas
from test_steps import Store, run_application, store  # noqa: F401 (a fixture)

from jobqueue import Queue

# A violation, and the change to a stored function of the PostgreSQL driver that causes it.
DEFECTS = {
    "a stored step ran again": (
        "attachments",
        "IF read_all THEN",
        "IF read_all AND worker_id IS NULL THEN",
    ),
    "a stale worker stored": ("lock_reservation", "RETURN FOUND", "RETURN true"),
    "a wake-up was lost": ("end_delay", "delayed.seq = job_seq", "false"),
    "records were left behind": ("delete_attachments", "attachment.seq = job_seq", "false"),
}


def change_function(store: Store, function: str, old: str, new: str) -> None:  # noqa: F811
    Queue(store.dsn).stats("orders")  # creates the schema
    definition = store.query(f"SELECT pg_get_functiondef('jobqueue_{function}'::regproc)")
    assert old in definition
    store.query(definition.replace(old, new))


@pytest.mark.parametrize("store", ["postgres"], indirect=True)
@pytest.mark.parametrize("violation", DEFECTS)
def test_ledger_detects_a_broken_driver(
    store: Store,  # noqa: F811
    tmp_path: Path,
    violation: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    change_function(store, *DEFECTS[violation])
    monkeypatch.setenv("STEPS_STUCK_SECONDS", "10")
    found = run_application(store, tmp_path, 50)
    assert any(violation in line for line in found), found


@pytest.mark.parametrize("store", ["postgres"], indirect=True)
def test_ledger_detects_lost_undos(store: Store, tmp_path: Path) -> None:  # noqa: F811
    change_function(store, "update_jobs", "BEGIN", "BEGIN fresh := true;")
    found = run_sagas(store, tmp_path, 80)
    assert any("an undo was lost" in line or "a complete saga" in line for line in found), found
