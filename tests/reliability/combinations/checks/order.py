# SPDX-License-Identifier: MIT
"""Jobs start in the promised order."""
import itertools
from collections import defaultdict
from dataclasses import dataclass

from charges import quota_at
from history import was_revived
from workload import group_of, is_ordered

ADMITTED_AHEAD = 2  # a worker that fetches one job at a time admits up to two


@dataclass
class Turn:
    """The consecutive runs of one job of an ordered group."""

    token: str
    position: tuple
    began_after: float
    ended: float


def plain_pushes(history):
    """Returns the number and the entry of each push of a job without a unique key, by token."""
    return {
        push["token"]: (number, push)
        for number, push in enumerate(history.events["push"])
        if push["verdict"] == "stored" and "unique" not in history.specs[push["token"]]["options"]
    }


def priority(history, run):
    changed = [change.priority for change in history.changes_of(run) if change.priority is not None]
    return changed[-1] if changed else run.spec["options"].get("priority", 0)


def kept_due_time(job):
    """Such a retried job joins its group only when its delay ends (rule F4)."""
    return job["reason"] == "cancelled" and (job["after"] or {}).get("state") == "delayed"


def joined_at(history, push, before):
    """Returns when the job last joined the back of its group, or None if that is unknown."""
    joined = push["began"]
    for action in history.actions("retry", "cancel", after=push["at"], before=before):
        revived = [job for job in action["jobs"] if job["id"] == push["id"] and was_revived(job)]
        if revived:
            joined = None if kept_due_time(revived[0]) else action["began"]
        elif action["verb"] == "cancel" and action["filter"] is not None:
            continue  # only a cancellation by id revives a job (rule S19)
        elif history.hooks[push["id"]] and history.may_select(action, push["token"]):
            joined = None  # it may have died between the listing and the retry
    return joined


def position_in_group(history, run, number, push):
    """Returns a key for the order of rule U2, or None if the ledger does not show it."""
    if not (joined := joined_at(history, push, run.started)):
        return None
    if timed := [change for change in history.changes_of(run, joined) if change.delay is not None]:
        if timed[-1].delay:
            return None  # it has joined when its delay ended
        joined, number = timed[-1].began, 0  # jobs that are hurried together have no order
    return -priority(history, run), joined, number


def is_out_of_turn(history, run, position, earlier):
    """Whether the job should have run before an earlier turn, or has been interrupted."""
    if position >= earlier.position:
        return (run.token, position) == (earlier.token, earlier.position)
    changes = [change.at for change in history.changes_of(run)]
    if position[0] == earlier.position[0] and not changes:
        return True
    has_joined_by = next(op["at"] for op in history.events["op"] if op["at"] > position[1])
    return max([has_joined_by, *changes]) < earlier.began_after


def check_ordered_groups(history):
    """An ordered group runs in push order. Retried jobs join at the back, in push order.

    No pause, limit or copy changes that (rules U5, F4, K13). Jobs that have moved together keep
    their order (rule F11). A new priority or time applies from the group's next turn (rule F14).
    """
    pushes, groups = plain_pushes(history), defaultdict(list)
    for run in history.runs:
        if is_ordered(run.spec) and run.token in pushes:
            moves = history.moves_of(run.token, before=run.started)
            if history.is_live and len(moves) > 1:
                continue  # the ledger does not show with which jobs it has moved
            if position := position_in_group(history, run, *pushes[run.token]):
                turns = groups[group_of(run.spec), group_of(history.specs[run.token]), moves]
                if not turns or (turns[-1].token, turns[-1].position) != (run.token, position):
                    early = [t.token for t in turns if is_out_of_turn(history, run, position, t)]
                    yield not early, f"{run.token} after {early} in {group_of(run.spec)}"
                    turns.append(Turn(run.token, position, turns[-1].ended if turns else 0, 0))
                turns[-1].ended = run.ended


def goes_to_the_back(history, run, change):
    """Redis can only append a ready job without a group (rule F14)."""
    store = [store for store in history.events["store"] if store["at"] < change.began][-1]
    is_appended = change.was_ready and "group" not in run.spec["options"]
    return is_appended and store["dsn"].startswith("redis")


