# SPDX-License-Identifier: MIT
"""Decides from the ledger whether each dispatch had the outcome that it should have."""
from collections import defaultdict
from itertools import pairwise

from apps.workload import DELAY_SECONDS, kind_of, members_of


class Ledger:
    """The lines that note() has written, as the times of each event of each name."""

    def __init__(self, text):
        self.times, self.pids = defaultdict(list), {}
        for line in text.split("\n")[:-1]:
            event, name, pid, time = line.split()
            self.times[event, name].append(float(time))
            self.pids[event, name] = int(pid)

    def count(self, event, name):
        return len(self.times[event, name])

    def first(self, event, name):
        return min(self.times[event, name], default=float("inf"))


def check_guarantees(name, ledger, failed, committed, is_joined=True):
    """Yields the violations that no fault excuses (doc/getting-started/guarantees.md).

    `failed` has the jobs that the store keeps as failed, and `committed` the rows of `orders`.
    `is_joined` says whether a dispatch is part of its transaction, instead of following the commit.
    """
    kind, jobs = kind_of(name), members_of(name)
    # A dispatch that threw may have been stored or not. In a transaction, the row tells which.
    is_accepted = ledger.count("sent", name) or (is_joined and name in committed)
    is_owed = is_accepted and kind != "rolledback"
    for job in jobs:
        if is_owed and not ledger.count("finished", job):
            if job not in failed:
                yield f"{job} was lost"
            elif kind not in ("doomed", "once"):
                yield f"{job} failed although it had tries left"

    if kind in ("committed", "rolledback") and ledger.count("started", name):
        if name not in committed:
            yield f"{name} ran although its transaction was rolled back"
        elif ledger.first("started", name) < ledger.first("committing", name):
            yield f"{name} ran before its transaction was committed"
    if kind == "once" and ledger.count("started", name) > 1:
        yield f"{name} started again although it had one try"
    if kind == "delayed":
        if ledger.first("started", name) < int(ledger.first("sending", name)) + DELAY_SECONDS:
            yield f"{name} started before the second in which it was due"
    if kind == "chain":
        for previous, job in pairwise(jobs):
            if ledger.first("started", job) < ledger.first("finished", previous):
                yield f"{job} started before {previous} had finished"


def check_exactly_once(name, ledger):
    """Yields the violations that only a crash or an outage excuses."""
    kind, jobs = kind_of(name), members_of(name)
    if not ledger.count("sent", name):
        yield f"{name} was refused"
    starts, ends = {"rolledback": (0, 0), "doomed": (3, 0), "flaky": (2, 1)}.get(kind, (1, 1))
    for job in jobs:
        for event, expected in ("started", starts), ("finished", ends):
            if (count := ledger.count(event, job)) != expected:
                yield f"{job} {event} {count} times instead of {expected}"
    if kind == "batch":
        if (count := ledger.count("callback", name)) != 1:
            yield f"{name} had {count} callbacks"
        elif ledger.first("callback", name) < max(ledger.first("finished", job) for job in jobs):
            yield f"{name} had its callback before its last member"
    if ledger.count("started", f"{name}.duplicate"):
        yield f"{name} was not unique"
