# SPDX-License-Identifier: MIT
"""Flows, steps and child jobs."""
import math
from collections import Counter


def fresh_retries(history):
    """Returns the tokens of the jobs that were retried without their steps (rules S16, S20)."""
    retries = [op for op in history.ops("retry", "edit") if op["arguments"]["fresh"]]
    retries += [op for op in history.ops("retry_saga") if op["arguments"]["how"] != "plain"]
    undone = {
        run.token
        for run in history.runs
        if run.is_undoing and history.may_have(["retry"], run.token)
    }
    return undone | {op["result"][0] for op in retries if op["result"]}


def check_steps_run_once(history):
    """A stored step is not repeated, and a call returns after its child jobs (rules S2, S11)."""
    fresh = fresh_retries(history)
    steps = Counter((step["token"], step["name"]) for step in history.events["step"])
    for (token, name), count in steps.items():
        runs = history.runs_by_token[token]
        jobs = len({run.id for run in runs})  # a parent that starts afresh pushes new child jobs
        may_repeat = token in fresh or any(map(history.may_be_unsettled, runs))
        yield count <= jobs or may_repeat, f"{token} {name}"
    for call in history.events["called"]:
        for child in call["children"]:
            yield history.completions(child, call["at"]), f"{call['token']} before {child}"


def check_pushed_once(history):
    """A member, callback or child job is pushed once (rules V1, V4, S11)."""
    fresh = fresh_retries(history)
    adders = {
        added["token"]: token
        for token, spec in history.specs.items()
        for added in spec.get("adds", ())
    }
    for token, spec in history.specs.items():
        lineage = [spec["token"] for spec in history.lineage(token)]
        if not spec.get("repeats") and not fresh.intersection(lineage[1:]):
            allowed = len(history.completions(adders[token])) if token in adders else 1
            yield len({run.id for run in history.runs_by_token[token]}) <= max(allowed, 1), token


def check_flow_order(history):
    """A member starts after its dependencies, and not in a cancelled flow (rules V1, V6)."""
    cancelled_at = {entry["token"]: entry["at"] for entry in history.events["flow_cancelled"][::-1]}
    for run in history.runs:
        if flow := run.spec.get("flow"):
            for token in run.spec["after"]:
                yield history.completions(token, run.started), f"{run.token} before {token}"
            is_in_time = run.fetched_after < cancelled_at.get(flow, math.inf)
            yield is_in_time or run.is_undoing, f"{run.token} in the cancelled flow {flow}"


def check_flow_end(history):
    """The counters agree with the ledger, and the right callbacks have run (rules V4, V5)."""
    for entry in history.events["flow"]:
        flow, info = entry["token"], entry["info"]
        if not info:
            yield False, f"{flow} is gone"
            continue
        state = info["state"]
        runs = [run for run in history.runs if run.spec.get("flow") == flow]
        done = len({run.id for run in runs if run.outcome == "ok"})
        counts = {key: info[key] for key in ("total", "pending", "done", "failed", "skipped")}
        text = f"{flow} is {state} with {counts}, and the ledger has {done} done"
        yield info["pending"] == 0, text
        yield info["total"] == info["done"] + info["failed"] + info["skipped"], text
        is_exact = not any(map(history.may_be_unsettled, runs))
        yield info["done"] == done if is_exact else info["done"] <= done, text
        if state == "done":
            members = [token for token, spec in history.specs.items() if spec.get("flow") == flow]
            yield all(map(history.completions, members)), text
        else:
            yield not history.runs_by_token[f"{flow}.then"], f"{text}, but `then` ran"
        for role in ["finally_"] + {"done": ["then"], "failed": ["catch"]}.get(state, []):
            token = f"{flow}.{role}"
            holds = history.completions(token) or history.may_have(["delete"], token)
            yield holds, f"{text}, but `{role}` did not run"
