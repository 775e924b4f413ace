# SPDX-License-Identifier: MIT
"""Every stored job runs as often as it should, and no other job runs."""
from collections import Counter

from history import index_by
from workload import FAILS_ON_TIMEOUT, SHORT_LIVED

FAILURES = ("raise", "crash", "JobTimeout")


def check_not_lost(history):
    """A stored job completes, is dead at the end, or was deleted or replaced (rules B1, O2)."""
    if not history.events["finished"]:
        return
    pushes = [push for push in history.events["push"] if push["verdict"] != "duplicate"]
    ended = {job["token"] for job in history.events["dead"][-1]["jobs"]}
    ended |= {push["earlier"] for push in pushes}
    for push in pushes:
        token = push["token"]
        is_purged = history.specs[token]["name"] == SHORT_LIVED and history.hooks[push["id"]]
        is_deleted = is_purged or history.may_have(["delete"], token)
        yield history.completions(token) or token in ended or is_deleted, token


def check_completes_once(history):
    """A job does not run again after it has succeeded (rules D1, O2)."""
    for runs in index_by(lambda run: (run.id, run.token), history.runs).values():
        for run in runs:
            if run.outcome == "ok":
                yield run is runs[-1] or history.may_be_unsettled(run), run.token


def check_duplicates(history):
    """A refused push or a duplicate never runs, nor a replaced payload later (rules B5, B6)."""
    for refusal in history.events["refused"]:
        yield not history.runs_by_token[refusal["token"]], refusal["token"]
    for push in history.events["push"]:
        token, earlier = push["token"], push["earlier"]
        if push["verdict"] == "replaced":
            yield all(run.started < push["at"] for run in history.runs_by_token[earlier]), earlier
        elif push["verdict"] == "duplicate":
            yield not history.runs_by_token[token] or may_have_reused_id(history, push), token


def may_have_reused_id(history, push):
    """An idempotent push is stored again if the earlier job has been deleted."""
    earlier = history.specs[push["earlier"]]
    deletions = [a for a in history.actions("delete", before=push["at"]) if a["state"] == "any"]
    return earlier["options"].get("idempotent") and (
        earlier["name"] == SHORT_LIVED
        or history.may_have(["delete"], earlier["token"], before=push["at"])
        or any(history.may_match(earlier, action["filter"]) for action in deletions)
    )


def lasting_key(spec):
    options = spec["options"]
    if options.get("unique_scope") == "until_done":
        return options["queue"], options["unique"]
    return None


def may_be_ending(history, token, at):
    """Whether the job may have been cancelled, or have begun its undos."""
    is_undone = any(run.is_undoing for run in history.runs_by_token[token])
    return is_undone or history.may_have(["cancel"], token, before=at)


def check_cancelled_job_takes_no_push(history):
    """No push is a duplicate of a job whose cancellation has been accepted (rule B6)."""
    pushes = history.events["push"]
    duplicates = [push for push in pushes if push["verdict"] == "duplicate"]
    for cancel in history.actions("cancel"):
        if cancel["filter"] is not None or not cancel["count"]:
            continue
        for job in (job for job in cancel["jobs"] if lasting_key(history.specs[job["token"]])):
            later = [push for push in pushes if push["at"] > cancel["at"]]
            is_replaced = any(p["id"] == job["id"] and p["verdict"] == "replaced" for p in later)
            yield is_replaced or not any(
                push["id"] == job["id"]
                and push["at"] > cancel["at"]
                and not history.may_have(["retry"], job["token"], cancel["at"], push["at"])
                for push in duplicates + history.events["refused"]
            ), job["token"]