def due_times(history):
    """Returns when jobs became due and their push numbers, for the runs of which that is known."""
    due = {}
    for token, (number, push) in plain_pushes(history).items():
        spec = history.specs[token]
        since = None if spec["options"].get("delay") else push["at"]
        previous = 0
        for run in history.runs_by_token[token]:
            order = number
            for change in history.changes_of(run, after=previous):
                if change.delay is not None:  # jobs that are hurried together have no order
                    since, order = None if change.delay else change.at, 0
            # A cancellation revives a job (rule S19). If the job was running, it returns to the
            # back of its queue when the next fetch finds the request.
            if run.is_undoing and history.may_have(["cancel"], token, previous, run.started):
                since = None
            if since and not history.may_have(["retry"], token, since, run.started):
                # Rule F11: if it was admitted again, it has the time of its push.
                is_unknown = since != push["at"] and history.moves_of(token, since, run.started)
                if not is_ordered(spec) and not spec.get("hangs") and not is_unknown:
                    due[run] = since, order
            is_retried = run.outcome in ("raise", "revise") and not spec["options"]["backoff"]
            since = run.ended if is_retried or run.outcome == "release" else None
            previous = run.started
    return due


def arrived_at(history, run, since):
    """Returns from when a job that was due at `since` waited with the queue and priority of its run."""
    changes = [change.at for change in history.changes_of(run)]
    return max([since, *changes, *history.moves_of(run.token, before=run.started)])


def admitted_with(history, run, runs):
    """Returns those of a queue's `runs` that one round may have admitted together with `run`."""
    if not may_need_admission(history, run):
        return []
    index = runs.index(run)
    nearby = runs[max(0, index - ADMITTED_AHEAD + 1) : index + ADMITTED_AHEAD]
    return [other for other in nearby if other is not run]


def overtakers(history, waiting, since):
    """Returns the runs of its queue that started while the job of `waiting` could have."""
    queue, since = waiting.spec["options"]["queue"], arrived_at(history, waiting, since)
    runs = [run for run in history.runs if run.spec["options"]["queue"] == queue]

    def may_take_slot(other):
        """A less urgent job may take the slot only in the turn of another group (rule U10)."""
        own, others = (run.spec["options"].get("group") for run in (waiting, other))
        is_as_urgent = priority(history, other) >= priority(history, waiting)
        return is_as_urgent or (own and others and own != others)

    def had_no_slot(run):
        others = [other for other in admitted_with(history, run, runs) if other is not waiting]
        admitted = [other for other in others if may_take_slot(other)]
        return history.may_be_held(waiting.spec, run.started, admitted)

    def may_wait_for_quota(run):
        """Only the jobs of other groups pass one that does not fit its group's quota (rule U14)."""
        group = group_of(waiting.spec)
        return group[1] and group_of(run.spec) != group and quota_at(history, group, run.started)

    meanwhile = [run for run in runs if since < run.started < waiting.started]
    return [run for run in meanwhile if not had_no_slot(run) and not may_wait_for_quota(run)]


def may_need_admission(history, run):
    """Whether the job has a group, or a rule has ever matched it that blocks jobs."""
    rules = history.limits + [pause for pause in history.pauses if len(pause.subject) > 1]
    has_rule = any(rule.first < run.started and run in rule.runs for rule in rules)
    return has_rule or "group" in run.spec["options"]


def needs_admission(history, run, since):
    """Returns None if the ledger cannot tell, because the job's rules changed while it waited."""
    since = arrived_at(history, run, since)
    is_limited = any(
        limit.first < since and run.started < limit.last and run in limit.runs
        for limit in history.limits
    )
    if is_limited or "group" in run.spec["options"]:
        return True
    return None if may_need_admission(history, run) else False


def judge_overtakers(history, waiting, runs):
    """Ready jobs have an exact order. Admissions are made for a few jobs at a time (rule U2)."""
    is_exact = not any(may_need_admission(history, run) for run in (waiting, *runs))
    text = f"{[run.token for run in runs]} before {waiting.token}"
    return len(runs) <= (0 if is_exact else ADMITTED_AHEAD), text


