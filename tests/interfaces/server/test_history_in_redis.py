# SPDX-License-Identifier: MIT
"""The history's share of a Redis server's memory (rule N9)."""
from __future__ import annotations

import subprocess

import pytest
from openapi import Api
from stores import private_server
from test_history import drain, push_large, run

from jobqueue import Queue

pytestmark = pytest.mark.parametrize("dsn", ["redis"], indirect=True)
MEGABYTE = 1 << 20


@pytest.fixture
def dsn(request):
    with private_server(request.param) as server:
        yield server


def redis(dsn, *command):
    return subprocess.check_output(["redis-cli", "-u", dsn, *command], text=True)


def memory_of_summaries(dsn):
    keys = redis(dsn, "keys", "{jobqueue}:activity*:0*").split()
    return sum(int(redis(dsn, "memory", "usage", key, "samples", "0")) for key in keys)


def complete_large(queue, count):
    ids = push_large(queue, count)
    drain(queue)
    return ids


@pytest.mark.smoke
def test_history_takes_a_tenth_of_maxmemory_even_without_config(dsn, queue, server):
    redis(dsn, "config", "set", "maxmemory", "10mb")
    redis(dsn, "acl", "setuser", "default", "-config")
    complete_large(queue, 1000)
    assert 0.75 * MEGABYTE < memory_of_summaries(dsn) < 1.25 * MEGABYTE
    history = Api(server).get("history")
    assert (history["max_bytes"], history["limited_by"]) == (MEGABYTE, "maxmemory")
    report = run(dsn, "doctor").stdout
    assert "of 1.0 MB (a tenth of maxmemory)" in report and "raise Redis's maxmemory" in report


def test_history_size_applies_if_maxmemory_cannot_be_read(dsn, queue, server):
    redis(dsn, "config", "set", "maxmemory", "10mb")
    redis(dsn, "acl", "setuser", "default", "-config", "-info")
    complete_large(queue, 1)
    history = Api(server).get("history")
    assert (history["jobs"], history["max_bytes"]) == (1, 32 * MEGABYTE)


def test_a_full_server_finishes_and_counts_jobs_without_summaries(dsn, queue, server):
    api = Api(server)
    before = complete_large(queue, 1)
    push_large(queue, 5)
    redis(dsn, "setrange", "cache", str(20 * MEGABYTE), "x")
    redis(dsn, "config", "set", "maxmemory", "10mb")
    drain(queue)
    assert queue.stats("a").backlog == 0
    assert api.get("names")["names"][0]["done"] == 6
    assert api.job_ids(state="done") == before

    queue.delete(before[0])
    redis(dsn, "del", "cache")
    after = complete_large(queue, 1)
    assert api.job_ids(state="done") == after


def test_a_worker_frees_a_server_that_the_history_has_filled(dsn, queue):
    complete_large(queue, 3000)
    queue.push("laravel:Mail", queue="b")
    redis(dsn, "config", "set", "maxmemory", "8mb")
    assert "OOM" in redis(dsn, "set", "cache", "x")
    drain(queue)
    assert redis(dsn, "set", "cache", "x") == "OK\n"


def test_summaries_that_the_server_has_evicted_leave_room_for_new_ones(dsn, server):
    queue = Queue(dsn, history_size=1)
    complete_large(queue, 400)
    redis(dsn, "del", "{jobqueue}:activity_values:0")
    ids = complete_large(queue, 300)
    assert sorted(Api(server).job_ids(state="done", limit=200)) == sorted(ids)
