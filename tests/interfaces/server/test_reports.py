# SPDX-License-Identifier: MIT
"""Compares `stats`, the dashboard and Prometheus with a ledger of random jobs.

Covers rules N1, N3, N9 and N12.
"""
from __future__ import annotations

import json
import math
import subprocess
import time
from collections import Counter
from contextlib import contextmanager
from types import SimpleNamespace

import pytest
from ledger import QUEUES, Ledger, Range
from sampling import await_sample
from seeds import get_seed
from serving import PROGRAM, Server
from stores import STORES, fresh_store

pytestmark = pytest.mark.slow

BUCKET_ENDS = [2**i / 1000 for i in range(23)]
STATES = "ready", "delayed", "blocked", "reserved", "dead", "cancelled"
PROMETHEUS_COUNTERS = {
    "done": "jobs_done_total",
    "failed": "attempts_failed_total",
    "timed_out": "attempts_timed_out_total",
    "crashed": "attempts_crashed_total",
    "released": "attempts_released_total",
    "retried": "retries_total",
}


def read_stats(dsn):
    output = subprocess.check_output([PROGRAM, "stats", f"--dsn={dsn}", "--minutes=60", "--json"])
    return {row["queue"]: row for row in json.loads(output)["queues"]}


@pytest.fixture(scope="module", params=STORES)
def reports(request, tmp_path_factory):
    """The ledger of one run, and what is reported after it, by queue. None stands for all queues."""
    directory = tmp_path_factory.mktemp("ledger")
    with contextmanager(fresh_store)(request.param, directory) as dsn:
        subprocess.run([PROGRAM, "migrate", f"--dsn={dsn}"], check=True)
        server = Server([f"--dsn={dsn}"], directory / "server.log")
        try:
            await_sample(server)  # its counters start here
            ledger = Ledger(dsn, directory, get_seed())
            ledger.run()
            prometheus = await_sample(server)
            overview = {name: server.get("/api/overview", queue=name)["totals"] for name in QUEUES}
            overview[None] = server.get("/api/overview")["totals"]
            names = {name: server.get("/api/names", queue=name)["names"][0] for name in QUEUES}
        finally:
            server.stop()
        return SimpleNamespace(
            ledger=ledger,
            stats=read_stats(dsn),
            prometheus=prometheus,
            overview=overview,
            names=names,
        )


# ---- counts -------------------------------------------------------------------------------------


def real_counts(ledger, queue):
    jobs = ledger.jobs_of(queue)
    outcomes = Counter(attempt.outcome for attempt in ledger.attempts_of(queue))
    return {
        "pushed": len(jobs),
        "done": outcomes["done"],
        "failed": outcomes["failed"] + outcomes["gave_up"] + outcomes["timed_out"],
        "timed_out": outcomes["timed_out"],
        "crashed": outcomes["crashed"],
        "released": outcomes["released"] + outcomes["throttled"],
        "retried": outcomes["failed"] + outcomes["crashed"],
        "handed_over": 0,
        "throttled": outcomes["throttled"],
    }


def test_counts_in_stats(reports):
    for queue in QUEUES:
        real, minutes = real_counts(reports.ledger, queue), reports.stats[queue]["per_minute"]
        assert {key: sum(minute[key] for minute in minutes) for key in real} == real, queue


def test_counts_in_prometheus(reports):
    for queue in QUEUES:
        real = real_counts(reports.ledger, queue)
        for key, metric in PROMETHEUS_COUNTERS.items():
            assert reports.prometheus[f'{metric}{{queue="{queue}"}}'] == real[key], (queue, key)


def test_counts_in_the_dashboard(reports):
    for queue, shown in [*reports.overview.items(), *reports.names.items()]:
        real = real_counts(reports.ledger, queue)
        assert (shown["done"], shown["failed"]) == (
            real["done"],
            real["failed"] + real["crashed"],
        ), queue


def test_only_the_dead_jobs_remain(reports):
    for queue in QUEUES:
        dead = sum(job.attempts[-1].outcome != "done" for job in reports.ledger.jobs_of(queue))
        real = dict.fromkeys(STATES, 0) | {"dead": dead, "recently_dead": dead}
        gauges = {s: reports.prometheus[f'jobs{{queue="{queue}",state="{s}"}}'] for s in STATES}
        gauges["recently_dead"] = reports.prometheus[f'recently_dead_jobs{{queue="{queue}"}}']
        for shown in reports.stats[queue], reports.overview[queue], gauges:
            assert {key: shown[key] for key in real} == real, queue


