# SPDX-License-Identifier: MIT
"""Short scenarios that must pass every check, and must fail a given check with a given defect."""
import dataclasses
import itertools
import time
from datetime import datetime, timedelta, timezone

import pytest
import stores
from application import Application
from checks import CHECKS
from defects import DefectiveJob, following, ignoring, overriding, raising, repeating, replacing
from history import History
from jobqueue import Queue, QueueFull
from lockstep import Lockstep
from run import Verdict
from workload import HOUR, order_groups


def job(token, name="mail", does=(), **options):
    options = {"queue": "a", "tries": 1, "backoff": 0, "priority": 0, **options}
    return {"token": token, "name": name, "options": options, **dict(does)}


def push(*arguments, **options):
    return "push", {"spec": job(*arguments, **options)}


def transaction(token, commits=True):
    return "transaction", {"specs": [job(token)], "flow": None, "commits": commits}


def limit(options, **subject):
    return "limit", {"subject": {"queue": "a", **subject}, "options": options}


def pause(**subject):
    return "pause", {"subject": {"queue": "a", **subject}, "ttl": 0}


def work(count=None):
    return "work", {"count": count}


def reschedule(pick, priority=None, delay=None, among="waiting", count=1):
    """`pick` is the position of the first job in the order of tokens."""
    jobs = dict(among=among, pick=pick, count=count)
    return "reschedule", dict(jobs, priority=priority, delay=delay, uses_at=False)


def quota(n, per=HOUR, **subject):
    return limit({"quota": n, "per": per}, **subject)


def reporting(cost, group_only=False, when="always"):
    return {"report": {"cost": cost, "group_only": group_only, "when": when}}


def throttled(delay, all_groups=False):
    return {"plan": ["throttle"], "throttle_for": delay, "all_groups": all_groups}


def chain():
    first = job("first", does={"flow": "f", "after": []})
    second = job("second", does={"flow": "f", "after": ["first"]}, priority=9)
    callbacks = {role: job(f"f.{role}", "callback") for role in ("then", "finally_")}
    flow = dict(token="f", kind="chain", members=[first, second], on_failure="continue")
    return "flow", dict(flow, callbacks=callbacks)


def batch_in_two_queues():
    member = {"flow": "f", "after": []}
    members = [job("first", does=member), job("second", does=member, queue="b")]
    queues = {"then": "b", "finally_": "a"}
    callbacks = {role: job(f"f.{role}", "callback", queue=queues[role]) for role in queues}
    flow = dict(token="f", kind="batch", members=members, on_failure="continue")
    return "flow", dict(flow, callbacks=callbacks)


FAILS, RAISES = {"plan": ["fail"]}, {"plan": ["raise"]}
SHOP, ACCOUNT = {"group": "shop:1", "tags": ["red", "blue"]}, {"group": "account:1"}
KEY = {"unique": "k2", "unique_scope": "until_done"}
RESERVE, COPY = ("reserve", {"count": 4}), ("copy", {})
CAPACITY = "capacity", {"queue": "a", "n": 1}
MOVE = "move", {"filter": {"queue": "a"}, "state": "waiting", "to": "b"}
CANCEL = "cancel", {"pick": 0, "hard": False}
RETRY_ALL = "retry_all", {"filter": {}, "reason": None}
CALL = {"kind": "call", "children": [job("y", does={"parent": "x"}, delay=HOUR)], "catches": False}
UNDOABLE, WAIT = {"kind": "function", "faults": [], "undo": []}, {"kind": "wait"}
UNDOABLE_CALL = {**CALL, "children": [job("y", does={"parent": "x"})], "undo": []}
SAGA = push("x", does={"steps": [UNDOABLE, UNDOABLE_CALL, WAIT]})
FAULTY = {**UNDOABLE, "faults": ["raise after"], "undo": ["raise before"]}

