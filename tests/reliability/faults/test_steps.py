# SPDX-License-Identifier: MIT
"""Durable steps keep their guarantees while workers are killed and frozen and the store crashes.

steps_application.py runs the workload and writes a ledger. The checks use only that ledger and the
store's own client. JOBQUEUE_TEST_STEP_FAULTS sets the number of faults per store.

A run of a job is identified by its fence, which grows with every delivery.
"""
from __future__ import annotations

import json
import os
import sqlite3
import sys
import tempfile
from collections import Counter, defaultdict
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest
import steps_application as application
from cluster import SERVER, join_cluster, run
from seeds import get_seed
from stores import STORES

from jobqueue import Queue

FAULTS = int(os.environ.get("JOBQUEUE_TEST_STEP_FAULTS", 20))
ROUNDING_SECONDS = 0.004  # the library counts whole milliseconds
# The steps that are done, and those that have failed.
SAGA_OUTCOMES = [
    ({"reserve", "charge", "ship"}, set()),
    ({"reserve", "charge", "refund", "release"}, {"ship"}),
    ({"reserve", "release"}, {"charge"}),
    (set(), {"reserve"}),
]
Entry = dict[str, Any]
Events = dict[str, list[Entry]]


@dataclass
class Store:
    kind: str
    dsn: str = ""
    directories: list[str] = field(default_factory=list)
    nodes: list[str] = field(default_factory=list)

    def query(self, sql: str) -> str:
        if self.kind == "sqlite":
            with closing(sqlite3.connect(urlsplit(self.dsn).path)) as connection:
                return str(connection.execute(sql).fetchone()[0])
        if self.kind == "postgres":
            return run("psql", "-qXAt", self.dsn, "-c", "SET search_path = jobqueue", "-c", sql)
        socket = f"{self.directories[0]}/socket.mariadb"
        return run("mariadb", "--no-defaults", "-S", socket, "-ujobqueue", "jobqueue", "-Ne", sql)

    def count_step_records(self) -> int:
        if self.kind.startswith("redis"):
            scans = [
                run("redis-cli", "-u", n, "--scan", "--pattern", "*attach*") for n in self.nodes
            ]
            return len("".join(scans).split())
        return int(self.query("SELECT count(*) FROM jobqueue_attachment"))


@pytest.fixture
def store(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Store]:
    """Provides private servers that keep every commit when they are killed."""
    store = Store(request.param, f"sqlite://{tmp_path}/queue.db")
    is_cluster = store.kind == "redis-cluster"
    kind = "redis" if is_cluster else store.kind
    options = ["--owner", os.getpid(), "--durable", "--"]
    options += ["--appendfsync", "always"] if kind == "redis" else []
    options += ["--cluster-enabled", "yes"] if is_cluster else []
    for _ in range(3 if is_cluster else kind != "sqlite"):
        store.directories.append(tempfile.mkdtemp())
        store.dsn = run(SERVER, "start", kind, store.directories[-1], *options).strip()
        store.nodes.append(store.dsn)
    if is_cluster:
        store.dsn = join_cluster(store.nodes)
    yield store
    for directory in store.directories:
        run(SERVER, "remove", directory)


class Ledger:
    def __init__(self, path: Path) -> None:
        self.events: Events = defaultdict(list)
        self.jobs: dict[str, Events] = defaultdict(lambda: defaultdict(list))
        for entry in map(json.loads, path.read_text().splitlines()):
            self.events[entry["event"]].append(entry)
            if "id" in entry:
                self.jobs[entry["id"]][entry["event"]].append(entry)

    def count_faults(self) -> Counter[str]:
        children = {entry["pid"] for entry in self.events["child"]}
        counts = Counter({"store restart": len(self.events["restart"])})
        for fault in self.events["kill"] + self.events["freeze"]:
            first, *others = fault["pids"]
            target = "worker" if others else "child" if first in children else "dispatcher"
            counts[f"{fault['event']} {target}"] += 1
        return counts


def of_step(entries: list[Entry], step: str) -> list[Entry]:
    return [entry for entry in entries if entry["step"] == step]


def is_stale(job: Events, entry: Entry) -> bool:
    """Checks whether a later run of the job had started when the entry was written."""
    return any(s["fence"] > entry["fence"] and s["time"] < entry["time"] for s in job["start"])


# Each check yields the violations that it finds in the entries of one job.


def check_steps(job: Events) -> Iterator[str]:
    for step in {entry["step"] for entry in job["returned"]}:
        values = [entry["value"] for entry in of_step(job["returned"], step)]
        if any(value != values[0] for value in values):
            yield f"a step returned different values: {step} {values}"
        executions = of_step(job["ran"], step)
        for stored in (execution for execution in executions if execution["value"] in values):
            if any(e is not stored and e["fence"] >= stored["fence"] for e in executions):
                yield f"a stored step ran again: {step}"
            if is_stale(job, stored):
                yield f"a stale worker stored a step: {step}"
        if (executions or of_step(job["threw"], step)) and not set(values) <= {
            execution["value"] for execution in executions
        }:
            yield f"a step returned a value that its function did not: {step}"


