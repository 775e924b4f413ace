# SPDX-License-Identifier: MIT
"""A move changes the queue of the selected jobs, and nothing else (rule F11).

delivery.py notices a lost or duplicated job also while workers run, and order.py a reordered one.
"""
from history import was_moved
from workload import is_ordered


def moves_in_lockstep(history):
    return [] if history.is_live else history.events["move"]


def check_move_keeps_jobs(history):
    """Each job is in one queue afterwards, with its attempts. A delayed one keeps its due time."""
    for move in moves_in_lockstep(history):
        for job in move["jobs"]:
            spec = history.specs[job["token"]]
            if not was_moved(job) and {"flow", "parent", "steps"} & spec.keys():
                continue  # the rounds that follow a move also advance flows
            fields = ["token", "attempt", "reason", "cancel"]
            fields += ["available_at"] if job["state"] == "delayed" else []
            after = [[each[field] for field in fields] for each in job["after"]]
            yield after == [[job[field] for field in fields]], str(job)


def may_stay(spec, reason):
    causes = {
        "belongs to a flow": "flow" in spec or "parent" in spec or spec["name"] == "callback",
        "has child jobs": any(step["kind"] == "call" for step in spec.get("steps", ())),
        "unique key": "unique" in spec["options"] or spec.get("repeats"),
        "is ordered": is_ordered(spec),
        "is full": True,
    }
    is_cut = reason.count("; also, ") == 3  # at most four causes are named
    return any(is_possible and (text in reason or is_cut) for text, is_possible in causes.items())


def check_move_is_complete(history):
    """Exactly the selected jobs move and are counted, unless they are skipped for a reason."""
    for move in moves_in_lockstep(history):
        result = move["result"]
        yield result["moved"] == sum(map(was_moved, move["jobs"])), str(result)
        for job in move["jobs"]:
            if was_moved(job):
                yield job["is_selected"], f"moved {job}"
            elif job["is_selected"] and job["after"]:
                yield may_stay(history.spec_of(job), result.get("skip_reason", "")), f"left {job}"


def check_moved_job_is_not_early(history):
    """A job does not start before the delay of its push has ended, unless that was asked for."""
    if not history.is_live:
        return  # check_move_keeps_jobs() compares the due times
    for token, runs in history.runs_by_token.items():
        if runs and history.moves_of(token, before=runs[0].started):
            pushed, started = history.created_after[token], runs[0].started
            is_asked = any(pushed < op["began"] < started for op in history.ops("run_now"))
            is_asked |= any(change.delay is not None for change in history.changes_of(runs[0]))
            if not is_asked and not history.may_have(["retry"], token, before=started):
                yield started > pushed + runs[0].spec["options"].get("delay", 0) - 0.002, token
