# SPDX-License-Identifier: MIT
"""Cancelling, retrying and deleting do what they report."""
from datetime import datetime

from history import WAITING, was_revived
from workload import SHORT_LIVED


def summarize(action):
    return " ".join(f"{key}={action[key]}" for key in ("verb", "state", "filter", "count", "error"))


def is_independent(spec):
    """Whether nothing that happens to another job can end or revive this one."""
    return "parent" not in spec and "flow" not in spec


def targets(action):
    """Returns the selected jobs that the action had to change."""
    states = {
        "cancel": (*WAITING, "reserved"),
        "retry": ("dead",),
        "delete": (*WAITING, "reserved", "dead"),
    }
    undoes_dead_job = action["verb"] == "cancel" and action["filter"] is None  # rule S19
    return [
        job
        for job in action["jobs"]
        if job["state"] in states[action["verb"]] or undoes_dead_job and job["pending_undos"]
    ]


def is_left_to_undo(action, job):
    """No listing shows that cancellation. check_cancelled_job_is_undone() judges its result."""
    pending = job["pending_undos"] or (job["after"] or {}).get("pending_undos")
    return action["verb"] == "cancel" and bool(pending)


def has_changed(action, job):
    after = job["after"]
    if action["verb"] == "retry" or (action["verb"], job["state"]) == ("cancel", "dead"):
        return was_revived(job)
    if is_left_to_undo(action, job):
        return True
    if action["verb"] == "cancel":
        return not after or after["state"] in ("dead", "done") or bool(after["cancel"])
    return not after


def may_be_purged(history, job):
    """Whether the job may be kept for only a second once it is dead.

    A child job that is cancelled with its parent is kept as long as that would be (rule F4).
    """
    name, *ancestors = (spec["name"] for spec in history.lineage(job["token"]))
    return name == SHORT_LIVED or job["reason"] == "cancelled" and SHORT_LIVED in ancestors


def may_have_left_state(history, action, job):
    """Whether workers may have started, ended or revived the job during the action."""
    spec, after = history.specs[job["token"]], job["after"] or {}
    if not history.is_live:
        return False
    if "parent" in spec and history.may_have(["retry"], spec["parent"], before=action["at"]):
        return True
    if job["state"] == "dead":
        return may_be_purged(history, job)
    if job["state"] == "reserved" or after.get("state") == "reserved":
        return True
    # These end without a start in the ledger.
    if spec.get("hangs") or "expires" in spec["options"] or history.killed_at:
        return True
    runs = history.runs_by_id[job["id"]]
    return any(action["listed"] < run.started < action["at"] for run in runs)


def began_undoing(history, action, job):
    """Whether the undos began during the action. Its listings may both lack a pending undo."""
    runs = history.runs_by_id[job["id"]]
    return any(run.is_undoing and action["began"] < run.started < action["at"] for run in runs)


def check_action_is_complete(history):
    """An action that succeeds has changed each job that matched throughout (rules F4, F7, L3)."""
    for action in history.events["action"]:
        if action["error"] or action["state"] == "flow":
            continue
        for job in targets(action):
            spec, after = history.specs[job["token"]], job["after"] or {}
            ignores_state = action["state"] in ("any", None) and "parent" not in spec
            if not ignores_state and may_have_left_state(history, action, job):
                continue
            if action["state"] in ("waiting", "retrying") and not is_independent(spec):
                if after.get("reason") == "cancelled":  # with its parent or its flow
                    continue
            is_undone = action["verb"] == "cancel" and began_undoing(history, action, job)
            yield has_changed(action, job) or is_undone, f"{summarize(action)} missed {job}"


def may_be_refused(history, action, job):
    """Whether a rule lets the action skip the job (rules B6, F4, S12, S16, V6)."""
    spec = history.specs[job["token"]]
    if action["verb"] == "cancel":
        return job["state"] == "dead" and "unique" in spec["options"]
    if action["verb"] == "delete":
        return job["state"] == "reserved" or job["pending_undos"]
    has_key = "unique" in spec["options"] or spec.get("repeats")
    is_cancelled = action["flows"].get(spec.get("flow")) == "cancelled"
    return has_key or is_cancelled or "parent" in spec or "steps" in spec


def check_failure_has_reason(history):
    """An action fails only if jobs remain, and leaves only those that it must (rules F4, F7)."""
    for action in history.events["action"]:
        if action["error"] and action["state"] != "flow" and not history.is_live:
            remaining = [job for job in targets(action) if not has_changed(action, job)]
            yield remaining, f"{summarize(action)} left no job"
            for job in remaining:
                yield may_be_refused(history, action, job), f"{summarize(action)} left {job}"


