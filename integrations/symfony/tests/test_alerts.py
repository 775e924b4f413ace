# SPDX-License-Identifier: MIT
"""What `jobqueue status` reports about failed messages (rules N12, N13)."""
import json

import pytest
from symfony_app import POOL, TRANSPORT

FAIL = "throw new RuntimeException()"
DOCTRINE = "doctrine://messages?queue_name=failed"


@pytest.fixture(params=[TRANSPORT, POOL])
def app(make_app, request):
    with make_app(request.param) as app:
        yield app


def problems(app, *options):
    """Returns the messages by queue and check."""
    output = app.console("jobqueue", "status", "--transport=async", "--json", *options).output(3)
    return {(p["queue"], p["check"]): p["message"] for p in json.loads(output)["problems"]}


@pytest.mark.parametrize("store", ["sqlite", "postgres", "mariadb"])
def test_messages_in_another_failure_transport_are_reported(app, store):
    app.use_database(store, as_store=True)
    app.env["TEST_FAILURE_DSN"] = DOCTRINE
    app.send(f"if ($this->first()) {FAIL}", FAIL, FAIL)
    app.work_until_empty("async")
    assert (app.count("failed"), app.dead_reasons()) == (2, [])
    for text in problems(app)["async", "dead"], app.console("jobqueue", "stats").output():
        assert "2 jobs died" in text and "2 left no dead job" in text and "--state=dead" not in text
    assert ("async", "dead") not in problems(app, "--max-dead=2")


def test_a_message_with_both_a_dead_job_and_a_copy_counts_once(app):
    app.env["TEST_FAILURE_DSN"] = DOCTRINE
    app.send(f"$this->steps->step('a', fn () => 1); {FAIL}", FAIL)
    app.work_until_empty("async")
    assert (app.count("failed"), len(app.dead_reasons())) == (2, 1)
    text = problems(app)["async", "dead"]
    assert "2 jobs died" in text and "1 left no dead job" in text and "--state=dead" in text


def test_only_a_failure_transport_that_can_be_consumed_needs_workers(pool):
    for name in "failed", "second":
        pool.send("", to=name)
    assert set(problems(pool, "--max-age=0")) == {
        (None, "workers"),
        ("second", "workers"),
        ("second", "age"),
    }
    assert ("failed", "backlog") in problems(pool, "--max=failed:0")
    assert set(problems(pool, "--worker=gone")) == {(None, "workers")}


def test_a_queue_that_a_failure_view_shares_still_needs_workers(pool):
    pool.env["TEST_FAILURE_DSN"] = pool.env["TEST_DSN"] + "async"
    pool.send("")
    assert ("async", "workers") in problems(pool)
