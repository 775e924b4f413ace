# SPDX-License-Identifier: MIT
"""Negative controls: the accounting notices lost jobs and other wrong outcomes."""
import pytest
from accounting import Ledger, check_exactly_once, check_guarantees
from trial import LONG_LEASE


@pytest.mark.parametrize("store", ["redis"])
def test_jobs_that_vanish_from_the_store_are_reported_as_lost(trial):
    names = ["plain-1", "plain-2", "doomed-3", "doomed-4"]
    with trial.producing(names):
        trial.wait_for("sent", names[-1])
    for job in trial.store.jobs(state="ready"):
        if trial.name_of(job) in ("plain-2", "doomed-3"):
            trial.store.delete(job.id)
    trial.run([], LONG_LEASE)
    assert trial.violations(names) == ["plain-2 was lost", "doomed-3 was lost"]


@pytest.mark.parametrize(
    "name, events, violation",
    [
        ("committed-1", "committing refused", "was lost"),
        ("committed-1", "started committing", "ran before its transaction"),
        ("rolledback-1", "started", "was rolled back"),
        ("flaky-1", "sent started", "had tries left"),
        ("once-1", "started started", "had one try"),
        ("delayed-1", "sending started", "in which it was due"),
        ("chain-1", "sent finished.0 finished.1", "chain-1.2 was lost"),
        ("chain-1", "started.1 finished.0", "before chain-1.0"),
        ("plain-1", "finished finished", "finished 2 times"),
        ("batch-1", "finished.0 finished.1 finished.2", "0 callbacks"),
        ("batch-1", "finished.0 finished.1 callback finished.2", "before its last member"),
        ("unique-1", "started.duplicate", "not unique"),
    ],
)
def test_a_wrong_history_is_reported(name, events, violation):
    text = ""
    for index, entry in enumerate(events.split()):
        event, dot, member = entry.partition(".")
        text += f"{event} {name}{dot}{member} 1 0.{index}\n"
    found = [
        *check_guarantees(name, Ledger(text), failed={"flaky-1"}, committed={"committed-1"}),
        *check_exactly_once(name, Ledger(text)),
    ]
    assert violation in "\n".join(found)