def check_counts(history):
    """An action counts the jobs on which it took effect (rules F4, F7).

    A job that changes together with its parent or its flow may or may not be counted.
    """
    for action in history.events["action"]:
        if action["count"] is None:
            continue
        changed = [job for job in targets(action) if has_changed(action, job)]
        certain = [
            job
            for job in changed
            if is_independent(history.specs[job["token"]])
            and not job["cancel"]
            and not is_left_to_undo(action, job)  # it may have been cancelled before
            and not may_have_left_state(history, action, job)
        ]
        text = f"{summarize(action)} changed {[job['token'] for job in changed]}"
        yield action["count"] >= len(certain), text
        deletes_done_jobs = (action["verb"], action["state"]) == ("delete", "any")
        if not history.is_live and not deletes_done_jobs:
            yield action["count"] <= len(changed), text


def may_have_raced_with_end_of_call(history, action, token):
    """Whether a worker may have ended the job's call while the retry revived it (rule S12)."""
    return history.is_live and any(
        token in call["children"] and call["at"] > action["began"]
        for call in history.events["call_failed"]
    )


def may_have_ended_unstarted(history, action, job):
    """Whether something after the retry may have kept the job from starting."""
    token, since = job["token"], action["at"]
    lineage = history.lineage(token)
    if history.may_have(["cancel", "delete"], token, after=since):
        return True
    if may_have_raced_with_end_of_call(history, action, token):
        return True
    if any(
        push["earlier"] == token and push["verdict"] == "replaced"
        for push in history.events["push"]
    ):
        return True
    cancelled = [f["token"] for f in history.events["flow"] if f["info"]["state"] == "cancelled"]
    flow = lineage[-1].get("flow")
    if flow in cancelled and action["flows"].get(flow) != "cancelled":
        return True
    # A child job is cancelled when one of its ancestors ends (rule S13).
    ancestors = {run.id for spec in lineage[1:] for run in history.runs_by_token[spec["token"]]}
    hooks = [hook for id in {job["id"], *ancestors} for hook in history.hooks[id]]
    reasons = {hook["reason"] for hook in hooks if hook["at"] > action["began"]}
    is_purged = may_be_purged(history, job) and not job["after"]
    return is_purged or bool(reasons & {"expired", "timed_out", "crashed"})


def check_retried_job_runs(history):
    """A job that a retry has revived starts (rules F4, S12, V6)."""
    if not history.events["finished"]:
        return
    for action in history.actions("retry"):
        for job in filter(was_revived, action["jobs"]):
            has_run = any(run.started > action["listed"] for run in history.runs_by_id[job["id"]])
            holds = has_run or may_have_ended_unstarted(history, action, job)
            yield holds, f"{job['token']} after {summarize(action)}"


def check_retry_keeps_due_time(history):
    """A cancelled job that never started keeps a due time that is still ahead (rule F4)."""
    for action in history.actions("retry"):
        now = action["read_at"]
        for job in filter(was_revived, action["jobs"]):
            is_unstarted = job["reason"] == "cancelled" and not job["deliveries"]
            if is_unstarted and datetime.fromisoformat(job["available_at"]).timestamp() > now:
                is_kept = job["after"] and job["after"]["available_at"] == job["available_at"]
                yield is_kept, f"{job['token']} after {summarize(action)}"


def check_stays_removed(history):
    """A dead job starts only after a retry, and a deleted one never (rules F4, L3)."""
    for action in history.actions("cancel", "delete"):
        for job in action["jobs"]:
            token, after = job["token"], job["after"]
            if after and after["state"] != "dead":
                continue
            runs = [run for run in history.runs_by_id[job["id"]] if run.token == token]
            later = next((run for run in runs if run.started > action["at"]), None)
            # A retried parent revives its child jobs when it runs.
            since = 0 if "parent" in history.specs[token] else action["at"]
            holds = not later or after and history.may_have(["retry"], token, since, later.started)
            if not holds and after and after["pending_undos"]:  # rules S19, S21
                holds = later.is_undoing
            yield holds, f"{token} after {summarize(action)}"


def check_deletion_spares_others(history):
    """A deletion by filter leaves the jobs that the filter does not list (rule F7)."""
    for deletion in history.events["unselected"]:
        for token, remains in deletion["jobs"]:
            if not history.is_live and is_independent(history.specs[token]):
                yield remains, f"{token} by {deletion['filter']}"


def check_cancelling_makes_room(history):
    """A queue is full only if it is so without its cancelled jobs (rule B4)."""
    for refusal in history.events["refused"]:
        if refusal["error"] == "QueueFull" and not history.is_live:
            yield refusal["room"] <= 0, f"{refusal['token']} with room for {refusal['room']}"