SCENARIOS = {
    "plain": [push("x"), work()],
    "two_queues": [batch_in_two_queues(), work(3), work()],
    "move": [push("x"), push("y"), push("z", delay=HOUR), MOVE, work()],
    "move_held": [
        limit({"concurrency": 1}, tag="red"),
        *(push(token, **SHOP) for token in "wxy"),
        push("z", does={"steps": [UNDOABLE, WAIT]}, **KEY),
        work(2),
        MOVE,
        work(),
    ],
    "raise_priority": [*map(push, "xyz"), reschedule(2, priority=5), COPY, work()],
    "postpone": [push("x", **SHOP), reschedule(0, delay=HOUR), COPY, work()],
    "hurry": [push("x", delay=HOUR), push("y"), reschedule(0, delay=0), push("z"), work()],
    "reschedule_ordered": [
        order_groups("a"),
        *(push(token, **ACCOUNT) for token in "vwxyz"),
        *(reschedule(1, delay=HOUR), reschedule(4, priority=5), work()),
    ],
    "reschedule_parent": [
        push("x", does={"steps": [CALL]}),
        *(work(), reschedule(0, priority=5), reschedule(0, priority=9, delay=0), COPY),
    ],
    "reschedule_refused": [
        order_groups("a"),
        push("w", does=RAISES, tries=2, backoff=HOUR, **ACCOUNT),
        *(work(), push("x", **KEY), RESERVE, push("y", **KEY, on_duplicate="replace")),
        reschedule(0, priority=5, among="any", count=3),
        *(chain(), reschedule(0, delay=HOUR, among="flow")),
    ],
    "revise": [push("x", does={"plan": ["revise", "revise"]}, **SHOP), work(1), COPY, work()],
    "cancel": [push("x"), CANCEL, work()],
    "cancel_paused": [
        pause(tag="red"),
        *(push(token, **SHOP) for token in "xy"),
        work(),
        ("cancel_all", {"filter": {"tag": "red"}, "state": "waiting", "hard": False}),
    ],
    "delete": [push("x"), ("delete", {"pick": 0})],
    "delete_by_filter": [
        push("z", delay=3600),
        push("x", does={"steps": [CALL]}, group="shop:1"),
        work(),
        ("delete_all", {"filter": {"group": "shop:1"}, "state": "any"}),
    ],
    "full": [CAPACITY, push("x"), push("y"), CANCEL, push("z")],
    "retry": [push("x", does=FAILS), work(), RETRY_ALL],
    "retry_delayed": [
        push("x", delay=HOUR),
        CANCEL,
        ("retry_all", {"filter": {}, "reason": "any"}),
    ],
    "rerun": [push("x", track=True, **SHOP), work(), ("rerun", {"pick": 0}), COPY],
    "edit": [
        push("x", does={**FAILS, "edition": 0}, **SHOP),
        *(work(), ("edit", {"pick": 0, "state": "dead", "fresh": False}), COPY),
    ],
    "due_retry": [push("x", does=RAISES, tries=2), work(1), push("y", tags=["red"]), work()],
    "timeout": [push("x", does={"hangs": True}, timeout=0.03, tries=2)],
    "unique": [*(push(token, **KEY, on_duplicate="keep") for token in "xy"), RESERVE],
    "cancel_and_push": [
        *(push("x", **KEY, on_duplicate="keep"), RESERVE),
        ("cancel_and_push", {"pick": 0, "spec": job("y", **KEY, on_duplicate="keep")}),
        push("z", **KEY, on_duplicate="keep"),
    ],
    "replace": [
        push("x", **KEY, on_duplicate="replace", group="shop:1"),
        push("y", **KEY, on_duplicate="replace", group="shop:2"),
        pause(name="sync"),
    ],
    "rollback": [transaction("x", commits=False)],
    "full_in_transaction": [CAPACITY, transaction("x"), transaction("y"), CANCEL, transaction("z")],
    "pause_host": [push("x", does=FAILS), work(1), push("y"), ("pause_host", {})],
    "restart": [("restart_unknown", {})],
    "pause": [
        pause(name="mail"),
        *(push("x", **SHOP), push("y", "sync", **SHOP), work(), work()),
        *(("resume", {"pick": 0}), work()),
    ],
    "limits": [
        limit({"concurrency": 3}, group="shop:*"),
        limit({"concurrency": 2}, name="mail"),
        limit({"concurrency": 2}, tag="red"),
        limit({"concurrency": 1}, tag="blue"),
        *(push(token, **SHOP) for token in "xyz"),
        RESERVE,
    ],
    "rate": [
        limit({"rate": 1, "per": HOUR}, name="mail"),
        *(push("x", **SHOP), push("y"), work()),
    ],
    "quota": [
        limit({"quota": 100, "per": HOUR}),
        *(push("x", **SHOP, cost=50), push("y", cost=50), push("z", cost=50), work()),
    ],
    "group_quota": [
        *(quota(100, group="shop:*"), quota(200, group="shop:2")),
        *(push(token, group="shop:1", cost=60) for token in "tu"),
        *(push(token, group="shop:2", cost=60) for token in "vwxy"),
        *(push("z", cost=60), work(), COPY, work()),
    ],
    "changed_group_quota": [
        quota(100, group="shop:*"),
        *(push(token, **SHOP, cost=60) for token in "wxyz"),
        *(work(), quota(130, group="shop:*"), work(), ("remove_limit", {"pick": 0}), work()),
    ],
    "overtaken_admission": [  # the chain's second member is more urgent than the admitted job
        *(limit({"concurrency": 1}), quota(200, group="shop:*"), push("v", **SHOP), chain()),
        *(push(token, group=f"shop:{n}", cost=60) for n, token in enumerate("wxyz", 2)),
        work(),
    ],
    "quota_set_again": [  # no worker sees the queue without its quota
        *(quota(100), push("x", cost=60), work()),
        *(("remove_limit", {"pick": 0}), quota(200), work()),
    ],
    "cancelled_before_suspension": [
        quota(200, group="shop:*"),
        push("x", does={"steps": [WAIT]}, **SHOP, cost=60),
        *(("work", {"count": None, "meanwhile": [CANCEL]}), work()),
    ],
    "ended_charges": [quota(100, per=0.05, group="shop:*"), push("x", **SHOP, cost=60)],
    "lower_report": [
        *(quota(100), quota(100, group="shop:*")),
        push("x", does={**reporting(10), **RAISES}, **SHOP, cost=60, tries=2),
        *(push(token, **SHOP, cost=60) for token in "yz"),
        work(),
    ],
    "higher_report": [
        quota(100, group="shop:*"),
        *(push("x", does=reporting(90), **SHOP), push("y", **SHOP, cost=60), work()),
    ],
    "group_only_report": [
        *(quota(100), quota(100, group="shop:*")),
        push("x", does=reporting(10, group_only=True), **SHOP, cost=60),
        *(push("y", **SHOP, cost=60), work()),
    ],
    "resumed_report": [
        quota(100, group="shop:*"),
        push("x", does={**reporting(10), "steps": [WAIT]}, **SHOP, cost=60),
        *(work(), ("signal", {"pick": 0}), work()),
    ],
    "reserved_report": [
        *(quota(100), push("x", does=reporting(10), cost=60)),
        *(RESERVE, ("release", {}), work()),
    ],
    "throttled_cost": [
        *(quota(300), quota(100, group="shop:*")),
        *(push("x", does=throttled(0), **SHOP, cost=60), work()),
    ],
    "throttle_group": [
        *(push("x", does=throttled(HOUR), **SHOP), work()),
        *(push("y", "sync", **SHOP), push("z", group="shop:2"), work()),
    ],
    "throttle_all_groups": [
        *(push("x", does=throttled(HOUR, all_groups=True), **SHOP), work()),
        *(push("y", "sync", **SHOP), push("z", group="shop:2"), work()),
    ],
    "hurry_group": [
        *(push(f"other{n}", group=f"shop:{n}") for n in range(4, 9)),
        *(push(f"x{n}", group="shop:9") for n in range(6)),  # its turn is late in the cycle
        *(reschedule(5, priority=9), work()),
    ],
    "urgent": [
        limit({"concurrency": 1}, group="shop:*"),
        *(push(f"other{n}", priority=5) for n in range(6)),
        *(push("x", group="shop:1"), work(2), push("urgent", **SHOP, priority=9), work()),
    ],
    "urgent_among_groups": [
        *(pause(name="sync"), push("urgent", "sync", priority=9), work()),
        *(push(f"grouped{n}", group=f"shop:{n}", priority=9) for n in range(1, 10)),
        *(push(f"ready{n}") for n in range(9)),
        *(("resume", {"pick": 0}), work()),
    ],
    "shared_slot": [
        limit({"concurrency": 1}, name="mail"),
        *(push(f"other{n}", group=f"shop:{n}") for n in range(2, 8)),
        *(push(token, "sync", group="shop:1") for token in "wxyz"),
        *(work(1), push("urgent", group="shop:1", priority=9), work()),
    ],
    "ordered": [
        *(order_groups("a"), pause(name="sync")),
        push("x", does=RAISES, tries=2, **ACCOUNT),
        *(push("y", "sync", **ACCOUNT), push("z", **ACCOUNT), work(), COPY, work()),
    ],
    "ordered_retry": [
        order_groups("a"),
        ("push_many", {"specs": [job(token, does=FAILS, **ACCOUNT) for token in "xyz"]}),
        *(work(), COPY, RETRY_ALL, COPY),
    ],
    "chain": [chain()],
    "cancel_saga": [SAGA, work(), CANCEL, COPY],
    "retry_undone": [push("x", does={"steps": [UNDOABLE], **FAILS}), work(), RETRY_ALL],
    "delete_saga": [SAGA, work(), ("delete", {"pick": 0})],
    "failed_undo": [push("x", does={"steps": [UNDOABLE, FAULTY]}), work(), COPY],
    "failed_undo_of_call": [
        push("x", does={"steps": [{**UNDOABLE_CALL, "undo": ["raise before"] * 2}], **FAILS})
    ],
    "steps": [push("x", does={"steps": [{"kind": "function", "failures": 0}], **FAILS})],
}


