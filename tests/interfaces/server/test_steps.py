# SPDX-License-Identifier: MIT
"""The steps of a job in the JSON API: listing them, signals and fresh retries."""
from __future__ import annotations

import json
from collections.abc import Callable

import pytest
from openapi import Api
from serving import Server

from jobqueue import ChildFailed, Dashboard, Job, Queue, Step, Suspended, Worker

STEPS, SIGNAL, PREVIEW = "jobs/{id}/steps", "jobs/{id}/signal", "jobs/{id}/preview"


@pytest.fixture
def waiting(queue: Queue) -> str:
    """A job that has stored two steps and waits for the signal "approved"."""
    job_id = queue.push("ship")
    job = queue.reserve()
    assert job is not None
    for _ in range(2):
        job.step("charge", lambda: {"card": "secret"})
    with pytest.raises(Suspended):
        job.wait_for("approved")
    job.release()
    return job_id


def test_a_body_may_have_a_byte_order_mark(server: Server, waiting: str) -> None:
    """Rule A12."""
    body = '{"by": "Ada"}\r\n'.encode("utf-8-sig")
    reply = server.request("POST", f"/api/jobs/{waiting}/signal", body=body, name="approved")
    assert reply.status == 200


def test_steps_are_listed_in_pages(server: Server, waiting: str) -> None:
    api = Api(server)
    first = api.get(STEPS, waiting, limit=2)
    assert [(step["name"], step["occurrence"], step["value"]) for step in first["steps"]] == [
        ("charge", occurrence, {"card": "secret"}) for occurrence in range(2)
    ]
    assert first["steps"][0]["duration"] >= 0
    assert first["total"] == 3
    assert first["waiting_for"] == {
        "name": "approved",
        "kind": "wait",
        "signals": "approved",
        "due_at": None,
    }
    last = api.get(STEPS, waiting, after=first["next"])
    assert ([step["state"] for step in last["steps"]], last["next"]) == (["suspended"], None)
    assert api.get("jobs", state="delayed", queue="default")["jobs"][0]["suspensions"] == 1
    assert api.request("GET", STEPS, "unknown").error == (404, "not_found")


def test_jobs_are_found_by_the_signal_they_await(
    server: Server, queue: Queue, waiting: str
) -> None:
    queue.push("later", delay=3600)
    for signal, expected in (("*", [waiting]), ("approved", [waiting]), ("charge", [])):
        assert [job["id"] for job in Api(server).get("jobs", signal=signal)["jobs"]] == expected


def test_the_filter_signal_matches_whole_names(server: Server, waiting: str) -> None:
    """Rule F7."""
    assert Api(server).job_ids(signal="approve") == []
    assert Api(server).request("GET", "jobs", signal="a\n").status == 400


def test_a_breakdown_counts_only_the_jobs_that_await_the_signal(
    server: Server, queue: Queue, waiting: str
) -> None:
    """Rule F7."""
    queue.push("later", delay=3600)
    assert Api(server).get("breakdown", signal="approved")["jobs"] == 1


@pytest.mark.parametrize("action", ["cancel", "delete", "retry", "move"])
def test_actions_refuse_the_filter_signal(
    server: Server, queue: Queue, waiting: str, action: str
) -> None:
    """Rule F7."""
    reply = Api(server).request("POST", f"bulk/{action}", state="delayed", signal="other")
    assert reply.status == 400 and "signal" in reply.text
    assert Api(server).job_ids(state="delayed") == [waiting]


@pytest.mark.parametrize("options", [(), ("--hide-payloads",)])
def test_every_view_of_a_job_says_what_it_waits_for(
    serve: Callable[..., Server], queue: Queue, waiting: str, options: tuple[str, ...]
) -> None:
    """Rule F7."""
    sleeping = queue.push("remind")
    job = queue.reserve()
    assert job is not None
    with pytest.raises(Suspended):
        job.sleep("cool-off", 3600)
    job.release()
    plain = queue.push("later", delay=3600)

    api = Api(serve(*options))
    due_at = api.get("jobs/{id}", sleeping)["available_at"]
    expected = {
        waiting: {"kind": "signal", "name": "approved", "due_at": None, "flow_id": None},
        sleeping: {"kind": "sleep", "name": "cool-off", "due_at": due_at, "flow_id": None},
        plain: None,
    }
    shown = [api.get("jobs/{id}", job_id) for job_id in expected]
    for jobs in (shown, api.get("jobs")["jobs"], api.get("newest")["jobs"]):
        assert {job["id"]: job["waiting_for"] for job in jobs} == expected


def test_a_keyed_signal_reports_an_ended_job(server: Server, waiting: str) -> None:
    assert Api(server).post(SIGNAL, waiting, name="a", key="event")["ok"] is True
    assert Api(server).post(SIGNAL, "gone", name="a", key="event")["ok"] is False


