# SPDX-License-Identifier: MIT
"""Jobs start in the promised order."""
from history import was_revived
from workload import group_of, is_ordered


def plain_pushes(history):
    """Returns the number and the entry of each push of a job without a unique key, by token."""
    return {
        push["token"]: (number, push)
        for number, push in enumerate(history.events["push"])
        if push["verdict"] == "stored" and "unique" not in history.specs[push["token"]]["options"]
    }


def joined_at(history, push, before):
    """Returns when the job last joined the back of its group, or None if that is unknown."""
    joined = push["began"]
    for action in history.actions("retry", after=push["at"], before=before):
        if any(job["id"] == push["id"] and was_revived(job) for job in action["jobs"]):
            joined = action["began"]
        elif history.hooks[push["id"]] and history.may_select(action, push["token"]):
            joined = None  # it may have died between the listing and the retry
    return joined


def check_ordered_groups(history):
    """An ordered group runs in push order. Retried jobs join at the back, in push order.

    No pause, limit or copy changes that (rules U5, F4, K13).
    """
    pushes, latest = plain_pushes(history), {}
    for run in history.runs:
        if is_ordered(run.spec) and run.token in pushes:
            number, push = pushes[run.token]
            if joined := joined_at(history, push, run.started):
                position, group = (joined, number, run.token), group_of(run.spec)
                latest[group] = max(latest.get(group, position), position)
                yield position == latest[group], f"{run.token} after {latest[group][2]} in {group}"


def due_times(history):
    """Returns when jobs became due and their push numbers, for the runs of which that is known."""
    due = {}
    for token, (number, push) in plain_pushes(history).items():
        spec = history.specs[token]
        since = None if spec["options"].get("delay") else push["at"]
        for run in history.runs_by_token[token]:
            if since and not history.may_have(["retry"], token, since, run.started):
                if not is_ordered(spec) and not spec.get("hangs"):
                    due[run] = since, number
            is_retried = run.outcome == "raise" and not spec["options"]["backoff"]
            since = run.ended if is_retried or run.outcome == "release" else None
    return due


def overtakings(history, due):
    """Yields each run with the later runs of its queue whose jobs could have started instead."""
    for waiting, (since, _) in due.items():
        for run in history.runs:
            is_rival = run.spec["options"]["queue"] == waiting.spec["options"]["queue"]
            if is_rival and since < run.started < waiting.started:
                if not history.may_be_held(waiting.spec, run.started):
                    yield run, waiting


def priority(run):
    return run.spec["options"].get("priority", 0)


def check_priority(history):
    """A job that could start does not wait behind a less urgent one (rules C1, U2).

    Different groups take turns whatever their priorities are. In a queue with a limit of its own,
    the jobs without a group are one of them.
    """
    if history.is_live:
        return
    for run, waiting in overtakings(history, due_times(history)):
        (queue, group), (_, other) = group_of(run.spec), group_of(waiting.spec)
        limits = [limit for limit in history.limits if limit.first < run.started]
        has_queue_limit = any(limit.subject == {"queue": queue} for limit in limits)
        if group == other or not (group and other or has_queue_limit):
            yield priority(run) >= priority(waiting), f"{run.token} before {waiting.token}"


def check_due_order(history):
    """Equally urgent jobs of a group, or without one, start as they became due (rules C1, U2)."""
    if history.is_live:
        return
    due = due_times(history)
    for run, waiting in overtakings(history, due):
        if run in due and group_of(run.spec) == group_of(waiting.spec):
            if priority(run) == priority(waiting):
                yield due[run] < due[waiting], f"{run.token} before {waiting.token}"
