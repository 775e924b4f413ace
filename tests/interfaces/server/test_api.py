# SPDX-License-Identifier: MIT
"""The JSON API. `Api` validates every reply against openapi.json."""
from __future__ import annotations

import re
import sqlite3
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import closing
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest
from jsonschema import Draft202012Validator
from openapi import DOCUMENT, Api
from serving import TIMEOUT, Server
from stores import STORES

from jobqueue import Queue, Worker

every_store = pytest.mark.parametrize("dsn", STORES, indirect=True)
HOSTILE = "</script><img src=x onerror=alert(1)>\"'\\ %2F/../?a=b&c#+é😀"
INVALID = (400, "invalid_argument")
Serve = Callable[..., Server]


@pytest.fixture
def api(server: Server) -> Api:
    return Api(server)


def push_dead(
    queue: Queue, name: str, error: BaseException, /, payload: Any = None, **options: Any
) -> str:
    """The job's queue must have no other ready job."""
    job_id = queue.push(name, payload, **options)
    job = queue.reserve(options.get("queue", "default"))
    assert job is not None and job.id == job_id
    job.fail(error)
    return job_id


def count_dead(api: Api, **query: Any) -> dict[str, int]:
    """Returns the size of each group by its key."""
    counts: dict[str, int] = {}
    for group in api.items("dead/groups", **query):
        counts[group["key"]] = counts.get(group["key"], 0) + group["count"]
    return counts


