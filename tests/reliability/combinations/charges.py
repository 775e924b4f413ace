# SPDX-License-Identifier: MIT
"""Derives from the ledger what a quota has been charged (rules U12, U14, U15).

The results are bounds, because the ledger shows runs and listings, and not admissions.
"""
import math
from collections.abc import Iterator
from typing import Any

from history import History, Rule, Run
from workload import cost_of, group_of, matches

# Whose quota is meant: a queue's name, and one of its groups or None for the whole queue.
Scope = tuple[str, str | None]
Spec = dict[str, Any]
Listing = dict[str, Any]
# An admission's time, a key that identifies it, and the spec of its job.
Admission = tuple[float, tuple[object, ...], Spec]


def scopes_of(spec: Spec) -> set[Scope]:
    queue, group = group_of(spec)
    return {(queue, None), (queue, group)}


def quota_at(history: History, scope: Scope, at: float) -> Rule | None:
    """Returns the longest match that sets a quota (rule U1)."""
    queue, group = scope
    job = {"name": None, "options": {"queue": queue, "group": group or ""}}
    limits = [
        limit
        for limit in history.limits
        if "quota" in limit.options and limit.first <= at < limit.last
        if ("group" in limit.subject) == bool(group) and matches(job, limit.subject)
    ]
    return max(limits, key=lambda r: len(r.subject.get("group", "").rstrip("*")), default=None)


def window_of(limit: Rule) -> float:
    """Returns for how many seconds a charge counts."""
    per = float(limit.options["per"])
    return per + min(per / 20, 60 if "group" in limit.subject else math.inf)


def fits(cost: int, used: int, quota: int) -> bool:
    return cost == 0 or used <= 0 or used + cost <= quota


def corrected_cost(run: Run, scope: Scope) -> int:
    """Returns the charge for a run once its correction has been applied."""
    is_group = scope[1] is not None
    if run.report and (is_group or not run.report["group_only"]):
        return int(run.report["cost"])
    return 0 if is_group and run.outcome == "throttle" else int(cost_of(run.spec))


def least_cost(run: Run, scope: Scope) -> int:
    """A run that fails its job by replaying a failed step costs its group nothing (rule U15). The
    ledger does not show whether a run has only replayed steps."""
    may_fail_job = run.is_undoing or run.outcome not in ("ok", "release", "Suspended")
    may_be_free = scope[1] and "steps" in run.spec and may_fail_job and not run.report
    return 0 if may_be_free else corrected_cost(run, scope)


def refund_of(run: Run, scope: Scope) -> int:
    return max(0, int(cost_of(run.spec)) - least_cost(run, scope))


def may_be_urgent(history: History, spec: Spec) -> bool:
    """Whether a fetch of this job can revoke the admissions of others (rule U10)."""
    was_raised = any(
        change.priority
        for (_, token), changes in history.changes.items()
        if token == spec["token"]
        for change in changes
    )
    return (was_raised or bool(spec["options"].get("priority"))) and "group" not in spec["options"]


def overtaken_admissions(history: History, listing: Listing, later: Listing) -> Iterator[Admission]:
    """Each fetch of an urgent job between two listings may have revoked one admission. The
    candidates for it share a key."""
    at, until = listing["began"], later["began"]
    deliveries = {job["id"]: job["deliveries"] for job in listing["jobs"]}
    fetched = [run.spec for run in history.runs if at < run.started < until]
    fetched += [
        history.spec_of(job)
        for job in later["jobs"]
        if job["deliveries"] > deliveries.get(job["id"], 0)
    ]
    for n, urgent in enumerate(spec for spec in fetched if may_be_urgent(history, spec)):
        for job in listing["jobs"] + later["jobs"]:
            if job["queue"] == urgent["options"]["queue"]:
                yield until, ("overtaken", until, n), history.spec_of(job)


def may_be_admitted(history: History, job: dict[str, Any], at: float) -> bool:
    """A new job without a group is ready without an admission. A retried or moved one looks new."""
    return bool(
        "group" in history.spec_of(job)["options"]
        or job["deliveries"]
        or history.may_have(["retry"], job["token"], before=at)
        or history.moves_of(job["token"], before=at)
    )