def test_a_signal_ends_the_wait(server: Server, queue: Queue, waiting: str) -> None:
    api = Api(server)
    for query in ({}, {"name": "approved", "body": b"{by"}, {"name": "a\n"}):
        assert api.request("POST", SIGNAL, waiting, **query).status == 400, query
    assert api.request("POST", SIGNAL, "unknown", name="approved").error == (404, "not_found")
    for _ in range(2):
        api.post(SIGNAL, waiting, name="other", key="event")
    assert api.get(STEPS, waiting)["total"] == 4
    assert api.get(STEPS, waiting)["steps"][-1]["kind"] == "signal"
    assert queue.reserve() is None

    api.post(SIGNAL, waiting, name="approved", body='{"by": "é & ü"}'.encode())
    job = queue.reserve()
    assert job is not None
    assert job.wait_for("approved") == {"by": "é & ü"}
    assert job.wait_for("other") is None
    job.release()


def test_the_value_of_a_signal_is_not_in_the_url_or_the_log(
    server: Server, queue: Queue, waiting: str
) -> None:
    api, value = Api(server), "secret" * 5000
    assert api.request("POST", SIGNAL, waiting, name="approved", value="1").status == 400
    api.post(SIGNAL, waiting, name="approved", body=json.dumps(value).encode())
    assert queue.steps(waiting)[-1].value == value
    assert "signal?name=approved" in server.output()
    assert "secret" not in server.output()


@pytest.mark.parametrize("fresh, total", [(None, 3), ("true", 0)])
def test_only_a_fresh_retry_discards_steps(
    server: Server, queue: Queue, waiting: str, fresh: str | None, total: int
) -> None:
    queue.cancel(waiting)
    Api(server).post("jobs/{id}/retry", waiting, fresh=fresh)
    assert Api(server).get(STEPS, waiting)["total"] == total


def test_hidden_payloads_include_the_values_of_steps_and_signals(
    serve: Callable[..., Server], queue: Queue, waiting: str
) -> None:
    queue.signal(waiting, "other", "secret")
    reply = Api(serve("--hide-payloads")).request("GET", STEPS, waiting)
    assert reply.json["total"] == 4
    assert "secret" not in reply.text


@pytest.mark.parametrize("options, shown", [([], {"text": "Hel"}), (["--hide-payloads"], None)])
def test_a_preview_is_shown_while_its_step_runs_unless_payloads_are_hidden(
    serve: Callable[..., Server], queue: Queue, options: list[str], shown: object
) -> None:
    """Rule S22."""
    api, job_id = Api(serve(*options)), queue.push("reply")
    job = queue.reserve()
    assert job is not None

    def stream(step: Step[None]) -> object:
        step.preview({"text": "Hel"})
        return api.get(PREVIEW, job_id)

    assert job.step("stream", stream) == {"value": shown, "value_error": None}
    assert api.get(PREVIEW, job_id)["value"] is None
    assert api.request("GET", PREVIEW, "unknown").error == (404, "not_found")


@pytest.mark.parametrize("read_only, status, total", [(True, 403, 3), (False, 200, 4)])
def test_an_embedded_dashboard_sends_signals_unless_it_is_read_only(
    queue: Queue, waiting: str, read_only: bool, status: int, total: int
) -> None:
    dashboard = Dashboard(queue, read_only=read_only)
    site = "/jobs", "X-CSRF", "token"
    assert dashboard.handle("POST", f"/api/jobs/{waiting}/signal?name=a", *site, b"7")[0] == status
    listed = json.loads(dashboard.handle("GET", f"/api/jobs/{waiting}/steps", *site, b"")[2])
    assert listed["total"] == total
    assert listed["steps"][-1]["value"] == (None if read_only else 7)


def test_a_child_names_its_parent(server: Server, queue: Queue) -> None:
    api, parent = Api(server), queue.push("ship")
    job = queue.reserve()
    assert job is not None
    with pytest.raises(Suspended):
        job.call("print", "label")
    job.release()
    (child,) = api.get("jobs", state="ready", queue="default")["jobs"]
    assert api.get("jobs/{id}", child["id"])["parent_id"] == parent
    assert api.get("jobs/{id}", parent)["parent_id"] is None


def test_a_running_job_without_a_report_shows_its_last_stored_step(
    server: Server, queue: Queue
) -> None:
    api, job_id = Api(server), queue.push("ship")
    job = queue.reserve()
    assert job is not None
    assert api.get(STEPS, job_id)["running"] is None
    job.step("charge", lambda: None)
    listed = job.step("pack", lambda: api.get(STEPS, job_id))
    (charge,) = listed["steps"]
    assert listed["running"] == {"step": None, "is_undo": False, "since": charge["ended_at"]}
    job.release()


def test_a_dead_job_with_pending_undos_can_be_cancelled(server: Server, queue: Queue) -> None:
    api, job_id = Api(server), queue.push("ship")
    job = queue.reserve()
    assert job is not None
    job.step("charge", lambda: None, undo=lambda: None)
    job.commit()
    for _ in range(12):
        job.step("pack", lambda: None, undo=lambda: None)
    job.fail("bug", undo=False)

    listed = api.get(STEPS, job_id, limit=3)
    assert [(s["kind"], s["has_pending_undo"], bool(s["key"])) for s in listed["steps"]] == [
        ("function", False, True),
        ("commit", False, False),
        ("function", True, True),
    ]
    assert queue.steps(job_id)[2].key == listed["steps"][2]["key"]
    newest = [f"pack #{n}" for n in range(12, 2, -1)]
    assert listed["undo"] == {"state": "pending", "pending": 12, "steps": newest}
    assert api.post("jobs/{id}/cancel", job_id)["jobs"][0]["outcome"] == "requested"
    assert api.get(STEPS, job_id)["undo"]["state"] == "undoing"