def retry_newest_first(queue, state="dead", **options):
    jobs = sorted(queue.jobs(state=state), key=lambda job: job.payload["token"], reverse=True)
    for job in jobs:
        Queue.retry(queue, job.id)
        time.sleep(0.002)
    return len(jobs)


def cancel_retried_jobs(queue, count):
    queue.cancel(all=True)
    return count


def end_all_delays(queue, count):
    Queue.retry(queue, state="delayed")
    return count


def add_deliveries(queue, jobs, counter=itertools.count()):
    return [dataclasses.replace(job, deliveries=next(counter)) for job in jobs]


def show_as_cancelled(queue, jobs):
    return [dataclasses.replace(job, reason=job.reason and "cancelled") for job in jobs]


def hide_undos(queue, steps):
    return [dataclasses.replace(step, has_pending_undo=False) for step in steps]


def push_again_under_one_id(queue, /, *arguments, **options):
    Queue.push(queue, *arguments, queue="a")
    return "id"


def push_again(queue, ids):
    jobs = list(map(queue.find, ids))
    queue.delete(ids, state="waiting")
    for each in jobs:
        queue.push(each.name, each.payload, id=each.id, queue="b", priority=each.priority)


def after_rescheduling(defect):
    """Calls defect(queue, ids) after a correct change."""

    def call(queue, ids, **options):
        count = Queue.reschedule(queue, ids, **options)
        defect(queue, ids)
        return count

    return replacing("reschedule", call)