def unused_admissions(history: History) -> Iterator[Admission]:
    """Yields each admission that may not have led to a run."""
    # A job that is cancelled while it runs can be admitted again before any listing shows it.
    for run in history.runs:
        if history.may_have(["cancel"], run.token, run.started, run.ended):
            yield run.ended, (run.id, "cancelled", run.ended), run.spec
    listings = sorted(history.events["waiting"] + history.events["idle"], key=lambda e: e["began"])
    for listing, later in zip(listings, listings[1:] + listings[-1:], strict=True):
        yield from overtaken_admissions(history, listing, later)
        at, requests = listing["began"], {job["id"]: job["cancel"] for job in later["jobs"]}
        for job in listing["jobs"]:
            id, spec = job["id"], history.spec_of(job)
            if job["state"] == "ready" and may_be_admitted(history, job, at):
                yield at, (id, "ready", job["available_at"]), spec
            # A retried child job is fetched again and again until its parent continues (rule S12).
            if "parent" in spec and history.may_have(["retry"], job["token"], before=at):
                yield from ((at, (id, "postponed", n), spec) for n in range(job["deliveries"]))
            # A worker can admit a job and then cancel it, also for its parent or its flow.
            # A job with undos then waits again, without the request.
            has_left = id not in requests and {"parent", "flow"} & spec.keys()
            if has_left or job["cancel"] and not requests.get(id):
                if not any(at < run.started < later["began"] for run in history.runs_by_id[id]):
                    yield at, (id, "cancelled", at), spec


class Charges:
    """The charges to a quota that applies at the time `at`. Only valid in lockstep."""

    def __init__(self, history: History, scope: Scope, at: float) -> None:
        self.history, self.scope, self.at = history, scope, at
        self.runs = [r for r in history.runs if r.started < at and scope in scopes_of(r.spec)]
        changes = [change["at"] for change in history.events["rule"] if change["at"] <= at]
        with_quota = [time for time in changes if quota_at(history, scope, time)]
        last_without = max(set(changes) - set(with_quota), default=0)
        # A changed quota inherits the charges. A group may even keep those of a removed one.
        self.kept_since = min(time for time in with_quota if time > last_without)
        dropped_at = 0 if scope[1] else self.last_dropped(with_quota)
        self.may_be_kept_since = min(time for time in with_quota if time > dropped_at)

    def last_dropped(self, with_quota: list[float]) -> float:
        """Returns when a worker last found the queue without a quota, which drops its charges."""
        starts = [
            run.started
            for run in self.runs
            if not quota_at(self.history, self.scope, run.started)
            if not any(run.started < time < self.corrected_by(run) for time in with_quota)
        ]
        return max(starts, default=0)

    def corrected_by(self, run: Run) -> float:
        """A worker that finds no job has applied the corrections of all earlier runs."""
        idle = (listing["began"] for listing in self.history.events["idle"])
        return next((at for at in idle if at > run.ended), math.inf)

    def least(self, limit: Rule, admitted_after: float | None = None) -> int:
        """Returns a lower bound now, or for an admission between `admitted_after` and now."""
        total = 0
        for run in self.runs:
            refund = refund_of(run, self.scope) if run.ended < self.at else 0
            if run.admitted_after < self.kept_since:
                # It may not have been charged, and may then refund the charge of another.
                total -= refund if self.corrected_by(run) > self.may_be_kept_since else 0
            elif self.at - run.admitted_after > limit.options["per"]:
                continue
            elif self.corrected_by(run) <= self.at or run.ended < (admitted_after or 0):
                total += least_cost(run, self.scope)
            elif run.started < (admitted_after or self.at):
                total += cost_of(run.spec) - refund
        return total

    def most(self, unused: list[Admission]) -> int:
        """Returns an upper bound. `unused` is the result of unused_admissions()."""
        costs: dict[tuple[object, ...], int] = {}
        for at, key, spec in unused:
            if self.may_be_kept_since < at <= self.at and self.scope in scopes_of(spec):
                costs[key] = max(costs.get(key, 0), int(cost_of(spec)))
        total = sum(costs.values())
        for run in self.runs:
            estimate, corrected = cost_of(run.spec), corrected_cost(run, self.scope)
            if run.admitted_after > self.kept_since and self.corrected_by(run) <= self.at:
                total += corrected
            elif self.corrected_by(run) > self.may_be_kept_since:
                total += max(estimate, corrected)
        return total
