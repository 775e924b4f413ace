# SPDX-License-Identifier: MIT
"""Recently completed jobs, metrics per job name and past backlogs in the API (rule N9)."""
from __future__ import annotations

import sqlite3
import subprocess
from contextlib import closing

import pytest
from openapi import Api
from sampling import await_sample, eventually, work
from serving import PROGRAM
from stores import STORES

from jobqueue import Queue, Worker


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_completed_jobs_are_listed_and_counted_by_name(dsn, queue, server):
    api = Api(server)
    payload = {"nested": {"k": "argument", "deeper": {"k": "secret"}}}
    slow = queue.push("report", payload, queue="a", tags=["user:7"], context={"k": "secret"})
    work(dsn, "a", "sleep 0.2")
    kept = queue.push("mail", "kept payload", queue="b", track=True)
    quick = queue.push("mail", queue="b")
    queue.push("mail", "throw", queue="b", tries=1)
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("mail", lambda job, payload: 1 / (payload != "throw"))
    worker.run("b", stop_when_empty=True)

    for limit in (1, 2, 50):
        assert api.job_ids(state="done", limit=limit) == [quick, kept, slow]
    assert api.job_ids(state="done", queue="a") == [slow]
    for text, ids in {
        slow: [slow],
        "report": [slow],
        "user:7": [slow],
        "argument": [slow],
        "secret": [],
        "kept payload": [kept],
    }.items():
        assert api.job_ids(search=text) == ids, text
    job = api.get("jobs/{id}", slow)
    assert (job["state"], job["payload"], job["context"]) == ("done", None, {})
    assert job["run_time"] >= 0.2 and job["wait_time"] >= 0 and job["finished_at"]
    shown = subprocess.run([PROGRAM, "show", f"--dsn={dsn}", slow], capture_output=True, text=True)
    assert shown.returncode == 0 and "done" in shown.stdout, shown.stderr

    names = api.get("names", sort="done")["names"]
    assert [(row["name"], row["queue"], row["done"], row["failed"]) for row in names] == [
        ("mail", "b", 2, 1),
        ("report", "a", 1, 0),
    ]
    assert names[1]["run_mean"] == names[1]["run_max"] == names[1]["run_total"] >= 0.2
    assert 0 < names[1]["cpu_time"] < 0.2 and names[1]["peak_memory"] > 100_000
    assert api.get("names", queue="a")["total"] == 1
    assert api.request("GET", "names", sort="colour").status == 400


def test_long_jobs_that_were_fetched_together_keep_their_group(dsn, queue):
    ids = {queue.push("report", group="shop:1") for _ in range(3)}
    options = ["--exec=sleep 2", "--processes=3", "--prefetch=3", "--stop-when-empty"]
    subprocess.run([PROGRAM, "work", f"--dsn={dsn}", *options], check=True)
    assert {job.id for job in queue.jobs(state="done", group="shop:1")} == ids


def test_backlog_history_comes_from_the_store(dsn, queue, serve):
    """A worker records the backlog, even of a paused queue. A later server shows it."""
    queue.push("job", queue="a")
    queue.pause("a")
    command = [PROGRAM, "work", f"--dsn={dsn}", "--queue=a", "--exec=true", "--lease=3"]
    path = dsn.removeprefix("sqlite://").partition("?")[0]
    with closing(sqlite3.connect(path, timeout=60)) as database:
        with subprocess.Popen(command) as worker:
            try:
                eventually(lambda: database.execute("SELECT 1 FROM jobqueue_activity").fetchall())
            finally:
                worker.terminate()
        with database:
            database.execute("UPDATE jobqueue_activity SET at = at - 20 * 60000")
    server = serve()
    await_sample(server)
    for name in (None, "a"):
        backlogs = [point["backlog"] for point in Api(server).get("overview", queue=name)["series"]]
        assert backlogs[0] is None and backlogs[:-1].count(1) == 6 and backlogs[-1] == 1


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_completed_job_is_deleted_with_its_summary(dsn, queue, server):
    """Checks rule F4."""
    api = Api(server)
    ids = [queue.push("mail", queue="a", track=track) for track in (False, True, False)]
    work(dsn, "a", "true")
    while ids:
        api.post("jobs/{id}/delete", ids.pop())
        assert sorted(api.job_ids(state="done")) == sorted(ids)


def run(dsn, *arguments):
    return subprocess.run([PROGRAM, *arguments, f"--dsn={dsn}"], capture_output=True, text=True)


def drain(queue, handler=lambda job, payload: None, queues=("a", "b")):
    worker = Worker(queue, processes=1, output="quiet")
    worker.handle("laravel:Mail", handler)
    worker.run(list(queues), stop_when_empty=True)