def reset_children(queue, ids):
    children = [job.id for job in queue.jobs(state="waiting") if "parent" in job.payload]
    Queue.reschedule(queue, children, priority=0)


class PretendingQueue(Queue):
    """Does not reschedule a job, but then shows it with the new values."""

    shown = {}

    def reschedule(self, ids, priority, delay):
        changes = {} if priority is None else {"priority": priority}
        if delay is not None:
            changes["available_at"] = datetime.now(timezone.utc) + timedelta(seconds=delay)
        self.shown = self.shown | dict.fromkeys(ids, changes)
        return len(ids)

    def find(self, id):
        found = super().find(id)
        return found and dataclasses.replace(found, **self.shown.get(id, {}))


def show_as_used_up(queue, found):
    return found and dataclasses.replace(found, used=found.quota)


def favour_group(queue, ids):
    queue.limit("a", queue.find(ids[0]).group, weight=1000)


WITHOUT_KEY = overriding("push", unique=None, unique_scope=None, on_duplicate=None)


class HidingQueue(overriding("cancel", "tag", dry_run=True), ignoring("find")):
    """Pretends that the jobs that it should have cancelled are gone."""


CONTROLS = [  # the check that must fail, the scenario, the defect
    ("not_lost", "plain", ignoring("push", "id")),
    ("pushed_once", "plain", repeating("push")),
    ("duplicates", "unique", replacing("push", push_again_under_one_id)),
    ("unique_key_is_held", "unique", WITHOUT_KEY),
    ("cancelled_job_takes_no_push", "cancel_and_push", ignoring("cancel", 1)),
    ("unique_runs_alone", "unique", WITHOUT_KEY),
    ("stored_fields", "replace", overriding("push", group="shop:1")),
    ("listed_waits", "failed_undo", overriding("jobs", "signal", signal=None)),
    ("transactions", "rollback", replacing("using", lambda queue, connection: queue)),
    ("tries", "due_retry", overriding("push", tries=1)),
    ("timeouts", "timeout", overriding("push", tries=3)),
    ("action_is_complete", "cancel", ignoring("cancel", True)),
    ("action_is_complete", "cancel_paused", overriding("cancel", "tag", dry_run=True)),
    ("action_is_complete", "delete", ignoring("delete", 0)),
    ("action_is_complete", "retry", ignoring("retry", 0)),
    (
        "failure_has_reason",
        "cancel",
        replacing("cancel", lambda queue, id, hard: Queue.cancel(queue, [id, "unknown"])),
    ),
    ("counts", "cancel_paused", following("cancel", lambda queue, count: count - 1)),
    ("counts", "retry", following("retry", lambda queue, count: count + 1)),
    ("retried_job_runs", "retry", following("retry", cancel_retried_jobs)),
    ("retry_keeps_due_time", "retry_delayed", following("retry", end_all_delays)),
    ("stays_removed", "cancel_paused", HidingQueue),
    (
        "deletion_spares_others",
        "delete_by_filter",
        overriding("delete", "group", group=None, all=True),
    ),
    ("cancelling_makes_room", "full", raising("push", QueueFull("the queue is full"))),
    ("worker_pause", "pause_host", following("reserve", lambda queue, job: True)),
    ("unknown_worker", "restart", ignoring("restart_workers")),
    ("pause", "pause", ignoring("pause")),
    ("stuck", "pause", ignoring("resume")),
    ("only_held_jobs_wait", "pause", overriding("pause", name=None, group="shop:1")),
    ("held_job_costs_nothing", "pause", following("jobs", add_deliveries)),
    ("held_job_costs_nothing", "pause", overriding("push", delay=HOUR)),
    ("concurrency", "limits", overriding("limit", "tag", concurrency=2)),
    ("rate", "rate", overriding("limit", "rate", rate=2)),
    ("quota", "quota", overriding("limit", "quota", quota=150)),
    ("quota", "quota", overriding("push", "group", cost=0)),
    ("only_held_jobs_wait", "quota", overriding("limit", "quota", rate=1)),
    ("quota", "group_quota", overriding("push", "group", cost=30)),
    ("quota", "changed_group_quota", overriding("limit", "quota", quota=200)),
    ("only_held_jobs_wait", "group_quota", overriding("limit", "quota", rate=1)),
    ("quota_is_reported", "changed_group_quota", ignoring("remove_limit", True)),
    ("quota_is_reported", "group_quota", ignoring("quota")),
    ("quota_is_reported", "group_quota", overriding("quota", cost=0)),
    ("quota_is_reported", "group_quota", overriding("limit", "quota", per=2 * HOUR)),
    ("quota_follows_runs", "group_quota", following("quota", show_as_used_up)),
    ("leftovers", "ended_charges", overriding("limit", "quota", per=HOUR)),
    ("hurried_group_is_next", "hurry_group", PretendingQueue),
    ("hurrying_gives_one_turn", "hurry_group", after_rescheduling(favour_group)),
    ("priority", "urgent", overriding("push", "group", priority=0)),
    ("due_order", "due_retry", overriding("push", "tags", priority=1)),
    ("ordered_groups", "ordered", overriding("limit", ordered=None, concurrency=1)),
    ("ordered_groups", "ordered_retry", replacing("retry", retry_newest_first)),
    ("reschedule_changes_jobs", "raise_priority", ignoring("reschedule", 1)),
    ("reschedule_changes_jobs", "postpone", overriding("reschedule", delay=HOUR / 2)),
    ("reschedule_changes_jobs", "hurry", overriding("reschedule", priority=1)),
    ("reschedule_changes_jobs", "raise_priority", overriding("reschedule", delay=HOUR)),
    ("reschedule_changes_jobs", "raise_priority", after_rescheduling(push_again)),
    ("reschedule_refusals", "reschedule_refused", ignoring("reschedule", 3)),
    ("reschedule_refusals", "reschedule_parent", overriding("reschedule", delay=None)),
    ("reschedule_refusals", "hurry", following("reschedule", lambda queue, count: 0)),
    ("reschedule_reaches_children", "reschedule_parent", after_rescheduling(reset_children)),
    ("postponed_job_is_not_early", "postpone", PretendingQueue),
    ("only_held_jobs_wait", "hurry", PretendingQueue),
    ("priority", "raise_priority", PretendingQueue),
    ("due_order", "hurry", PretendingQueue),
    ("ordered_groups", "reschedule_ordered", PretendingQueue),
    ("flow_order", "chain", replacing("chain", Queue.batch)),
    ("flow_end", "chain", overriding("chain", then=None)),
    ("steps_run_once", "steps", overriding("retry", "reason", fresh=True)),
    ("everything_or_nothing", "delete_saga", overriding("delete", without_undo=True)),
    ("cancelled_job_is_undone", "cancel_saga", ignoring("cancel", True)),
    ("filter_spares_undone_job", "retry_undone", overriding("retry", begin_again=True)),
    ("giving_up_undoes", "failed_undo", following("jobs", show_as_cancelled)),
    ("calls_are_undone", "failed_undo_of_call", following("steps", hide_undos)),
    ("leftovers", "chain", ignoring("delete", 0)),
]