def check_unique_key_is_held(history):
    """Only a successor is stored with the key of a job that has still to run (rule B6)."""
    owners = {}
    for push in history.events["push"]:
        spec = history.specs[push["token"]]
        if (key := lasting_key(spec)) and push["verdict"] == "stored":
            if key in owners and spec["options"]["on_duplicate"] != "replace":
                later = [run for run in history.runs_by_id[owners[key]] if run.started > push["at"]]
                tokens = [p["token"] for p in history.events["push"] if p["id"] == owners[key]]
                has_left = any(history.moves_of(token, before=push["at"]) for token in tokens)
                if not any(may_be_ending(history, token, push["at"]) for token in tokens):
                    yield not later or has_left or history.hooks[owners[key]], push["token"]
            owners[key] = push["id"]


def check_unique_runs_alone(history):
    """Jobs with the same key do not run at the same time (rule B6)."""
    for key, runs in index_by(lambda run: lasting_key(run.spec), history.runs).items():
        if key:
            for earlier, later in zip(runs, runs[1:]):
                yield earlier.ended <= later.started, f"{earlier.token} and {later.token}"


def check_transactions(history):
    """A job does not start before its commit, and never after a rollback (rules B8, B15)."""
    for end in history.events["transaction_ending"]:
        for token in end["tokens"]:
            runs = history.runs_by_token[token]
            yield not runs or end["commits"] and runs[0].started > end["at"], token


def check_tries(history):
    """Pauses, limits and copies use no tries, and no job gets more than it has (rule C4)."""
    if history.killed_at:  # rule C5: a rescue may or may not use a try
        return
    for job in (job for listing in history.events["dead"] for job in listing["jobs"]):
        spec = history.specs[job["token"]]
        if job["reason"] == "attempts_exhausted" and "steps" not in spec:
            failures = sum(run.outcome in FAILURES for run in history.runs_by_id[job["id"]])
            yield failures >= spec["options"]["tries"], f"{job['token']} had too few"
    for (_, token), runs in index_by(lambda run: (run.id, run.token), history.runs).items():
        spec = history.specs[token]
        if "steps" not in spec and not history.may_have(["retry"], token, before=runs[-1].started):
            attempts = sum(run.outcome in (*FAILURES, "ok") for run in runs)
            yield attempts <= spec["options"].get("tries", 1), f"{token} had too many"


def check_revisions(history):
    """A job runs with the payload that its last revising attempt has left (rule E4)."""
    for (_, token), runs in index_by(lambda run: (run.id, run.token), history.runs).items():
        for run, later in zip(runs, runs[1:]):
            if not history.may_be_unsettled(run):
                expected = run.spec.get("revisions", 0) + (run.outcome == "revise")
                yield later.spec.get("revisions", 0) == expected, token


def check_edits(history):
    """A job runs with the arguments of its last successful edit (rule F13)."""
    edits = index_by(lambda edit: (edit["id"], edit["token"]), history.events["edit"])
    for run in history.runs:
        earlier = [edit for edit in edits[run.id, run.token] if edit["began"] < run.started]
        last = earlier[-1] if earlier else history.specs[run.token]
        yield run.spec.get("edition") == last.get("edition"), run.token


def check_timeouts(history):
    """Only jobs that hang time out, and each timeout is one failed attempt (rules I1, I2, F2)."""
    for job in (job for listing in history.events["dead"] for job in listing["jobs"]):
        spec, text = history.specs[job["token"]], f"{job['token']}: {job}"
        if not spec.get("hangs"):
            yield job["reason"] != "timed_out", text
        elif job["reason"] not in ("cancelled", "expired") and not history.killed_at:
            tries = 1 if spec["name"] == FAILS_ON_TIMEOUT else spec["options"]["tries"]
            yield (job["reason"], job["attempt"]) == ("timed_out", tries), text


def check_ticks(history):
    """A schedule pushes one job per tick (rule T1), besides those that the operator runs."""
    manual = sum(op["arguments"]["action"] == "run" for op in history.ops("control_schedule"))
    jobs = {run.id: (run.token, run.tick) for run in history.runs if run.tick}
    for tick, count in Counter(jobs.values()).items():
        yield count <= 1 + manual, str(tick)
