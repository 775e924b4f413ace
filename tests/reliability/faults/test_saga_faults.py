# SPDX-License-Identifier: MIT
"""A saga leaves everything or nothing in effect, whatever fails (rules S17, S18, S19, S20, S21).

undos_application.py runs the workload, with the faults and stores of test_steps.py.
"""
from __future__ import annotations

import sys
from collections import Counter, defaultdict
from collections.abc import Iterator
from pathlib import Path

import pytest
import undos_application as application
from cluster import run
from seeds import get_seed
from stores import STORES
from test_steps import FAULTS, Entry, Ledger, Store, store  # noqa: F401 (a fixture)


def effects_by_order(ledger: Ledger, time: float) -> dict[str, list[Entry]]:
    """Returns an entry for each key that is in effect at that time."""
    applied, reverted = (
        {entry["key"]: entry for entry in ledger.events[event] if entry["time"] < time}
        for event in ("applied", "reverted")
    )
    orders = defaultdict(list)
    for key, entry in applied.items():
        orders[entry["order"]] += [] if key in reverted else [entry]
    return orders


def can_be_undone(effect: Entry, jobs: dict[str, Entry]) -> bool:
    """The effects of a child job that is done are left to the undo of its call."""
    job, order = jobs.get(effect["id"]), jobs.get(effect["order"])
    if job and job["reason"]:
        return effect["step"] in job["pending"]
    return bool(job and order and "parts" in order["pending"])


def check_order(id: str, effects: list[Entry], jobs: dict[str, Entry]) -> Iterator[str]:
    names = sorted(effect["step"] for effect in effects)
    has_everything = names == sorted(application.EFFECTS)
    if id not in jobs:
        if names and not has_everything:
            yield f"a deleted saga has left {names}"
    elif jobs[id]["is_committed"] or not jobs[id]["reason"]:
        if not has_everything:
            yield f"a complete saga has the effects {names}"
    elif len(set(names)) < len(names):
        yield f"an effect exists twice: {names}"
    elif lost := [effect["step"] for effect in effects if not can_be_undone(effect, jobs)]:
        yield f"an undo was lost: {lost}"


def find_violations(ledger: Ledger) -> Iterator[str]:
    for entry in ledger.events["stuck"]:
        yield f"{entry['jobs']} did not end"
    for audit in ledger.events["audit"]:
        for id, job in audit["jobs"].items():
            if (job["error"] or {}).get("class") in ("TypeError", "ValueError", "AttributeError"):
                yield f"the handler is broken (job {id}: {job})"
        for id, effects in effects_by_order(ledger, audit["time"]).items():
            for violation in check_order(id, effects, audit["jobs"]):
                yield f"{violation} (job {id}: {audit['jobs'].get(id)})"
    for id, job in ledger.events["audit"][-1]["jobs"].items():
        if job["pending"]:
            yield f"neither a retry nor a cancellation ends the undos (job {id}: {job})"


def run_sagas(store: Store, directory: Path, faults: int) -> list[str]:  # noqa: F811
    """Returns the violations."""
    arguments = [store.dsn, directory, faults, get_seed(), *store.directories]
    run(sys.executable, application.__file__, *arguments)
    ledger = Ledger(directory / "ledger")
    jobs = ledger.events["audit"][0]["jobs"].values()
    print(f"\n{store.kind}:", dict(sorted(ledger.count_faults().items())))
    print("faults:", dict(Counter(entry["when"] for entry in ledger.events["fault"])))
    print("actions:", dict(Counter(entry["action"] for entry in ledger.events["acted"])))
    print("ends:", dict(Counter(job["reason"] or "done" for job in jobs)))
    print("with pending undos:", dict(Counter(job["reason"] for job in jobs if job["pending"])))
    assert ledger.events["applied"]
    return list(find_violations(ledger))


@pytest.mark.slow
@pytest.mark.parametrize("store", [*STORES, "redis-cluster"], indirect=True)
def test_sagas_leave_everything_or_nothing(store: Store, tmp_path: Path) -> None:  # noqa: F811
    violations = run_sagas(store, tmp_path, FAULTS)
    assert not violations, "\n".join(violations)