def run(scenario, directory, store="sqlite", connect=Queue):
    directory.mkdir(exist_ok=True)
    trial = Lockstep([store, store], directory, connect=connect)
    if connect is not Queue:
        trial.patience = 5  # some defects keep the store from draining
    trial.run(SCENARIOS[scenario])
    for created in trial.stores:
        created.drop()
    return trial


@pytest.mark.parametrize("store", stores.selected_kinds())
@pytest.mark.parametrize("scenario", SCENARIOS)
def test_scenario_passes_every_check(scenario, store, tmp_path):
    assert dict(Verdict(run(scenario, tmp_path, store)).violations) == {}


@pytest.mark.parametrize("check, scenario, defect", CONTROLS)
def test_check_notices_defect(check, scenario, defect, tmp_path):
    assert check in Verdict(run(scenario, tmp_path, connect=defect)).violations


def report_nothing(job, cost, group_only):
    pass


HANDLER_DEFECTS = [  # the check that must fail, the scenario, a method of the job, its replacement
    ("quota", "higher_report", "report_cost", report_nothing),
    ("quota", "group_only_report", "report_cost", lambda job, cost, **_: job.report_cost(cost)),
    ("quota_follows_runs", "lower_report", "report_cost", report_nothing),
    ("quota_follows_runs", "resumed_report", "report_cost", report_nothing),
    ("quota_follows_runs", "throttled_cost", "throttle", lambda job, delay, **_: job.release(0)),
    ("pause", "throttle_all_groups", "throttle", lambda job, delay, **_: job.throttle(delay)),
    (
        "only_held_jobs_wait",
        "throttle_group",
        "throttle",
        lambda job, delay, **_: job.throttle(delay, all_groups=True),
    ),
]


