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

from jobqueue import Worker


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_completed_jobs_are_listed_and_counted_by_name(dsn, queue, server):
    api = Api(server)
    slow = queue.push(
        "report", {"nested": {"k": "secret"}}, queue="a", tags=["user:7"], context={"k": "secret"}
    )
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
