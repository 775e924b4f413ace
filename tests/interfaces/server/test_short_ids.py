# SPDX-License-Identifier: MIT
"""Short ids in the commands and the API (rule F8)."""
from __future__ import annotations

import subprocess

import pytest
from openapi import Api
from sampling import work
from serving import PROGRAM
from stores import STORES

FIRST = "abcdef01-0000-4000-8000-0000aa123456"
SECOND = "abcdef02-0000-4000-8000-0000bbbbbbbb"


@pytest.fixture
def run(dsn):
    return lambda *arguments: subprocess.run(
        [PROGRAM, *arguments, f"--dsn={dsn}"], capture_output=True, text=True
    )


@pytest.mark.parametrize("dsn", STORES, indirect=True)
def test_start_or_end_finds_a_waiting_or_done_job(dsn, queue, server, run):
    api = Api(server)
    queue.push("mail", id=FIRST, queue="a")
    queue.push("mail", id=SECOND, queue="b")
    work(dsn, "a", "true")
    for id in FIRST, SECOND:
        for short in id[:8], id[:11], id[-7:]:
            assert id in run("show", short).stdout
            assert api.get("jobs/{id}", short)["id"] == id
            assert api.job_ids(search=short) == [id]


@pytest.mark.parametrize(("text", "count"), [(FIRST, 2), (FIRST[-7:], 1)])
def test_a_search_for_an_id_lists_the_jobs_that_an_action_changes(queue, server, text, count):
    api = Api(server)
    queue.push("mail", id=FIRST)
    queue.push("audit", {"job": FIRST})
    listed = api.job_ids(search=text)
    assert api.apply("cancel", search=text) == count
    assert sorted(api.job_ids(reason="cancelled")) == sorted(listed)


def test_every_command_takes_a_short_id(dsn, queue, run):
    queue.push("mail", id=SECOND, queue="b", track=True)
    for command, *rest in ["signal", "go"], ["cancel"], ["rerun"], ["retry"], ["move", "--to=a"]:
        assert run(command, "bbbbbb", *rest).returncode == 0, command
    work(dsn, "a", "true")
    for command in "wait", "forget":
        assert run(command, "bbbbbb").returncode == 0, command


def test_ambiguous_id_lists_the_candidates_and_changes_nothing(queue, server, run):
    for id in FIRST, SECOND:
        queue.push("mail", id=id)
    result = run("cancel", "bbbbbb", "abcdef")
    assert result.returncode == 2 and f"{FIRST}, {SECOND}" in result.stderr
    assert queue.stats("default").ready == 2
    assert Api(server).request("GET", "jobs/{id}", "abcdef").status == 400
    assert Api(server).job_ids(search="abcdef") == [FIRST, SECOND]


def test_id_of_the_application_never_means_another_job(dsn, queue, run):
    queue.push("mail", id="abcdef01", queue="a")
    work(dsn, "a", "true")
    for id in "order-12", "100000012", FIRST:
        queue.push("mail", id=id)
    for id in "order-1", "10000001", "123456", "abcdef01":
        assert run("cancel", id).returncode == 1, id
    assert queue.stats("default").ready == 3


def test_flow_and_its_first_member_have_different_ends(queue, run):
    flow = queue.batch([("mail", None)])
    (member,) = queue.jobs("default", "ready")
    assert member.id in run("show", member.id[-8:]).stdout
    assert member.id in run("jobs", flow[:18]).stdout
    assert flow in run("cancel", flow[-8:]).stderr
    assert queue.stats("default").ready == 0