@pytest.mark.parametrize("check, scenario, method, function", HANDLER_DEFECTS)
def test_check_notices_defective_job(check, scenario, method, function, tmp_path, monkeypatch):
    def handle(application, job, spec, handle_correctly=Application.handle):
        return handle_correctly(application, DefectiveJob(job, method, function), spec)

    monkeypatch.setattr(Application, "handle", handle)
    assert check in Verdict(run(scenario, tmp_path)).violations


@pytest.mark.parametrize("scenario", ["group_quota", "group_only_report"])
@pytest.mark.parametrize("connect", [Queue, overriding("limit", "quota", quota=1000)])
def test_check_for_running_workers_notices_exceeded_quota(scenario, connect, tmp_path):
    history = History(run(scenario, tmp_path, connect=connect).ledger.read(), is_live=True)
    assert all(holds for holds, _ in CHECKS["quota"](history)) == (connect is Queue)


def test_difference_between_stores_is_noticed(tmp_path):
    reference = run("cancel", tmp_path / "reference")
    other = run("cancel", tmp_path / "other", connect=ignoring("cancel", True))
    assert "stores_agree" in Verdict(other, reference).violations


@pytest.mark.parametrize("store", stores.selected_kinds())
def test_stores_may_enqueue_a_callback_at_different_times(store, tmp_path):
    reference = run("two_queues", tmp_path / "reference")
    other = run("two_queues", tmp_path / "other", store)
    assert dict(Verdict(other, reference).violations) == {}