def test_no_retry_is_offered_that_would_repeat_a_call_with_an_undo(
    server: Server, queue: Queue
) -> None:
    api, job_id = Api(server), queue.push("ship")
    job = queue.reserve()
    assert job is not None
    with pytest.raises(Suspended):
        job.call("print", "label", undo=lambda: None)
    job.release()
    child = queue.reserve()
    assert child is not None
    child.done()
    job = queue.reserve()
    assert job is not None
    job.call("print", "label", undo=lambda: None)
    job.step("pack", lambda: None)
    job.fail("bug", undo=False)

    listed = api.get(STEPS, job_id)
    assert [step["can_retry_from"] for step in listed["steps"]] == [False, True]
    assert listed["can_retry_fresh"] is False
    for query in ({"fresh": "true"}, {"step": "print"}):
        assert "has not been undone" in api.request("POST", "jobs/{id}/retry", job_id, **query).text
    api.post("jobs/{id}/retry", job_id, step="pack")


def run_family(queue: Queue, handlers: dict[str, Callable[[Job, object], object]]) -> str:
    """Pushes a job for the first handler, and runs it and its child jobs. Returns its id."""
    worker = Worker(queue, processes=0, tries=1, output="quiet")
    for name, handler in handlers.items():
        worker.handle(name, handler)
    job_id = queue.push(next(iter(handlers)))
    worker.run(stop_when_empty=True)
    return job_id


def fail(job: Job, payload: object) -> None:
    raise RuntimeError("out of paper")


def ancestors_to_retry(server: Server, name: str) -> list[str]:
    reply = Api(server).post("bulk/retry", name=name, dry_run="true")
    assert reply["skipped"] > 0
    return list(reply["ancestors_to_retry"])


def test_a_retry_names_the_topmost_failed_ancestor_of_each_child_job(
    server: Server, queue: Queue
) -> None:
    """Rule S12."""
    order = run_family(
        queue,
        {
            "order": lambda job, _: job.call("ship", "ship"),
            "ship": lambda job, _: job.call_all("labels", [("print", None)] * 2),
            "print": fail,
        },
    )
    assert ancestors_to_retry(server, "print") == [order] * 2
    assert ancestors_to_retry(server, "ship") == [order]
    child = queue.jobs(state="dead", name="print")[0]
    assert f'retry job "{order}"' in Api(server).get("jobs/{id}", child.id)["retry_refusal"]


@pytest.mark.parametrize("fails_later", [False, True])
def test_a_retry_names_no_parent_that_has_caught_the_failure(
    server: Server, queue: Queue, fails_later: bool
) -> None:
    """Rule S12."""

    def ship(job: Job, payload: object) -> None:
        with pytest.raises(ChildFailed):
            job.call("label", "print")
        job.step("write by hand", lambda: None)
        if fails_later:
            fail(job, payload)

    run_family(queue, {"ship": ship, "print": fail})
    assert ancestors_to_retry(server, "print") == []


def test_a_retry_gives_the_reason_of_a_child_job_that_no_ancestor_would_retry(
    server: Server, queue: Queue
) -> None:
    """Rule S12."""

    def ship_anyway(job: Job, payload: object) -> None:
        with pytest.raises(ChildFailed):
            job.call("label", "print")

    run_family(queue, {"ship": lambda job, _: job.call("label", "print"), "print": fail})
    done = run_family(queue, {"ship": ship_anyway, "print": fail})
    reply = Api(server).post("bulk/retry", name="print", dry_run="true")
    assert (reply["skipped"], len(reply["ancestors_to_retry"])) == (2, 1)
    assert f'its parent "{done}" no longer waits' in reply["other_skip_reason"]


def test_a_retry_names_no_cancelled_parent(server: Server, queue: Queue) -> None:
    """Rule S12."""
    children = [("print", None), ("print", None, {"queue": "unserved"})]
    parent = run_family(
        queue, {"ship": lambda job, _: job.call_all("labels", children), "print": fail}
    )
    assert queue.cancel(parent)
    assert ancestors_to_retry(server, "print") == []


def test_pages_of_flows_leave_out_single_child_jobs(server: Server, queue: Queue) -> None:
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("ship", lambda job, _: job.call("label", "print", queue="unserved"))
    listed = []
    for queue_name in ("default", "other") * 3:
        listed.append(queue.batch([("resize", None, {"queue": queue_name, "delay": 3600})]))
        queue.push_many([("ship", None, {"queue": queue_name})] * 7)
        worker.run([queue_name], stop_when_empty=True)
    assert len(queue.flows()) == 48
    found = [flow["id"] for flow in Api(server).items("flows", limit=2)]
    assert found == sorted(listed, reverse=True)