# ---- times --------------------------------------------------------------------------------------


def real_times(reports, queue, kind):
    return [getattr(attempt, kind) for attempt in reports.ledger.attempts_of(queue)]


def aggregate(function, times):
    return Range(function([t.low for t in times]), function([t.high for t in times]))


def count_up_to(end, times):
    return Range(sum(t.high <= end for t in times), sum(t.low <= end for t in times))


def buckets_of_percentile(percent, times):
    real = aggregate(
        lambda values: sorted(values)[math.ceil(len(times) * percent / 100) - 1], times
    )
    return Range(
        max((end for end in BUCKET_ENDS if end < real.low), default=0),
        min(end for end in BUCKET_ENDS if end >= real.high),
    )


def check_prometheus(reports, kind):
    samples, metric = reports.prometheus, f"{kind}_duration_seconds"
    for queue in QUEUES:
        times = real_times(reports, queue, kind)
        assert samples[f'{metric}_count{{queue="{queue}"}}'] == len(times), queue
        assert samples[f'{metric}_sum{{queue="{queue}"}}'] in aggregate(sum, times), queue
        for end in BUCKET_ENDS:
            shown = samples[f'{metric}_bucket{{queue="{queue}",le="{end:.3f}"}}']
            assert shown in count_up_to(end, times), (queue, end)


def check_overview(reports, kind):
    for queue, shown in reports.overview.items():
        times = real_times(reports, queue, kind)
        assert shown[f"{kind}_mean"] * len(times) in aggregate(sum, times), queue
        for percent in 50, 95, 99:
            real = buckets_of_percentile(percent, times)
            bucket = shown[f"{kind}_p{percent}"]
            assert bucket["from"] in real and bucket["to"] in real, (queue, percent)


def test_run_times_in_stats(reports):
    for queue in QUEUES:
        buckets = [
            bucket for minute in reports.stats[queue]["per_minute"] for bucket in minute["runs"]
        ]
        for end in BUCKET_ENDS:
            shown = sum(bucket["count"] for bucket in buckets if bucket["up_to"] <= end)
            assert shown in count_up_to(end, real_times(reports, queue, "run")), (queue, end)


def test_run_times_in_prometheus(reports):
    check_prometheus(reports, "run")


def test_run_times_in_the_dashboard(reports):
    check_overview(reports, "run")
    for queue, shown in reports.names.items():
        times = real_times(reports, queue, "run")
        assert shown["run_total"] in aggregate(sum, times), queue
        assert shown["run_mean"] * len(times) in aggregate(sum, times), queue
        assert shown["run_max"] in aggregate(max, times), queue


def test_waits_in_prometheus(reports):
    check_prometheus(reports, "wait")


def test_waits_in_the_dashboard(reports):
    check_overview(reports, "wait")


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_waits_of_jobs_that_have_not_started(dsn, queue, serve):
    """The age of the oldest due job restarts neither at its admission nor at throttle()."""
    queue.limit("admitted", concurrency=1)
    queue.push("job", queue="admitted")
    ahead = queue.reserve("admitted", lease=3600)
    before = time.time()
    for name in "admitted", "admitted", "throttled":
        queue.push("job", queue=name)
    due = Range(before, time.time())
    time.sleep(3)  # what a restarted age would lack
    queue.limit("admitted", concurrency=10)
    ahead.done()
    queue.reserve("admitted").done()
    queue.reserve("throttled").throttle(3600)

    before = time.time()
    server = serve()
    samples, stats = await_sample(server), read_stats(dsn)
    for name in "admitted", "throttled":
        shown = [
            stats[name]["oldest_due_age"],
            server.get("/api/overview", queue=name)["totals"]["oldest_due_age"],
            samples[f'oldest_due_age_seconds{{queue="{name}"}}'],
        ]
        real = Range(before, time.time()).since(due)
        assert all(age and age in real for age in shown), (name, shown, real)
