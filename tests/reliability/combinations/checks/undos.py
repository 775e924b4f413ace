# SPDX-License-Identifier: MIT
"""A job with undos leaves everything or nothing in effect.

The ledger stands for a service that honours idempotency keys: an effect exists if its key has an
entry `applied` and no entry `reverted`.
"""
from history import WAITING, index_by, was_revived


def undoable_steps(spec, kind):
    """Returns the name and the spec of each step of this kind that has an undo, in order."""
    steps = {f"step{index}": step for index, step in enumerate(spec.get("steps", ()))}
    return {name: step for name, step in steps.items() if step["kind"] == kind and "undo" in step}


def effects_at(history, at):
    """Returns an entry for each key that is in effect, by the id and token of its job."""
    applied, reverted = (
        {entry["key"]: entry for entry in history.events[event] if entry["at"] < at}
        for event in ("applied", "reverted")
    )
    effects = (entry for key, entry in applied.items() if key not in reverted)
    return index_by(lambda entry: (entry["id"], entry["token"]), effects)


def may_be_committed(history, id, name, at):
    commits = (entry for entry in history.events["committing"] if entry["at"] < at)
    return any(commit["id"] == id and commit["name"] > name for commit in commits)


def ended_jobs(history):
    """Yields the time of each drain, the last run of each job, and its listing if it is dead."""
    for listing in history.events["dead"]:
        dead = {(job["id"], job["token"]): job for job in listing["jobs"]}
        runs = {(run.id, run.token): run for run in history.runs if run.started < listing["at"]}
        for key, run in runs.items():
            yield listing["at"], run, dead.get(key)


def check_everything_or_nothing(history):
    """A done job has each effect once. Others have only committed or pending ones (S17, S18)."""
    for at, run, dead in ended_jobs(history):
        if not (steps := undoable_steps(run.spec, "function")):
            continue
        names = sorted(effect["name"] for effect in effects_at(history, at)[run.id, run.token])
        text = f"{run.token} has the effects {names}; as a dead job: {dead}"
        if run.outcome == "ok" and not dead:
            yield names == list(steps), text
        else:
            left = {name for name in names if not may_be_committed(history, run.id, name, at)}
            pending = set(dead["pending_undos"] if dead else ())
            yield len(set(names)) == len(names) and left <= pending, text


def check_calls_are_undone(history):
    """The undo of a call gets each child job that has succeeded (rule S21)."""
    for at, run, dead in ended_jobs(history):
        for name, call in undoable_steps(run.spec, "call").items():
            if not dead or name in dead["pending_undos"]:
                continue
            if may_be_committed(history, run.id, name, at):
                continue
            undos = [entry for entry in history.events["reverted"] if entry["id"] == run.id]
            for token in (child["token"] for child in call["children"]):
                runs = [r for r in history.completions(token, at) if r.spec["parent_id"] == run.id]
                if runs and not history.may_be_unsettled(runs[-1]):
                    holds = any(token in u["children"] and u["at"] > runs[-1].ended for u in undos)
                    yield holds or history.may_have(["delete"], token), f"{token} of {run.token}"


def check_giving_up_undoes(history):
    """A job that calls fail() or is cancelled does not end with pending undos (rules S17, S19)."""
    for _, run, dead in ended_jobs(history):
        if dead and dead["reason"] in ("failed_by_handler", "cancelled"):
            yield not dead["pending_undos"], f"{run.token}: {dead}"


def check_cancelled_job_is_undone(history):
    """The next run of a job that was cancelled with pending undos undoes it (rule S19)."""
    for action in history.actions("cancel"):
        for job in action["jobs"]:
            after = job["after"] or {}
            is_waiting = job["state"] in WAITING and after.get("state") in WAITING
            has_run = after.get("deliveries") != job["deliveries"]
            if is_waiting and job["pending_undos"] and not has_run and not action["error"]:
                runs = [
                    run for run in history.runs_by_id[job["id"]] if run.started > action["began"]
                ]
                yield runs and runs[0].is_undoing, job["token"]


def check_filter_spares_undone_job(history):
    """A retry by filter begins an undone job again only on request (rule F4).

    A child job is left out, because the retry of its parent takes it along (rule S20).
    """
    for request in history.events["retry_all"]:
        action = next(iter(history.actions("retry", after=request["at"])), None)
        for job in action["jobs"] if action and not request["begin_again"] else ():
            runs = [run for run in history.runs_by_id[job["id"]] if run.started < action["listed"]]
            is_undone = runs and runs[-1].is_undoing and not job["pending_undos"]
            if is_undone and job["reason"] != "undo_failed" and "parent" not in runs[-1].spec:
                yield not was_revived(job), job["token"]
