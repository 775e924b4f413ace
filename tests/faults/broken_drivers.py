# SPDX-License-Identifier: MIT
"""Shows that the checks of test_steps.py detect defects. Only ./dev chaos runs this file."""
from __future__ import annotations

from pathlib import Path

import pytest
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
    "a wake-up was lost": ("end_delay", "d.seq = job_seq", "false"),
    "records were left behind": ("delete_attachments", "a.seq = job_seq", "false"),
}


@pytest.mark.parametrize("store", ["postgres"], indirect=True)
@pytest.mark.parametrize("violation", DEFECTS)
def test_ledger_detects_a_broken_driver(
    store: Store,  # noqa: F811
    tmp_path: Path,
    violation: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    function, old, new = DEFECTS[violation]
    Queue(store.dsn).stats("orders")  # creates the schema
    definition = store.query(f"SELECT pg_get_functiondef('jobqueue_{function}'::regproc)")
    assert old in definition
    store.query(definition.replace(old, new))
    monkeypatch.setenv("STEPS_STUCK_SECONDS", "10")
    found = run_application(store, tmp_path, 50)
    assert any(violation in line for line in found), found
