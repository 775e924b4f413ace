# SPDX-License-Identifier: MIT
"""`drain.py DSN` finishes the work in a store of fixture_app.py, and prints what it observes."""
from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from datetime import datetime
from typing import Any

from fixture_app import ledger, run_php, work
from dumps import set_clock
from jobqueue import Dashboard, JobInfo, Queue, QueueError

QUEUES = ["default", "later", "limited", "crashed", "periodic", "paused", "python"]
ALL_QUEUES = [*QUEUES, "php"]
STATES = ["ready", "delayed", "blocked", "reserved", "dead"]
JOB_FIELDS = """name state version priority group unique context options failures crashes
    available_at blocked_by progress result kept_until reason"""
STEP_FIELDS = "occurrence kind state value error_class error_message due_at"
FLOW_FIELDS = "kind state total pending done failed skipped dead failed_key failed_error"
SCHEDULE_FIELDS = "job cron every timezone missed overlap paused next_run_at skipped_runs"
LIMIT_FIELDS = "concurrency rate quota quota_used per weight ordered"


def show(title: str, item: Any, names: str) -> None:
    """Prints the fields that are set. Times are cut to the minute, which every store shares."""
    fields = []
    for name in names.split():
        value = item[name] if isinstance(item, dict) else getattr(item, name)
        if value:
            fields.append(f"{name}={format(value, '%dT%H:%M' if type(value) is datetime else '')}")
    print(f"{title}:", *fields)


def name_of(job: JobInfo) -> str:
    is_generated = "~" in job.id or re.match("[0-9a-f]{8}-", job.id)
    return f"({job.name} {job.payload})" if is_generated else job.id


def show_job(queue: Queue, id: str) -> None:
    job = queue.find(id)
    assert job, f"the job {id} is missing"
    show(f"  job {name_of(job)}", job, JOB_FIELDS)
    if job.last_error:
        show("    error", job.last_error, "class message")
    for entry in job.history:
        show("    history", entry, "outcome")
    for step in queue.steps(id):
        show(f"    step {step.name}", step, STEP_FIELDS)
    if preview := queue.preview(id):
        print("    preview:", preview)


def show_store(queue: Queue) -> None:
    for name in ALL_QUEUES:
        show(f"queue {name}", queue.stats(name), " ".join(STATES) + " cancelled paused capacity")
        jobs = [job for s in STATES for job in queue.jobs(name, s)]
        for job in sorted(jobs + queue.jobs(name, "dead", reason="cancelled"), key=name_of):
            show_job(queue, job.id)
    for flow in sorted(queue.flows(), key=lambda flow: (flow.kind, flow.total, flow.name)):
        show(f"flow of {flow.name}", flow, FLOW_FIELDS)
    for schedule in queue.schedules():
        show(f"schedule {schedule['name']}", schedule, SCHEDULE_FIELDS)
    for limit in queue.limits():
        show(f"limit {limit['queue']} {limit['group']}", limit, LIMIT_FIELDS)


def show_dashboard(queue: Queue) -> None:
    dashboard = Dashboard(queue)

    def get(path: str) -> Any:
        status, _, body = dashboard.handle("GET", f"/api/{path}", "/", "", "", b"")
        assert status == 200, f"{path}: {body!r}"
        return json.loads(body)

    while not (overview := get("overview"))["sampled_at"]:
        pass  # a request counts for at most a second, and the next one continues
    show("dashboard totals", overview["totals"], " ".join(STATES))
    jobs = [
        job for q in ALL_QUEUES for s in STATES for job in get(f"jobs?queue={q}&state={s}")["jobs"]
    ] + get("jobs?reason=cancelled")["jobs"]
    details = [get(f"jobs/{job['id']}") for job in jobs]
    print("dashboard jobs:", sum(not job["payload_error"] for job in details))
    print("dashboard steps:", sum(get(f"jobs/{job['id']}/steps")["total"] for job in jobs))
    print("dashboard flows:", len([get(f"flows/{flow['id']}") for flow in get("flows")["flows"]]))
    for flow in get("flows")["flows"]:
        if flow["name"] == "compare":
            members = get(f"flows/{flow['id']}")["members"]
            print("dashboard keys of child jobs:", [member["key"] for member in members])
    print("dashboard schedules:", len(get("schedules")["schedules"]))
    print("dashboard groups of dead jobs:", len(get("dead/groups")["groups"]))
    print(
        "dashboard search for a tag:",
        sorted(job["id"] for job in get("jobs?search=user:7")["jobs"]),
    )
    print("dashboard metrics:", sorted(row["name"] for row in get("names")["names"]))
    for path in "workers", "newest", "queues/limited":
        get(path)


def show_history(queue: Queue) -> None:
    """Finds a summary by the digest of an argument. The stores of 0.1.0 do not have this job."""
    for job in queue.jobs(state="done", arg="email=ada@example.com"):
        print(f"history of {job.id}: group={job.group} {job.arguments}")


def show_quotas(queue: Queue) -> None:
    """The stores of 0.1.0 have no quotas of groups."""
    for group in "budget:ada", "budget:bob":
        if quota := queue.quota("default", group):
            show(f"quota of {group}", quota, "quota used")


def show_doctor(queue: Queue, dsn: str) -> None:
    subprocess.run([f"{os.environ['JOBQUEUE_BUILD']}/tests/support/audit/audit", dsn], check=True)
    problems = [check for check in queue.doctor() if check["severity"] == "problem"]
    # The test servers do not sync their writes.
    print("doctor:", sorted({check["check"] for check in problems} - {"durability"}))


def run_workers(queue: Queue) -> None:
    work(queue, QUEUES)
    for first, second in [
        ("default: urgent", "default: ready"),
        ("limited: entry 1", "limited: entry 2"),
        ("limited: entry 2", "limited: entry 3"),
        ("crashed: predecessor", "crashed: successor"),
        ("undo of trip: hotel", "default: after the undo"),
    ]:
        assert second not in ledger or first in ledger[: ledger.index(second)], ledger
    print(*sorted(ledger), sep="\n")
    ledger.clear()


def drain(dsn: str) -> None:
    print("== 00:20, before any worker runs")
    set_clock("00:20")
    queue = Queue(dsn)
    show_store(queue)
    show_job(queue, "done")
    show_history(queue)
    show_dashboard(queue)
    show_doctor(queue, dsn)
    print("push with a used unique key:", queue.push("note", "duplicate", unique="only"))
    print("push with a used id:", queue.push("note", "again", id="idempotent", idempotent=True))
    try:
        queue.push("note", "too many", queue="paused")
    except QueueError as error:
        print("push to a full queue:", type(error).__name__)

    print("\n== 02:40, workers run")
    set_clock("02:40")
    run_workers(queue)
    print(*run_php(dsn, "drain"), sep="\n")
    show_quotas(queue)

    print("\n== 06:40, workers run after a signal, a resume and the retries of failed jobs")
    set_clock("06:40")
    queue.signal("approval", "vote", "Grace")
    queue.resume("paused")
    for job in queue.jobs(state="dead"):
        if job.name == "fail_first":
            queue.retry(job.id)
    run_workers(queue)

    print("\n== what remains")
    show_store(queue)
    show_doctor(queue, dsn)


if __name__ == "__main__":
    drain(sys.argv[1])