def count_revocations(history, ready):
    """Returns how many of the admissions that followed these runs may have been revoked.

    A changed limit does that (rule U6), and so does a more urgent ready job (rule U10).
    """
    return sum(
        priority(history, later) > priority(history, run)
        or any(
            run.started < limit.first < later.started
            for limit in history.limits
            if limit.subject["queue"] == run.spec["options"]["queue"]
        )
        for run, later in itertools.pairwise(ready)
    )


def count_removed_admissions(history, waiting, since):
    """Returns how many jobs took their group's turn meanwhile, but lost it before they ran."""
    started = {run.token for run in overtakers(history, waiting, since)}
    admitted = {
        job["token"]
        for action in history.actions("cancel", "delete", after=since, before=waiting.started)
        for job in action["jobs"]
        if job["state"] == "ready"
        and job["queue"] == waiting.spec["options"]["queue"]
        and job["token"] in history.specs
        and "group" in history.spec_of(job)["options"]
    }
    readmitted = sum(
        change.was_ready and since < change.at < waiting.started
        for (_, token), changes in history.changes.items()
        if token in history.specs and "group" in history.specs[token]["options"]
        for change in changes
    )
    return len(admitted - started - {waiting.token}) + readmitted


def count_earlier_admissions(history, waiting, since):
    """A blocked job without a group waits for the admissions of jobs that are at least as urgent.
    One ready job can start for each of those (rule U2)."""
    if not may_need_admission(history, waiting):
        return 0
    return sum(
        priority(history, run) >= priority(history, waiting) and may_need_admission(history, run)
        for run in history.runs
        if since < run.started < waiting.started
        and run.spec["options"]["queue"] == waiting.spec["options"]["queue"]
    )


def check_priority(history):
    """A job that could start does not wait behind less urgent ones (rules C1, U2, U10).

    Groups take turns among themselves whatever their priorities are. The blocked jobs without a
    group are one of them.
    """
    if history.is_live:
        return
    for waiting, (since, _) in due_times(history).items():
        runs, group = overtakers(history, waiting, since), group_of(waiting.spec)
        less_urgent = [run for run in runs if priority(history, run) < priority(history, waiting)]
        if "group" not in waiting.spec["options"]:
            ready = [run for run in less_urgent if "group" not in run.spec["options"]]
            allowed = ready[: count_earlier_admissions(history, waiting, since)]
            yield judge_overtakers(history, waiting, [r for r in less_urgent if r not in allowed])
            continue
        own = [run for run in less_urgent if group_of(run.spec) == group]
        yield judge_overtakers(history, waiting, own)
        # Until its turn comes, one ready job starts for each job that is admitted.
        admitted = [run for run in runs if may_need_admission(history, run)]
        ready = [run for run in less_urgent if run not in admitted]
        all_ready = [run for run in runs if run not in admitted]
        admissions = len(admitted) + count_revocations(history, all_ready)
        admissions += count_removed_admissions(history, waiting, since)
        yield judge_overtakers(history, waiting, ready[admissions:])


def check_due_order(history):
    """Equally urgent jobs of a group, or without one, start as they became due (rules C1, U2).

    Jobs that need an admission take turns with those that do not. Moved jobs keep their order among
    themselves (rule F11).
    """
    if history.is_live:
        return
    due = due_times(history)
    admission = {run: needs_admission(history, run, due[run][0]) for run in due}
    due = {run: due[run] for run in due if admission[run] is not None}
    moves = {run: history.moves_of(run.token, due[run][0], run.started) for run in due}
    kind = {
        run: (group_of(run.spec), priority(history, run), admission[run], moves[run]) for run in due
    }
    for waiting, (since, _) in due.items():
        if any(goes_to_the_back(history, waiting, c) for c in history.changes_of(waiting, since)):
            continue
        runs = [
            run for run in overtakers(history, waiting, since) if kind.get(run) == kind[waiting]
        ]
        yield judge_overtakers(history, waiting, [run for run in runs if due[run] > due[waiting]])
