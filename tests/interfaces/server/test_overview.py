# SPDX-License-Identifier: MIT
"""The overview, the list of queues and the health check, and the sampling behind them."""
from __future__ import annotations

import os
import shutil
import socket
import subprocess
import tempfile
import time
from datetime import datetime

import pytest
from sampling import DONE, FAILED, RUN_SUM, RUNS, WAITS
from sampling import await_sample, current_minute, eventually, scrape, work
from sampling import set_backlog, set_metrics
from serving import ROOT
from stores import STORES

from jobqueue import Queue


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_overview_follows_the_store(dsn, queue, serve):
    """rule X1"""
    for _ in range(3):
        queue.push("job", queue="mail")
    work(dsn, "mail")
    server = serve()
    await_sample(server)
    queue.push("job", queue="mail", tries=1)
    work(dsn, "mail", "false")
    queue.push("job", queue="new")
    queue.push("job", queue="new", delay=3600)
    await_sample(server)

    overview = server.get("/api/overview")
    expected = dict(queues=2, ready=1, delayed=1, dead=1, backlog=2, done=3, failed=1)
    assert {key: overview["totals"][key] for key in expected} == expected
    assert overview["totals"]["run_mean"] > 0 and overview["totals"]["wait_p99"]["to"] > 0
    assert overview["sampled_at"] and overview["sample_age"] >= 0
    assert sum(point["done"] for point in overview["series"]) == 3
    assert [overview["series"][i]["backlog"] for i in (0, -1)] == [None, 2]

    one = server.get("/api/overview", queue="mail")
    assert [one["totals"][key] for key in ("queues", "backlog", "dead", "done")] == [1, 0, 1, 3]
    assert one["series"][-1]["backlog"] == 0
    rows = server.get("/api/queues")["queues"]
    assert [(row["queue"], row["ready"], row["done"], row["failed"]) for row in rows] == [
        ("mail", 0, 3, 1),
        ("new", 1, 0, 0),
    ]


def test_series_of_each_period(dsn, queue, serve):
    now = current_minute()
    for name in "ab":
        queue.push("job", queue=name)
    set_metrics(dsn, "a", now - 10, {DONE: 90, RUNS + 4: 90, WAITS + 23: 90})
    set_metrics(dsn, "b", now - 10, {FAILED: 10, RUNS + 10: 10})
    set_metrics(dsn, "a", now - 200, {DONE: 1000})
    set_metrics(dsn, "b", now - 1000, {DONE: 20000})
    server = serve()
    await_sample(server)

    for minutes, points, done in [(60, 60, 90), (360, 120, 1090), (1440, 120, 21090)]:
        overview = server.get("/api/overview", minutes=minutes)
        assert (len(overview["series"]), overview["step"]) == (points, minutes * 60 / points)
        assert overview["totals"]["done"] == done == sum(p["done"] for p in overview["series"])
    [point] = [point for point in server.get("/api/overview")["series"] if point["done"]]
    assert datetime.fromisoformat(point["at"]).timestamp() == (now - 10) * 60
    assert point["run_p50"] == {"from": 0.008, "to": 0.016}
    assert point["run_p95"] == {"from": 0.512, "to": 1.024}
    assert point["wait_p50"] == {"from": 2**22 / 1000, "to": None}
    assert server.get("/api/overview", minutes=1440, queue="b")["totals"]["done"] == 20000
    assert [row["done"] for row in server.get("/api/queues")["queues"]] == [90, 0]


def test_the_mean_is_exact(dsn, queue, serve):
    """rule N1"""
    queue.push("job", queue="a")
    set_metrics(dsn, "a", current_minute(), {DONE: 12, RUNS + 11: 12, RUN_SUM: 12 * 1_100_000})
    server = serve()
    await_sample(server)
    assert server.get("/api/overview")["totals"]["run_mean"] == 1.1


@pytest.mark.parametrize("age", [1, 100])
def test_an_interval_has_its_highest_backlog(dsn, queue, serve, age):
    """rule N1. The interval of the age 1 is normally the newest one."""
    queue.push("job", queue="a")
    minute = current_minute() - age
    minute -= minute % 12 == 11  # so that the lower backlog follows in the same interval
    set_backlog(dsn, "a", minute, 1500)
    set_backlog(dsn, "a", minute + 1, 0)
    server = serve()
    await_sample(server)
    for query in {}, {"queue": "a"}:
        series = server.get("/api/overview", minutes=1440, **query)["series"]
        assert max(point["backlog"] or 0 for point in series) == 1500


def test_the_series_of_a_queue_ends_when_it_was_read(queue, serve):
    """The rate of the last point is divided by this time, and the sample can be minutes older."""
    queue.push("job", queue="a")
    server = serve()
    await_sample(server)
    before = int(time.time() * 1000) / 1000
    end = server.get("/api/overview", queue="a")["series_end"]
    assert datetime.fromisoformat(end).timestamp() >= before


def test_pace_covers_the_previous_and_the_current_minute(dsn, queue, serve):
    """rule X8"""
    queue.push_many(("job", None, {"queue": name}) for name in "aaabc")
    now = current_minute()
    set_metrics(dsn, "a", now - 2, {DONE: 9000})
    set_metrics(dsn, "a", now, {DONE: 120, FAILED: 9000})
    set_backlog(dsn, "a", now - 1, 10)
    set_backlog(dsn, "b", now - 1, 0)
    server = serve()
    await_sample(server)

    rows = server.get("/api/queues")["queues"]
    assert [row["backlog_change"] for row in rows] == [-7, 1, None]
    assert 60 < rows[0]["done_per_minute"] <= 120 and rows[1]["done_per_minute"] == 0
    assert server.get("/api/queues/a")["backlog_change"] == -7