def push_large(queue, count, name="a"):
    """Each summary takes about 2 kB."""
    arguments = {f"text{i}" + "x" * 100: "x" * 20 for i in range(14)}
    return queue.push_many(
        [("laravel:Mail", {"n": n % 100, **arguments}, {"queue": name}) for n in range(count)]
    )


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_a_burst_is_listed_found_and_deleted_across_pages(dsn, queue, server):
    api = Api(server)
    ids = push_large(queue, 1300)
    drain(queue)
    assert sorted(api.job_ids(state="done", limit=200)) == sorted(ids)
    oldest = api.get("jobs/{id}", ids[0])
    assert oldest["history"][0]["worker"] and oldest["payload_size"] > 14 * 120

    api.pages("bulk/delete", "POST", state="done", arg="n=7")
    assert api.job_ids(arg="n=7") == []
    history = api.get("history")
    assert (history["jobs"], history["evicted_until"]) == (1287, None)


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_a_flood_evicts_only_the_oldest_jobs_of_its_queue(dsn, server):
    api = Api(server)
    queue = Queue(dsn, history_size=1)
    quiet = queue.push("laravel:Mail", queue="b")
    ids = []
    for _ in range(2):
        ids += push_large(queue, 350)
        drain(queue)

    history = api.get("history", queue="a")
    kept = api.job_ids(state="done", queue="a", limit=200)
    assert history["max_bytes"] == 1 << 20
    assert 0.87 < history["bytes"] / history["max_bytes"] < 1.02
    assert history["jobs"] == len(kept) and set(ids[350:]) < set(kept)
    assert history["oldest_at"] == history["evicted_until"]
    assert api.job_ids(state="done", queue="b") == [quiet]
    for command in ("show", ids[0]), ("jobs", "--tag=none"):
        assert 'done jobs of queue "a" up to' in run(dsn, *command).stderr
    report = run(dsn, "doctor").stdout
    assert 'queue "a" reach back only' in report and "0.0 hours" not in report


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_the_largest_queue_is_evicted_even_without_a_worker(dsn, server):
    api = Api(server)
    queue = Queue(dsn, history_size=1)
    idle = push_large(queue, 400, "idle")
    drain(queue, queues=["idle"])
    busy = push_large(queue, 150)
    drain(queue)

    kept = set(api.job_ids(state="done", limit=200))
    assert idle[0] not in kept and {idle[-1], *busy} < kept
    history = api.get("history")
    assert (history["max_bytes"], history["evicted_queue"]) == (1 << 20, "idle")
    assert history["jobs"] == len(kept)


def test_history_size_0_keeps_nothing(dsn, queue, server):
    for handle in queue, Queue(dsn, history_size=0):
        push_large(handle, 1)
        drain(handle)
    assert Api(server).job_ids(state="done") == []


def fail_as_told(job, how):
    def fail():
        raise OSError("no mail for ada")

    if how == "raise":
        fail()
    elif how == "step":
        job.step("send", fail)
    elif how == "release":
        job.release(600, error=OSError("no mail for ada"))


@pytest.mark.parametrize("how, tries", [("raise", 1), ("raise", 3), ("release", 3), ("step", 3)])
def test_failing_names_have_their_last_error(dsn, queue, server, how, tries):
    api = Api(server)
    queue.push("laravel:Mail", queue="a")
    ids = [queue.push("laravel:Mail", how, queue=name, tries=tries, backoff=600) for name in "abb"]
    drain(queue, fail_as_told)

    names = api.get("failing")["names"]
    assert [(row["queue"], row["failed"], row["done"], row["job_id"]) for row in names] == [
        ("b", 2, 0, ids[2]),
        ("a", 1, 1, ids[0]),
    ]
    assert (names[0]["error_class"], names[0]["error_message"]) == ("OSError", "no mail for ada")
    assert "OSError: no mail for ada" in run(dsn, "stats").stdout
    points = api.get("names/series", name="Mail", minutes=1440)["points"]
    assert [sum(point[key] for point in points) for key in ("done", "failed")] == [1, 3]


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_message_of_a_failing_name_is_hidden_and_deleted_with_its_job(dsn, queue, serve):
    id = queue.push("laravel:Mail", "raise", queue="a", tries=1)
    drain(queue, fail_as_told)
    (row,) = Api(serve("--hide-payloads")).get("failing")["names"]
    assert (row["job_id"], row["error_class"], row["error_message"]) == (id, "OSError", None)
    queue.delete(id)
    (row,) = Api(serve()).get("failing")["names"]
    assert (row["job_id"], row["error_class"], row["error_message"]) == (None, "OSError", None)


def test_a_name_stops_failing_a_minute_after_its_job_has_succeeded(dsn, queue, server):
    fixed = queue.push("laravel:Mail", "raise", queue="a", tries=1)
    queue.push("laravel:Mail", "raise", queue="b", tries=1)
    queue.push("laravel:Mail", queue="b")
    drain(queue, fail_as_told)
    queue.retry(fixed)
    drain(queue, lambda job, payload: None)
    assert len(Api(server).get("failing")["names"]) == 2

    with closing(sqlite3.connect(dsn.removeprefix("sqlite://").partition("?")[0])) as db, db:
        db.execute("UPDATE jobqueue_activity SET peak = peak - 61000 WHERE peak > 1e12")

    assert [row["queue"] for row in Api(server).get("failing")["names"]] == ["b"]


def test_retry_says_that_a_job_which_is_not_stored_may_have_completed(dsn, queue):
    id = queue.push("laravel:Mail", queue="a")
    drain(queue, fail_as_told)
    result = run(dsn, "retry", id)
    assert result.returncode == 1 and "or has completed" in result.stderr


def test_failing_name_keeps_its_message_when_the_job_is_moved(dsn, queue):
    id = queue.push("laravel:Mail", "raise", queue="a", backoff=600)
    drain(queue, fail_as_told)
    assert run(dsn, "move", id, "--to=b").returncode == 0
    assert "no mail for ada" in run(dsn, "stats").stdout