def check_cursor(job: Events) -> Iterator[str]:
    for resumed in job["resumed"]:
        earlier = [c["cursor"] for c in job["checkpointed"] if c["fence"] < resumed["fence"]]
        if resumed["cursor"] < max(earlier, default=0):
            yield "a checkpoint was lost, or a stale worker stored one"
        rows = [row for row in of_step(job["ran"], "row") if row["fence"] < resumed["fence"]]
        if resumed["cursor"] > len(rows):
            yield "a cursor skipped rows"


def check_sleep(job: Events) -> Iterator[str]:
    if job["slept"]:
        seconds = min(e["time"] for e in job["slept"]) - min(e["time"] for e in job["sleeping"])
        if seconds < application.SLEEP_SECONDS - ROUNDING_SECONDS:
            yield "a sleep ended early"


def check_signals(job: Events) -> Iterator[str]:
    # The sender repeats a call that failed, although that call may have stored its signal.
    attempts = Counter(e["value"] for e in job["signalling"] if e["name"] == "approval")
    for received in (entry["value"] for entry in of_step(job["returned"], "approval")):
        if list(dict.fromkeys(received)) != list(range(application.SIGNALS)):
            yield f"a signal was lost or overtaken: {received}"
        if not Counter(received) <= attempts:
            yield f"a signal was received twice: {received}"
    for outcome in of_step(job["returned"], "remark"):
        earliest_timeout = (
            min(e["time"] for e in job["waiting"]) + application.WAIT_SECONDS - ROUNDING_SECONDS
        )
        if outcome["value"] is None:
            if not any(e["name"] == "remark" for e in job["signalling"]):
                yield "a signal was invented"
        elif outcome["time"] < earliest_timeout:
            yield "a wait timed out early"
        elif any(e["name"] == "remark" and e["time"] < earliest_timeout for e in job["signalled"]):
            yield "a signal was lost: the wait timed out"


def check_order(job: Events, parts: list[list[Events]]) -> Iterator[str]:
    """`parts` has the jobs that ran as each child of the order."""
    if not job["end"] and not job["cancel"]:
        yield f"a wake-up was lost: the job did not end; as a dead job: {job['dead']}"
    part_dies = job["pushed"][0]["part_dies"]
    if any(len(jobs) > 1 for jobs in parts):
        yield "a child was pushed twice"
    for outcome in of_step(job["returned"], "parts"):
        tokens = [[e["value"] for part in jobs for e in part["returned"]] for jobs in parts]
        if outcome["value"] == "failed":
            is_right = part_dies or bool(job["cancel"])
        else:
            is_right = not part_dies and all(map(list.__contains__, tokens, outcome["value"]))
        if not is_right:
            yield f"a call returned the wrong results: {outcome['value']}"


def check_saga(job: Events) -> Iterator[str]:
    done, failed = ({entry["step"] for entry in job[event]} for event in ("returned", "failed"))
    if not job["end"] or (done, failed) not in SAGA_OUTCOMES:
        yield f"a saga is neither done nor compensated: {done}, failed {failed}, {job['dead']}"
    for (step, tries), starts in Counter((e["step"], e["tries"]) for e in job["began"]).items():
        if 0 < tries < starts:
            yield f"a step started more often than its tries: {step}, {starts} of {tries}"
        if step not in done | failed:
            yield f"a step started but has no outcome: {step}"


def find_violations(ledger: Ledger) -> Iterator[str]:
    parts: dict[tuple[str, int], set[str]] = defaultdict(set)
    for start in ledger.events["start"]:
        if "part" in start:
            parts[start["order"], start["part"]].add(start["id"])
    for job_id, job in ledger.jobs.items():
        found = [*check_steps(job), *check_cursor(job), *check_sleep(job), *check_signals(job)]
        if job["saga"]:
            found += check_saga(job)
        if job["pushed"]:
            ids = [parts[job_id, part] for part in range(application.CHILDREN)]
            found += check_order(job, [[ledger.jobs[id] for id in part] for part in ids])
        yield from (f"{violation} (job {job_id})" for violation in found)
    for entry in ledger.events["stuck"]:
        yield f"a wake-up was lost: {entry['jobs']} did not end"


def run_application(store: Store, directory: Path, faults: int) -> list[str]:
    """Returns the violations."""
    seed = get_seed()
    arguments = [store.dsn, directory, faults, seed, *store.directories]
    run(sys.executable, application.__file__, *arguments)
    ledger = Ledger(directory / "ledger")
    stale = sum(is_stale(ledger.jobs[entry["id"]], entry) for entry in ledger.events["ran"])
    print(f"\n{store.kind}:", dict(sorted(ledger.count_faults().items())))
    events = ("end", "start", "ran", "threw", "retry", "signalled", "saga", "began", "failed")
    print({event: len(ledger.events[event]) for event in events})
    print("step functions that ended after their job had started elsewhere:", stale)
    assert ledger.count_faults().total() == faults
    violations = list(find_violations(ledger))
    if count := store.count_step_records():
        violations.append(f"records were left behind: {count}")
    return violations


@pytest.mark.slow
@pytest.mark.parametrize("store", [*STORES, "redis-cluster"], indirect=True)
def test_steps_survive_kills_freezes_and_store_crashes(store: Store, tmp_path: Path) -> None:
    assert run_application(store, tmp_path, FAULTS) == []
    # The count of records can be something other than zero.
    queue = Queue(store.dsn)
    queue.signal(queue.push("order"), "approval")
    assert store.count_step_records() > 0
