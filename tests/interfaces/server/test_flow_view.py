# SPDX-License-Identifier: MIT
"""The members and callbacks that the API shows of a flow (rule V10)."""
from __future__ import annotations

import pytest
from openapi import Api
from sampling import eventually
from stores import STORES

from jobqueue import Worker

every_store = pytest.mark.parametrize("dsn", STORES, indirect=True)


@pytest.fixture
def api(server):
    return Api(server)


def run_until(queue, condition, queues=("default",)):
    """Jobs named "bad" die at once, and "parent" calls a child job for each key of its payload."""

    def handle(job, payload):
        if job.name == "bad":
            job.fail("refused")
        elif job.name == "parent":
            job.call_all("parts", {key: ("good", None, {"queue": "parts"}) for key in payload})

    worker = Worker(queue, output="quiet").resolver(lambda name: handle)
    eventually(lambda: [worker.run_next(name) for name in queues] and condition())


def states(members):
    return [(member["key"], member["state"]) for member in members]


def large_batch(queue, count):
    """Returns a batch of 300 waiting members, followed by `count` dead ones."""
    flow = queue.batch([("good", None, {"queue": "idle"})] * 300 + ["bad"] * count)
    run_until(queue, lambda: queue.find_flow(flow).dead == count)
    return flow


@every_store
def test_dead_members_come_first(api, queue):
    members = api.get("flows/{id}", large_batch(queue, 2))["members"]
    assert states(members[:3]) == [("300", "dead"), ("301", "dead"), ("0", "ready")]
    assert len(members) == 200 and "refused" in members[0]["error_message"]


def test_a_cancelled_member_follows_the_dead_ones(api, queue):
    flow = large_batch(queue, 1)
    queue.cancel(queue.jobs("idle", limit=300)[-1].id)
    members = api.get("flows/{id}", flow)["members"]
    assert states(members[:3]) == [("300", "dead"), ("299", "cancelled"), ("0", "ready")]


def test_hidden_payloads_hide_the_errors_of_members(serve, queue):
    flow = large_batch(queue, 1)
    assert "refused" not in serve("--hide-payloads").request("GET", f"/api/flows/{flow}").text


def test_hidden_payloads_hide_the_keys_of_child_jobs(serve, queue):
    queue.push("parent", ["ada@example.com", "bob@example.com"])
    run_until(queue, lambda: queue.stats("parts").ready == 2)
    flow = queue.jobs("parts")[0].flow_id
    members = Api(serve("--hide-payloads")).get("flows/{id}", flow)["members"]
    assert states(members) == [("0", "ready"), ("1", "ready")]


@every_store
def test_callbacks_are_listed_in_any_queue(api, queue):
    flow = queue.batch(
        ["good"],
        then=("bad", None, {"queue": "mail"}),
        catch="alert",
        finally_=("sweep", None, {"queue": "idle"}),
    )
    waiting = [("then", "waiting"), ("catch", "waiting"), ("finally", "waiting")]
    assert states(api.get("flows/{id}", flow)["callbacks"]) == waiting

    run_until(queue, lambda: queue.find_flow(flow).dead == 1, ["default", "mail"])
    ended = [("then", "dead"), ("catch", "skipped"), ("finally", "ready")]
    assert states(api.get("flows/{id}", flow)["callbacks"]) == ended
    assert [row["dead_callbacks"] for row in api.items("flows")] == [1]


def test_a_deleted_callback_is_not_called_done(api, queue):
    flow = queue.batch(["good"], then="bad")
    run_until(queue, lambda: queue.find_flow(flow).dead == 1)
    api.post("jobs/{id}/delete", api.get("flows/{id}", flow)["callbacks"][0]["job_id"])
    assert states(api.get("flows/{id}", flow)["callbacks"]) == [("then", "gone")]


@every_store
def test_child_jobs_have_the_keys_of_their_call(api, queue):
    keys = [f"part-{i:03}" for i in range(600)]  # more than one chunk
    queue.push("parent", keys)
    run_until(queue, lambda: queue.stats("parts").ready == 600)
    last = queue.jobs("parts", limit=600)[-1]
    queue.cancel(last.id)
    shown = eventually(lambda: (flow := api.get("flows/{id}", last.flow_id))["failed"] and flow)
    assert [member["key"] for member in shown["members"]] == [keys[-1], *keys[:199]]


@every_store
def test_a_retry_with_until_skips_a_job_that_has_died_again(api, queue):
    flow = queue.batch(["bad"])
    run_until(queue, lambda: queue.find_flow(flow).dead == 1)
    until = api.get("flows/{id}", flow)["until"]
    assert api.post("flows/{id}/retry", flow, until=until)["affected"] == 1
    run_until(queue, lambda: queue.find_flow(flow).dead == 1)
    assert api.request("POST", "flows/{id}/retry", flow, until=until).error == (409, "conflict")