def test_only_recent_minutes_are_read_again(dsn, queue, serve):
    queue.push("job", queue="a")
    now = current_minute()
    set_metrics(dsn, "a", now, {DONE: 5})
    server = serve()
    await_sample(server)
    set_metrics(dsn, "a", now - 30, {DONE: 100})
    set_metrics(dsn, "a", now, {DONE: 7})
    await_sample(server)
    assert server.get("/api/overview")["totals"]["done"] == 7


def test_empty_store_and_invalid_parameters(server):
    await_sample(server)
    totals = server.get("/api/overview", queue="unknown")["totals"]
    assert (totals["queues"], totals["oldest_due_age"], totals["run_p50"]) == (0, None, None)
    assert server.get("/api/queues")["queues"] == []
    for path in [
        "overview?minutes=61",
        "overview?minutes=x",
        "overview?queue=a,b",
        "queues?limit=0",
    ]:
        assert server.request("GET", f"/api/{path}").error == (400, "invalid_argument")


def test_queue_list_pages_and_search(queue, serve):
    for name in ["Mail", "a", "b", "mail-2", "é"]:
        queue.push("job", queue=name)
    server = serve()
    await_sample(server)

    def page(**query):
        reply = server.get("/api/queues", **query)
        return [row["queue"] for row in reply["queues"]], reply["total"], reply["next"]

    assert page(limit=3) == (["Mail", "a", "b"], 5, "b")
    assert page(limit=2, after="b") == (["mail-2", "é"], 5, None)
    assert page(search="MAIL") == (["Mail", "mail-2"], 2, None)


def test_a_change_is_visible_at_once(queue, serve):
    """rule X2"""
    queue.push("job", queue="a")
    server = serve()
    await_sample(server)
    for action, paused in [("pause", True), ("resume", False)] * 2:
        server.post(f"/api/queues/a/{action}")
        [row] = server.get("/api/queues")["queues"]
        assert row["paused"] == paused


@pytest.mark.slow
def test_sampling_keeps_to_its_time_budget(queue, serve):
    """rule X1"""
    queue.push_many(("job", None, {"queue": f"q{i}"}) for i in range(3000))
    server = serve()
    durations = [await_sample(server)["sample_duration_seconds"]]
    start = time.monotonic()
    while time.monotonic() - start < 30:
        if (duration := scrape(server)["sample_duration_seconds"]) != durations[-1]:
            durations.append(duration)
        time.sleep(0.5)
    # The first sample is free and the last is not paid for yet. One second of budget is saved up.
    assert sum(durations[1:-1]) <= 1.1 + 0.02 * (time.monotonic() - start + durations[0])
    server.post("/api/queues/q7/pause")
    eventually(lambda: server.get("/api/queues", search="q7", limit=1)["queues"][0]["paused"])


def test_store_that_is_down_from_the_start(serve, tmp_path):
    server = serve(dsn=f"sqlite://{tmp_path}/queue.db/missing/queue.db")
    eventually(lambda: scrape(server)["sample_errors_total"])
    samples = scrape(server)
    assert (samples["store_up"], samples["sample_complete"]) == (0, 0)
    for path in ["/api/overview", "/api/queues", "/health"]:
        assert server.request("GET", path).error == (503, "store_unavailable")
    assert str(tmp_path) not in server.request("GET", "/health").text


@pytest.mark.skipif(not os.environ.get("JOBQUEUE_TEST_REDIS"), reason="Redis is not available")
def test_requests_do_not_wait_for_a_store_that_hangs(serve):
    """rule X3"""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        server = serve(dsn=f"redis://127.0.0.1:{silent.getsockname()[1]}?read_timeout=1.2")
        eventually(lambda: scrape(server)["sample_errors_total"])
        eventually(lambda: "not responding" in server.request("GET", "/api/workers").text)
        assert scrape(server)["store_up"] == 0
        assert server.get("/api/info")["driver"] == "redis"


@pytest.mark.skipif(not os.environ.get("JOBQUEUE_TEST_REDIS"), reason="Redis is not available")
def test_outage_and_recovery(serve):
    """rule X3"""
    directory = tempfile.mkdtemp()

    def control(*arguments):
        command = [ROOT / "tools/server", *arguments]
        return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()

    def health():
        return server.request("GET", "/health", {"Authorization": None})

    try:
        dsn = control("start", "redis", directory, "--owner", str(os.getpid()))
        Queue(dsn).push("job", queue="a")
        server = serve(dsn=dsn)
        await_sample(server)
        assert health().json == {"status": "ok"}

        control("kill", directory)
        eventually(lambda: health().status == 503)
        assert server.request("GET", "/api/overview").error == (503, "store_unavailable")
        samples = scrape(server)
        assert (samples["store_up"], samples['jobs{queue="a",state="ready"}']) == (0, 1)

        # The store comes back without its data, so the queue must disappear.
        control("restart", directory)
        assert 'jobs{queue="a",state="ready"}' not in await_sample(server)
        assert health().status == 200
    finally:
        subprocess.run([ROOT / "tools/server", "remove", directory], check=False)
        shutil.rmtree(directory, ignore_errors=True)