def wait_for(condition: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + TIMEOUT
    while not (result := condition()):
        assert time.monotonic() < deadline
        time.sleep(0.05)
    return result


def test_openapi_describes_the_routes_of_the_server(api: Api) -> None:
    assert api.get("openapi.json") == DOCUMENT
    for schema in DOCUMENT["components"]["schemas"].values():
        Draft202012Validator.check_schema(schema)
    for path, operations in DOCUMENT["paths"].items():
        for method in operations:
            if path.startswith("/api/"):
                reply = api.request(method.upper(), path.removeprefix("/api/"), "missing")
                # An unknown route is also a 404, but only handlers quote the segment alone.
                assert reply.status in (200, 400) or '\\"missing\\"' in reply.text, path


def test_the_overview_names_the_queues_that_no_worker_serves(
    serve: Serve, queue: Queue, tmp_path: Path
) -> None:
    """rule X1"""
    for name in ("unserved", "paused", "busy", "between jobs") * 2:
        queue.push("a", queue=name)
    with closing(sqlite3.connect(tmp_path / "queue.db")) as db, db:
        for table in ("jobqueue_ready", "jobqueue_job"):
            db.execute(f"UPDATE {table} SET available_at = available_at - 120000")
    queue.push("a", queue="new")
    queue.pause("paused")
    finished = queue.reserve("between jobs")
    assert finished is not None
    finished.fail(ValueError())
    running = queue.reserve("busy")
    assert running is not None
    api = Api(serve())
    wait_for(lambda: api.get("overview")["sampled_at"])
    assert api.get("overview")["unserved"] == ["unserved"]
    running.release()


@every_store
def test_queue_actions(api: Api, queue: Queue) -> None:
    name = HOSTILE
    queue.push_many([("a", None, {"queue": name})] * 3)
    api.post("queues/{name}/pause", name)
    api.post("queues/{name}/capacity", name, value=7)
    api.post("queues/{name}/limit", name, concurrency=2)
    api.post("queues/{name}/limit", name, group="shop:*", rate=5, per=1.5, ordered="true")
    found = api.get("queues/{name}", name)
    assert [found[key] for key in ("queue", "backlog", "paused", "capacity")] == [name, 3, True, 7]
    assert [(x["group"], x["concurrency"], x["per"], x["ordered"]) for x in found["limits"]] == [
        (None, 2, None, None),
        ("shop:*", None, 1.5, True),
    ]
    assert [job["queue"] for job in api.items("jobs", limit=1)] == [name] * 3
    wait_for(lambda: [found["queue"] for found in api.items("queues")] == [name])
    wait_for(lambda: api.get("overview", queue=name)["totals"]["backlog"] == 3)

    api.post("queues/{name}/resume", name)
    api.post("queues/{name}/capacity", name, value=0)
    api.post("queues/{name}/remove-limit", name, group="shop:*")
    deleted = [api.post("queues/{name}/clear", name)]
    while not deleted[-1]["complete"]:
        deleted.append(api.post("queues/{name}/clear", name))
    assert sum(reply["deleted"] for reply in deleted) == 3
    found = api.get("queues/{name}", name)
    assert [found[key] for key in ("backlog", "paused", "capacity")] == [0, False, None]
    assert len(found["limits"]) == 1

    queue.pause()
    assert api.request("POST", "queues/{name}/resume", name).error == (409, "conflict")


@every_store
def test_list_and_search_jobs(api: Api, queue: Queue) -> None:
    dead = push_dead(queue, "laravel:App\\Mail", ValueError("Mailbox FULL"), queue="b")
    done = queue.push("report", queue="b", track=True)
    job = queue.reserve("b")
    assert job is not None
    job.done({"url": "annual.pdf"})
    ready = [queue.push("sync", {"order": 987654321000 + i}, queue="ac"[i // 3]) for i in range(5)]
    blocked = queue.push("export", queue="c", group="shop:42")
    delayed = queue.push("remind", ["Dear Zoë"], queue="a", delay=3600)

    for limit in (1, 2, 200):
        assert api.job_ids(limit=limit) == [dead, *ready, blocked, delayed, done]
    assert api.job_ids(queue="a") == [*ready[:3], delayed]
    assert api.job_ids(state="ready", limit=2) == ready
    assert api.get("jobs", state="ready", queue="a", limit=3)["jobs"][2]["id"] == ready[2]
    assert api.job_ids(group="shop:42") == [blocked]
    assert api.job_ids(group="shop") == []
    assert api.items("jobs", state="dead")[0]["display_name"] == "App\\Mail"

    for text, expected in {
        delayed.upper(): [delayed],
        "SYNC": ready,
        "shop:": [blocked],
        "mailbox full": [dead],
        "valueerror": [dead],
        "987654321004": ready[4:],
        "dear Zoë": [delayed],
        "annual.pdf": [done],
        "nowhere": [],
    }.items():
        assert api.job_ids(search=text, limit=2) == expected, text
    assert sum(page["scanned"] for page in api.pages("jobs", search="nowhere")) == 9
    assert api.job_ids(search=delayed) == [delayed]
    assert api.job_ids(search=delayed, state="dead") == []


@every_store
def test_job_details_and_actions(api: Api, queue: Queue) -> None:
    payload = {HOSTILE: [HOSTILE, "\0\x1b\u2028", 1.5, None]}
    dead = push_dead(
        queue, HOSTILE, ValueError(HOSTILE + "é" * 400), payload, context={HOSTILE: HOSTILE}
    )
    job = api.get("jobs/{id}", dead)
    assert (job["name"], job["payload"], job["context"]) == (HOSTILE, payload, {HOSTILE: HOSTILE})
    assert job["last_error"]["message"] == HOSTILE + "é" * 400
    assert len(job["history"]) == 1
    shortened = api.get("jobs", search=dead)["jobs"][0]["last_error"]["message"]
    assert len(shortened.encode()) in (299, 300) and shortened.endswith("é")

    assert api.request("POST", "jobs/{id}/cancel", dead).error == (409, "conflict")
    api.post("jobs/{id}/retry", dead)
    assert api.get("jobs/{id}", dead)["state"] == "ready"
    assert api.request("POST", "jobs/{id}/retry", dead).error == (409, "conflict")
    assert api.post("jobs/{id}/cancel", dead)["jobs"][0]["outcome"] == "changed"
    assert api.get("jobs/{id}", dead)["reason"] == "cancelled"
    api.post("jobs/{id}/delete", dead)
    assert api.request("GET", "jobs/{id}", dead).error == (404, "not_found")


def test_delayed_job_can_be_run_now(api: Api, queue: Queue) -> None:
    """Checks rule F4."""
    delayed = queue.push("mail", delay=3600)
    api.post("jobs/{id}/retry", delayed)
    assert api.get("jobs/{id}", delayed)["state"] == "ready"


def test_job_can_be_deleted_unless_it_is_running(api: Api, queue: Queue) -> None:
    """Checks rule F4."""
    running, waiting = queue.push("mail"), queue.push("mail")
    job = queue.reserve()
    assert job and job.id == running
    assert api.request("POST", "jobs/{id}/delete", running).error == (409, "conflict")
    api.post("jobs/{id}/delete", waiting)
    assert queue.find(waiting) is None


@every_store
def test_dead_groups_and_bulk_actions(api: Api, queue: Queue) -> None:
    """Checks rule X5."""
    orders = [push_dead(queue, "pay", ValueError(f"order {i}7 not found")) for i in range(3)]
    push_dead(queue, "pay", ValueError("card declined"))
    push_dead(queue, "pay", OSError("card declined"))
    push_dead(queue, "ship", ValueError("card declined"), queue="other", unique="order-7")
    assert sorted(count_dead(api).values()) == [1, 1, 1, 3]
    assert list(count_dead(api, queue="other").values()) == [1]
    group = api.get("dead/groups")["groups"][0]
    until = api.post("bulk/delete", all=1, dry_run=1)["until"]
    assert sorted(api.job_ids(key=group["key"])) == sorted(orders)
    assert (group["display_name"], group["error_class"]) == ("pay", "ValueError")

    def apply(action: str, **query: Any) -> list[int]:
        pages = api.pages(f"bulk/{action}", "POST", until=until, **query)
        return [sum(page[count] for page in pages) for count in ("affected", "skipped")]

    time.sleep(0.01)  # the next job must not die in the same millisecond as the counted ones
    late = push_dead(queue, "pay", ValueError("order 99 not found"))
    assert apply("retry", key=group["key"], queue="other") == [0, 0]
    assert apply("retry", key=group["key"]) == [3, 0]
    assert sorted(api.job_ids(state="ready")) == sorted(orders)

    queue.push("ship", queue="other", unique="order-7")
    assert apply("retry", queue="other") == [0, 1]
    assert "has its unique key" in api.post("bulk/retry", queue="other")["skip_reason"]
    assert apply("delete", all=1) == [3, 0]
    assert api.job_ids(state="dead") == [late]


def test_status_codes_separate_dead_groups(api: Api, queue: Queue) -> None:
    """Checks rule X5."""
    separate = ["HTTP {}", "HTTP/1.1 {} returned", "status_code={}", "HTTP Error {}: no"]
    together = ["{} failed", "error in order {}", "http://10.0.0.{0}/{0}", "code {}123"]
    for template in separate + together:
        for number in (404, 500):
            push_dead(queue, "call", OSError(template.format(number)))
    assert sorted(count_dead(api).values()) == [1] * 2 * len(separate) + [2] * len(together)


@every_store
def test_schedules(api: Api, queue: Queue) -> None:
    queue.schedule(HOSTILE, "report", cron="30 2 * * *", timezone="UTC", queue="a")
    queue.schedule("often", "sync", every=90, queue="b")
    queue.schedule("rarely", "sync", every=86400, queue="b")
    for limit in (1, 2, 50):
        found = api.items("schedules", limit=limit)
        assert [schedule["name"] for schedule in found] == [HOSTILE, "often", "rarely"]
    for schedule in found:
        runs = [datetime.fromisoformat(at.replace("Z", "+00:00")) for at in schedule["next_runs"]]
        assert runs == queue.next_runs(schedule["name"])

    api.post("schedules/{name}/pause", HOSTILE)
    (paused,) = api.items("schedules", queue="a")
    assert (paused["paused"], paused["next_runs"]) == (True, [])
    api.post("schedules/{name}/resume", HOSTILE)
    assert not queue.schedules("a")[0]["paused"]
    run = api.post("schedules/{name}/run", HOSTILE)
    assert run["pushed"] and api.get("jobs/{id}", run["id"])["name"] == "report"


def list_flows(api: Api, **query: Any) -> list[str]:
    """Returns the ids from all parts of one page, newest first."""
    parts = [api.get("flows", **query)]
    while parts[-1]["next_queue"] is not None:
        parts.append(api.get("flows", **{**query, "from_queue": parts[-1]["next_queue"]}))
    return sorted((flow["id"] for part in parts for flow in part["flows"]), reverse=True)


def test_pages_of_flows(api: Api, queue: Queue) -> None:
    ids = sorted((queue.batch([("a", None)]) for _ in range(5)), reverse=True)
    assert [flow["id"] for flow in api.items("flows", limit=2)] == ids


@every_store
def test_flows(api: Api, queue: Queue) -> None:
    graph = queue.graph({HOSTILE: ("fetch", None), "last": ("merge", None, {"after": [HOSTILE]})})
    batch = queue.batch([("resize", None, {"queue": "images"})] * 201)
    newest, oldest = sorted([graph, batch], reverse=True)
    assert list_flows(api, limit=1)[0] == newest
    assert list_flows(api, after=newest) == [oldest]
    assert list_flows(api, from_queue="images") == list_flows(api, queue="images") == [batch]
    large = api.get("flows/{id}", batch)
    assert (len(large["members"]), large["members_complete"]) == (200, False)
    first, last = api.get("flows/{id}", graph)["members"]
    assert (first["key"], last["after"], last["state"]) == (HOSTILE, [HOSTILE], "waiting")
    assert api.get("jobs/{id}", first["job_id"])["flow"]["id"] == graph
    assert api.request("POST", "jobs/{id}/cancel", graph).error == (404, "not_found")

    def has_failed() -> bool:
        worker.run_next()
        return bool(api.get("flows/{id}", graph)["state"] == "failed")

    worker = Worker(queue).handle("fetch", lambda job, payload: job.fail("no data"))
    wait_for(has_failed)
    assert api.request("POST", "flows/{id}/cancel", graph).error == (409, "conflict")
    assert api.post("flows/{id}/retry", graph)["affected"] == 1
    wait_for(lambda: api.get("flows/{id}", graph)["state"] == "running")
    api.post("flows/{id}/cancel", graph)
    wait_for(lambda: api.get("flows/{id}", graph)["state"] == "cancelled")


WORKER = """
import sys, time, jobqueue
worker = jobqueue.Worker(jobqueue.Queue(sys.argv[1]), lease=3)
def wait(job, payload):
    while not job.is_stopping():
        time.sleep(0.02)
worker.handle("wait", wait).run()
"""


@every_store
def test_workers_info_and_doctor(api: Api, queue: Queue, dsn: str) -> None:
    job_id = queue.push("wait")
    process = subprocess.Popen([sys.executable, "-c", WORKER, dsn], stdout=subprocess.DEVNULL)
    try:
        (worker,) = wait_for(lambda: [w for w in api.items("workers") if w["jobs"] and w["memory"]])
        assert (worker["jobs"][0]["id"], worker["handlers"]) == (job_id, ["wait@1"])
    finally:
        process.terminate()
        process.wait(TIMEOUT)
    info = api.get("info")
    assert (info["driver"], info["dsn"], info["read_only"]) == (queue.driver, queue.dsn, False)

    queue.push("a", queue="unserved", group="g")
    report = api.doctor()
    problems = [f["text"] for f in report["findings"] if f["severity"] == "problem"]
    assert report["problems"] == len(problems) and any("unserved" in text for text in problems)


@every_store
def test_hidden_payloads_are_neither_sent_nor_searched(serve: Serve, queue: Queue) -> None:
    api = Api(serve("--hide-payloads"))
    done = queue.push("a", track=True)
    job = queue.reserve()
    assert job is not None
    job.done("secret")
    ready = queue.push("a", {"key": "secret"}, context={"user": "secret"})
    assert api.get("info")["hide_payloads"]
    for job_id in (done, ready):
        reply = api.request("GET", "jobs/{id}", job_id)
        assert reply.json["payload_hidden"] and "secret" not in reply.text
    assert "secret" not in str(api.pages("jobs"))
    assert api.job_ids(search="secret") == []
    assert api.apply("delete", state="any", search="secret") == 0


def test_hidden_payloads_include_the_values_in_limits_and_pauses(
    serve: Serve, queue: Queue
) -> None:
    queue.limit("default", arg="email=secret", rate=1)
    queue.pause("default", arg="email=secret")
    api = Api(serve("--hide-payloads"))
    for reply in api.get("queues/{name}", "default"), api.get("overview"), api.doctor():
        assert "email=(hidden)" in str(reply) and "secret" not in str(reply)
    # The replies to these, or the jobs that they hold, would confirm a guess.
    for action in "pause", "resume", "limit", "remove-limit":
        reply = api.request("POST", "queues/{name}/" + action, "default", arg="email=secret")
        assert reply.status == 400 and "hides payloads" in reply.text


def test_read_only_mode_hides_the_credential_of_a_pause(serve: Serve, queue: Queue) -> None:
    """Rule P5."""
    queue.limit("default", arg="api_key=swordfish", rate=1)
    queue.pause("default", arg="api_key=swordfish")
    api = Api(serve("--read-only"))
    for reply in api.get("queues/{name}", "default"), api.get("overview"), api.doctor():
        assert "api_key=(hidden)" in str(reply) and "swordfish" not in str(reply)


def test_read_only_mode_refuses_every_action(serve: Serve, queue: Queue) -> None:
    api = Api(serve("--read-only"))
    job_id = queue.push("a")
    for path, operations in DOCUMENT["paths"].items():
        if "post" in operations:
            segment = job_id if "{id}" in path else "default"
            reply = api.request("POST", path.removeprefix("/api/"), segment)
            assert reply.error == (403, "read_only"), path
    assert api.get("info")["read_only"] and api.job_ids(state="ready") == [job_id]


@every_store
def test_invalid_parameters(api: Api, queue: Queue) -> None:
    queue.push("a")
    for query in (
        {"state": "asleep"},
        {"limit": 201},
        {"queue": b"\xff"},
        {"group": b"\xff", "state": "blocked"},
        {"search": "x" * 257},
        {"key": "all", "state": "ready"},
        *({"after": text} for text in ("x", "9,,", "0", "0,", "0,,x", "2,a," + "1" * 300)),
    ):
        assert api.request("GET", "jobs", **query).error == INVALID, query
    for path in ("dead/groups", "workers", "schedules", "flows"):
        assert api.request("GET", path, after=b"\xff'").error == INVALID, path
    for path, query in (
        ("bulk/delete", {"state": "any"}),
        ("bulk/delete", {"until": 1}),
        ("queues/{name}/capacity", {}),
        ("queues/{name}/capacity", {"value": -1}),
        ("queues/{name}/limit", {}),
        ("queues/{name}/limit", {"concurrency": "many"}),
        ("queues/{name}/limit", {"rate": 1, "group": b"\xff"}),
    ):
        assert api.request("POST", path, "default", **query).status == 400, query
    for path, operations in DOCUMENT["paths"].items():
        for method in operations if "{" in path else ():
            reply = api.request(method.upper(), path.removeprefix("/api/"), b"\xff\xc3'\n")
            assert reply.status in (400, 404), path
    assert api.job_ids(search=b"\xff") == []


def test_corrupt_jobs_are_shown_as_valid_json(api: Api, queue: Queue, tmp_path: Path) -> None:
    job_id = push_dead(queue, "a", ValueError("b"))
    with closing(sqlite3.connect(tmp_path / "queue.db")) as db, db:
        db.execute("UPDATE jobqueue_job SET name = CAST(x'61ff1b' AS TEXT), body = x'a5ff'")
    job = api.get("jobs/{id}", job_id)
    assert (job["name"], job["payload"]) == ("a?\x1b", None) and job["payload_error"]
    assert api.items("dead/groups")[0]["display_name"] == "a?\x1b"
    assert api.job_ids(search="nowhere") == []


def test_an_unreachable_store(serve: Serve, tmp_path: Path) -> None:
    api = Api(serve(dsn=f"sqlite://{tmp_path}/missing/queue.db"))
    for path in ("jobs", "jobs/{id}", "queues/{name}", "dead/groups", "workers", "schedules"):
        assert api.request("GET", path, "a").error == (503, "store_unavailable"), path
    assert api.get("info")["driver"] == "sqlite"
    assert api.doctor()["problems"] > 0


def test_more_dead_groups_than_fit_into_a_reply(api: Api, queue: Queue) -> None:
    for job_id in queue.push_many([(f"job{i}", None) for i in range(250)]):
        queue.cancel(str(job_id))
    assert count_dead(api) == {}
    pages = api.pages("dead/groups", reason="cancelled")
    assert max(len(page["groups"]) for page in pages) <= 200
    assert list(count_dead(api, reason="cancelled").values()) == [1] * 250
    pages = api.pages("bulk/delete", "POST", reason="cancelled")
    assert sum(page["affected"] for page in pages) == 250


@pytest.mark.slow
def test_long_operations_stop_at_the_deadline_and_resume(serve: Serve, queue: Queue) -> None:
    """Checks rule X4."""
    count = 200_000
    queue.push_many((("a", ["padding"] * 20) for _ in range(count)), on_chunk=lambda ids: None)
    last = queue.push("needle", queue="later")
    api = Api(serve())
    pages = api.pages("jobs", search="needle")
    assert len(pages) > 1 and not pages[0]["complete"] and pages[-1]["complete"]
    assert sum(page["scanned"] for page in pages) == count + 1
    assert [job["id"] for page in pages for job in page["jobs"]] == [last]
    assert api.get("queues/{name}", "default")["ready"] == count

    replies = [api.post("queues/{name}/clear", "default")]
    while not replies[-1]["complete"]:
        replies.append(api.post("queues/{name}/clear", "default"))
    assert len(replies) > 1 and sum(reply["deleted"] for reply in replies) == count


@pytest.mark.parametrize("query", [{}, {"search": "import"}])
def test_a_listing_does_not_hold_all_payloads_in_memory(serve, queue, query):
    def peak_megabytes():
        with open(f"/proc/{server.process.pid}/status") as status:
            return next(int(line.split()[1]) for line in status if "VmHWM" in line) / 1024

    queue.push_many([("import", "x" * 250_000)] * 200)
    server = serve()
    server.get("/api/jobs", state="ready", limit=1)
    before, after, listed = peak_megabytes(), {}, 0
    while after is not None:
        page = server.get("/api/jobs", state="ready", limit=200, **query, **after)
        listed += len(page["jobs"])
        after = {"after": page["next"]} if page["next"] else None
    assert listed == 200
    with open(f"/proc/{server.process.pid}/maps") as maps:
        # ASan does not reuse freed memory at once, and TSan needs several times as much.
        if not re.search("lib[at]san", maps.read()):
            assert peak_megabytes() - before < 20


@every_store
def test_a_finished_flow_has_the_names_and_run_times_of_its_members(api: Api, queue: Queue) -> None:
    flows = [queue.batch(["slow", "fast"]), queue.chain(["slow", "fast"])]
    worker = Worker(queue).handle("slow", lambda job, payload: time.sleep(0.02))
    worker.handle("fast", lambda job, payload: None)

    def are_done() -> bool:
        worker.run_next()
        return all(api.get("flows/{id}", flow)["state"] == "done" for flow in flows)

    wait_for(are_done)
    for flow in flows:
        slow, fast = api.get("flows/{id}", flow)["members"]
        assert (slow["name"], fast["name"]) == ("slow", "fast")
        assert slow["run_time"] >= 0.019 and fast["run_time"] >= 0


@every_store
def test_the_newest_jobs_of_all_states_come_first(api: Api, queue: Queue) -> None:
    ids = []
    for push in (
        lambda: push_dead(queue, "a", ValueError("old")),
        lambda: queue.push("a", queue="mail"),
        lambda: queue.push("a", delay=60, tags=["user:7"]),
        lambda: push_dead(queue, "a", ValueError("new")),
        lambda: queue.push("a", queue="mail"),
    ):
        ids.append(push())
        time.sleep(0.002)
    newest = api.get("newest", limit=4)
    assert [job["id"] for job in newest["jobs"]] == ids[:0:-1] and newest["complete"]
    assert [job["id"] for job in api.get("newest", queue="mail")["jobs"]] == [ids[4], ids[1]]
    assert [job["tags"] for job in api.get("jobs", search="USER:7")["jobs"]] == [["user:7"]]


def test_a_long_backlog_does_not_hide_the_newest_jobs_of_other_queues(
    api: Api, queue: Queue
) -> None:
    queue.push_many([("a", None)] * 1001)
    time.sleep(0.002)
    last = queue.push("a", delay=60, queue="mail")
    newest = api.get("newest")
    assert (newest["jobs"][0]["id"], newest["complete"]) == (last, False)