# No client can cause these defects. Each is a second run with these changes in the ledger.
REPEATED_RUNS = {
    "completes_once": {},
    "edits": {"spec": job("x", does={"edition": 1})},
    "ticks": {"id": "other"},
    "revisions": {"spec": job("x", does={"revisions": 1})},
}


@pytest.mark.parametrize("check", REPEATED_RUNS)
def test_check_notices_repeated_run(check, tmp_path):
    ledger = run("plain", tmp_path).ledger
    (start,) = ledger.read("start")
    start["tick"] = "noon"
    again = {**start, "run": "again", "at": time.monotonic(), **REPEATED_RUNS[check]}
    history = History(ledger.read() + [again], is_live=False)
    assert not all(holds for holds, _ in CHECKS[check](history))


# Each follows a correct move, and gets the ids of the ready jobs.
MOVE_DEFECTS = [
    ("not_lost", lambda queue, ids: queue.delete(ids, state="waiting")),
    ("move_is_complete", lambda queue, ids: queue.delete(ids[0], state="waiting")),
    ("move_keeps_jobs", lambda queue, ids: queue.retry(state="delayed")),
    ("due_order", lambda queue, ids: push_again(queue, ids[::-1])),
]


@pytest.mark.parametrize("check, defect", MOVE_DEFECTS)
def test_check_notices_defective_move(check, defect, tmp_path, monkeypatch):
    def run_move(trial, run_correctly=Lockstep.run_move, **options):
        result = run_correctly(trial, **options)
        defect(trial.queue, [each.id for each in trial.jobs("ready")])
        return result

    monkeypatch.setattr(Lockstep, "run_move", run_move)
    assert check in Verdict(run("move", tmp_path)).violations


def test_check_notices_early_start(tmp_path):
    """A trial in lockstep ends the remaining delays without an operation in the ledger."""
    history = History(run("move", tmp_path).ledger.read(), is_live=True)
    assert not all(holds for holds, _ in CHECKS["moved_job_is_not_early"](history))


@pytest.mark.parametrize("undo_has_begun", [True, False])
def test_unlisted_cancellation_counts_only_if_an_undo_has_begun(undo_has_begun, tmp_path):
    """A live job can store an undo and run it between the two listings of an action."""
    ledger = run("cancel_saga", tmp_path).ledger
    history = History(ledger.read(), is_live=True)
    (action,) = history.actions("cancel")
    (listed,) = action["jobs"]
    for listing in (listed, listed["after"]):
        listing.update(state="reserved", cancel=None, pending_undos=[])
    if undo_has_begun:
        action["at"] = time.monotonic()
    assert all(holds for holds, _ in CHECKS["action_is_complete"](history)) == undo_has_begun


def test_every_check_has_a_negative_control():
    controlled = {check for check, *_ in CONTROLS + MOVE_DEFECTS} | {"moved_job_is_not_early"}
    assert CHECKS.keys() - controlled - REPEATED_RUNS.keys() == set()
