# SPDX-License-Identifier: MIT
"""Counting the jobs of a list by the values of their fields, in the API and with --breakdown."""
from __future__ import annotations

import json
import subprocess

import pytest
from openapi import Api
from serving import PROGRAM
from stores import STORES

from jobqueue import Worker


def counts(reply, field):
    return {each["text"]: each["jobs"] for each in reply["values"] if each["field"] == field}


def fail_all(queue):
    def pay(job, payload):
        raise ValueError(f"card of {payload['owner']} declined")

    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("pay", pay)
    worker.run("default", stop_when_empty=True)


def run(dsn, *arguments):
    return subprocess.run([PROGRAM, f"--dsn={dsn}", *arguments], capture_output=True, text=True)


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_each_value_selects_as_many_jobs_as_it_has_counted(dsn, queue, server):
    queue.push("pay", {"owner": "ada"}, tries=1, tags=["eu"])
    queue.push("pay", {"owner": "ada"}, tries=2, backoff=3600)
    fail_all(queue)
    queue.push("mail", {"html": "x" * 50_000, "owner": 42}, queue="bulk", group="shop")
    queue.push("mail", {"owner": "42"}, queue="bulk", tags=["eu"])
    api = Api(server)

    reply = api.get("breakdown")

    assert counts(reply, "arg") == {"owner=ada": 2, "owner=42": 2}
    assert counts(reply, "error") == {"ValueError: card of ada declined (pay)": 2}
    assert counts(reply, "state")["retrying"] == 1
    assert list(counts(reply, "worker").values()) == [2]
    for each in reply["values"]:
        if each["field"] != "error":
            assert len(api.job_ids(**{each["field"]: each["value"]})) == each["jobs"], each


def test_the_parts_of_a_long_list_count_each_job_once(queue, server):
    for _ in range(1001):
        queue.push("sync")

    parts = Api(server).pages("breakdown")

    assert len(parts) > 1
    assert sum(part["jobs"] for part in parts) == 1001


def test_a_rare_name_is_kept_if_it_has_the_most_bytes(queue, server):
    for name in "aaabb":
        queue.push(name)
    queue.push("large", "x" * 50_000)

    assert counts(Api(server).get("breakdown", limit=1), "name") == {"a": 3, "large": 1}


def test_hidden_payloads_leave_the_names_and_error_classes(queue, serve):
    queue.push("pay", {"owner": "lovelace"}, tries=1)
    fail_all(queue)

    reply = Api(serve("--hide-payloads")).get("breakdown")

    assert counts(reply, "error") == {"ValueError (pay)": 1}
    assert "lovelace" not in json.dumps(reply)


def test_the_commands_print_a_breakdown(dsn, queue):
    for number in range(4):
        queue.push("pay", {"owner": "ada" if number else "bob", "order": number}, tries=1)
    assert run(dsn, "jobs", "--name=refund", "--breakdown").returncode == 1
    rows = [line.split() for line in run(dsn, "jobs", "--breakdown").stdout.splitlines()]
    assert [(row[1], row[-1]) for row in rows if "arg" in row] == [("75%", "owner=ada")]

    fail_all(queue)
    reply = json.loads(run(dsn, "jobs", "--state=dead", "--breakdown", "--json").stdout)
    assert list(counts(reply, "error").values()) == [3, 1]
