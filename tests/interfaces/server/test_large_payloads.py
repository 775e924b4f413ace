# SPDX-License-Identifier: MIT
"""Lists, actions and doctor do not fetch large payloads, but still know their arguments (F7)."""
from __future__ import annotations

import sqlite3
import subprocess
from contextlib import closing

import pytest
from openapi import Api
from serving import PROGRAM
from stores import SERVERS, STORES
from traffic import counting_proxy

from jobqueue import Worker

HTML = "lorem ipsum " * 40_000 + "needle"
SHOWN = HTML[:128] + "…"


def push_in_every_state(queue):
    payload = {"html": HTML, "customer": 42}
    ids = [queue.push("done", payload, track=True), queue.push("dead", payload, tries=1)]
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("done", lambda job, payload: HTML)
    worker.handle("dead", lambda job, payload: 1 / 0)
    worker.run("default", stop_when_empty=True)
    waiting = {"ready": {}, "delayed": {"delay": 600}, "blocked": {"group": "g"}}
    return ids + [queue.push(name, payload, **options) for name, options in waiting.items()]


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_a_list_shows_and_selects_the_arguments_of_large_payloads(queue, server):
    api, ids = Api(server), push_in_every_state(queue)
    for job in api.get("jobs")["jobs"]:
        html = "(hidden)" if job["state"] == "done" else SHOWN  # the list has its summary
        assert job["arguments"] == {"html": html, "customer": 42}
        assert job["payload_size"] == len(HTML) + 21
    assert sorted(api.job_ids(arg="customer=42")) == sorted(ids)
    assert sorted(api.job_ids(search="needle")) == sorted(ids)
    assert sorted(api.job_ids(larger_than=100_000)) == sorted(ids)
    assert api.job_ids(arg="customer=4") == []
    assert [job.payload["html"] for job in queue.jobs()] == [HTML] * len(ids)


@pytest.mark.parametrize("dsn", SERVERS, indirect=True)
def test_lists_actions_and_doctor_fetch_no_large_payload(dsn, queue, serve):
    push_in_every_state(queue)
    flow = queue.batch([("member", {"html": HTML})])
    commands = ["jobs", "jobs --state=dead", f"jobs {flow}", "doctor"]
    commands += ["retry --arg=customer=42", "cancel --arg=customer=42 --force"]
    with counting_proxy(dsn) as proxy:
        server = serve(dsn=proxy.dsn)
        for path in ("jobs", "newest", "dead/groups"):
            Api(server).get(path)
            assert proxy.received < len(HTML), path
        for command in commands:
            proxy.received = 0
            run = subprocess.run([PROGRAM, *command.split(), f"--dsn={proxy.dsn}"])
            assert run.returncode == (3 if command == "doctor" else 0), command
            assert proxy.received < len(HTML), command


def test_an_argument_that_is_not_shown_still_selects(queue, server):
    in_list = queue.push("mail", {"html": HTML, "to": list(range(100))})
    in_map = queue.push("mail", {"html": HTML, **{f"k{i}": i for i in range(100)}})
    assert Api(server).job_ids(arg="to=99") == [in_list]
    assert Api(server).job_ids(arg="k99=99") == [in_map]
    assert Api(server).job_ids(arg="to=…") == []
    assert queue.cancel(arg="to=99") == 1


def test_sensitive_entries_of_a_large_payload_stay_hidden(queue, server):
    queue.push("mail", {"html": HTML, "pin": 1234, "customer": 42}, sensitive=["html", "pin"])
    assert Api(server).get("jobs")["jobs"][0]["arguments"] == {"customer": 42}
    assert Api(server).job_ids(arg="pin=1234") == []


def test_a_replacement_replaces_the_arguments(queue, server):
    for customer in (1, 2):
        queue.push("mail", {"html": HTML, "customer": customer}, unique="k", on_duplicate="replace")
    assert Api(server).get("jobs")["jobs"][0]["arguments"]["customer"] == 2


def test_a_large_job_without_a_header_has_arguments(queue, server, tmp_path):
    id = queue.push("mail", {"html": HTML, "customer": 42})
    with closing(sqlite3.connect(tmp_path / "queue.db")) as database, database:
        database.execute("UPDATE jobqueue_job SET header = NULL")  # as from another producer
    assert Api(server).get("jobs")["jobs"][0]["arguments"]["customer"] == 42
    assert Api(server).job_ids(arg="customer=42") == [id]


def test_a_deletion_finds_the_arguments_that_an_idempotent_job_leaves(queue, server):
    queue.push("mail", {"html": HTML, "customer": 42}, id="once", idempotent=True)
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("mail", lambda job, payload: None)
    worker.run("default", stop_when_empty=True)
    assert queue.delete(state="any", arg="customer=42") == 1
    assert Api(server).job_ids() == []


def test_doctor_names_each_job_type_with_large_payloads_once(dsn, queue):
    for name, html in [("small", "x" * 5000), ("newsletter", HTML), ("newsletter", HTML)]:
        queue.push(name, {"html": html})
    output = " ".join(
        subprocess.check_output([PROGRAM, "doctor", f"--dsn={dsn}"], text=True).split()
    )
    assert output.count("has large payloads") == 1
    assert '"newsletter" in queue "default" has large payloads, such as 480 kB' in output
    assert "jobqueue jobs --queue=default --larger-than=100000" in output
