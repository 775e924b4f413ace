# SPDX-License-Identifier: MIT
"""What the router does around a handler: parameters, read-only mode and the log of changes."""
import json
import re
import socket
import sqlite3
from contextlib import closing
from urllib.parse import quote

import pytest
from serving import ROOT, TIMEOUT


def documented_routes():
    paths = json.loads((ROOT / "libjobqueue/server/openapi.json").read_text())["paths"]
    return [
        (method.upper(), re.sub(r"{\w+}", "x", path))
        for path, item in paths.items()
        for method in ("get", "post")
        if method in item
    ]


def changes(server):
    return [line.split(" ", 3)[3] for line in server.output().splitlines() if " change " in line]


def test_every_api_route_requires_the_token(server):
    for method, path in documented_routes():
        if path.startswith("/api/"):
            reply = server.request(method, path, {"Authorization": None})
            assert reply.error == (401, "unauthorized"), path
    assert changes(server) == []


def test_read_only_mode_refuses_every_change(serve, queue):
    queue.push("a", queue="x")
    server = serve("--read-only")
    for method, path in documented_routes():
        if method == "POST":
            assert server.request("POST", path).error == (403, "read_only"), path
            assert server.request("GET", path).status in (400, 404, 405), path
    assert len(server.get("/api/jobs", queue="x", state="ready")["jobs"]) == 1


def test_each_change_is_logged_without_the_token(server):
    server.get("/api/info")
    server.post("/api/queues/mail/capacity", value=5)
    server.request("POST", "/api/queues/mail/capacity", value="x")
    assert changes(server) == [
        "change client=127.0.0.1 status=200 POST /api/queues/mail/capacity?value=5",
        "change client=127.0.0.1 status=400 POST /api/queues/mail/capacity?value=x",
    ]


# rule X10
def test_a_dry_run_changes_nothing_and_is_not_logged(server, queue, dsn):
    flow = queue.batch([("a", {"n": 1}), ("a", {"n": 2})], on_failure="continue")
    dead = queue.reserve()
    dead.fail("no")
    ready = queue.push("b")
    requests = [
        (f"jobs/{dead.id}/retry", {}),
        (f"jobs/{dead.id}/retry", {"body": json.dumps({"arguments": '{"n": 3}'}).encode()}),
        (f"jobs/{ready}/cancel", {}),
        (f"jobs/{ready}/delete", {}),
        (f"jobs/{ready}/move", {"to": "other"}),
        (f"flows/{flow}/cancel", {}),
        (f"flows/{flow}/retry", {}),
        ("bulk/retry", {"name": "a"}),
        ("bulk/cancel", {"name": "b"}),
        ("bulk/delete", {"name": "b", "state": "ready"}),
        ("bulk/move", {"name": "b", "to": "other"}),
    ]
    # A route that accepted the parameter and ignored it would escape the log.
    accepting = {
        path
        for method, path in documented_routes()
        if method == "POST"
        and "Jobqueue-Dry-Run" in server.request(method, path, dry_run=1).headers
    }
    assert accepting == {"/api/" + re.sub("/.*/", "/x/", path) for path, _ in requests}
    logged = changes(server)

    with closing(sqlite3.connect(dsn.removeprefix("sqlite:"))) as store:
        before = list(store.iterdump())
        for path, arguments in requests:
            reply = server.request("POST", f"/api/{path}", dry_run="true", **arguments)
            assert reply.json.get("affected"), (path, reply.text)
            assert reply.headers["Jobqueue-Dry-Run"] == "true", path
            assert list(store.iterdump()) == before, path
    assert changes(server) == logged


# rule X10
@pytest.mark.parametrize(
    "target",
    [
        "/api/bulk/cancel?all=true&dry_run=false",
        "/api/bulk/cancel?all=true&dry_run=maybe",
        "/api/bulk/cancel?all=true&dry_run=true&dry_run=false",
        "/api/queues/mail/pause?dry_run=true",
        "/api/queues/mail/pause?note=dry_run=true",
    ],
)
def test_a_request_that_only_resembles_a_dry_run_is_logged(server, target):
    assert "Jobqueue-Dry-Run" not in server.request("POST", target).headers
    [line] = changes(server)
    assert line.endswith(f" POST {target}")


def test_a_hostile_name_cannot_forge_a_log_line(server):
    name = quote("a\n2026-01-01 00:00:00 change client=10.0.0.1\x1b[2J", safe="")
    server.request("POST", f"/api/queues/{name}/pause")
    with socket.create_connection(("127.0.0.1", server.port), TIMEOUT) as connection:
        connection.sendall(
            b"POST /api/queues/a/pause?\x1b[2J\xc2\x9b\tstatus=500 HTTP/1.1\r\nHost: localhost\r\n"
            + f"Authorization: Bearer {server.token}\r\n\r\n".encode()
        )
        connection.recv(1)
    first, second = changes(server)
    assert first.endswith(f" POST /api/queues/{name}/pause")
    assert second.endswith(" POST /api/queues/a/pause?%1B[2J%C2%9B%09status=500")


@pytest.mark.parametrize(
    "path, message",
    [
        ("/api/jobs/%zz", "invalid %XX escape"),
        ("/api/jobs/a%00", "NUL byte"),
        ("/api/jobs?queue=%", "invalid %XX escape"),
        ("/api/jobs?limit=1&limit=2", "more than once"),
        ("/api/jobs?limit=99999999999999999999", "must be an integer"),
        ("/api/jobs?limit=%ff%3Cscript%3E", 'got "\ufffd<script>"'),
        ("/api/jobs?" + "&".join(f"p{i}=1" for i in range(25)), "more than 24 parameters"),
    ],
)
def test_an_invalid_parameter_is_explained(server, path, message):
    reply = server.request("GET", path)
    assert reply.error == (400, "invalid_argument")
    assert reply.headers["Content-Type"] == "application/json"
    assert message in reply.json["error"]["message"]


def test_a_mistyped_filter_does_not_widen_a_change(server, queue):
    queue.push("a", queue="x")
    queue.reserve("x").fail("no")
    queue.push("b", queue="x")
    for path, message in [
        ("/api/bulk/delete?state=dead&queu=mail", "accepts queue, state, name, tag"),
        ("/api/bulk/retry?state=dead&dryrun=1", 'unknown parameter "dryrun"'),
        ("/api/bulk/delete?state=dead&queue=", '"queue" is empty'),
        ("/api/queues/x/clear?state=delayed", "accepts without_undo"),
    ]:
        reply = server.request("POST", path)
        assert reply.error == (400, "invalid_argument"), path
        assert message in reply.json["error"]["message"]
    stats = server.get("/api/queues/x")
    assert (stats["ready"], stats["dead"]) == (1, 1)


@pytest.mark.parametrize("action", ["remove-limit?group=", "limit?group=&concurrency=500"])
def test_an_empty_group_does_not_select_the_limit_of_the_queue(server, queue, action):
    queue.limit("mail", rate=10, per=60)
    before = queue.limits("mail")
    reply = server.request("POST", f"/api/queues/mail/{action}")
    assert reply.error == (400, "invalid_argument")
    assert '"group" is empty' in reply.json["error"]["message"]
    assert queue.limits("mail") == before


def test_every_documented_parameter_of_a_change_is_accepted(server):
    document = json.loads((ROOT / "libjobqueue/server/openapi.json").read_text())
    shared = document["components"]["parameters"]
    for path, item in document["paths"].items():
        listed = item.get("post", {}).get("parameters", [])
        listed = [shared[p["$ref"].split("/")[-1]] if "$ref" in p else p for p in listed]
        if query := {p["name"]: 1 for p in listed if p["in"] == "query"}:
            reply = server.request("POST", re.sub(r"{\w+}", "x", path), **query)
            assert "unknown parameter" not in reply.text, path


def test_pauses_and_resumes_a_job_name(server, queue):
    server.request("POST", "/api/queues/mail/pause", name="send", exact_name="true", ttl=600)
    (pause,) = server.request("GET", "/api/overview").json["pauses"]
    assert (pause["queue"], pause["name"]) == ("mail", "send") and pause["until"]
    server.request("POST", "/api/queues/mail/resume", name="send")
    assert queue.pauses() == []


def test_a_pause_and_a_limit_record_the_client(server):
    server.request("POST", "/api/queues/mail/pause", note="down")
    server.request("POST", "/api/queues/mail/limit", concurrency=1, note="slow")
    mail = server.request("GET", "/api/queues/mail").json
    found = [(each["set_by"], each["note"]) for each in (mail["pause"], *mail["limits"])]
    assert found == [("127.0.0.1", "down"), ("127.0.0.1", "slow")]


def test_pauses_and_resumes_a_host(server, queue):
    queue.reserve(lease=600)
    path = f"/api/workers/{socket.gethostname()}"
    assert server.request("POST", f"{path}/pause", note="disk full", ttl=600).status == 200
    reply = server.request("GET", "/api/workers").json
    assert (reply["workers"][0]["state"], reply["pauses"][0]["note"]) == ("paused", "disk full")
    assert server.request("POST", f"{path}/stop").status == 409
    assert [server.request("POST", f"{path}/resume").status for _ in range(2)] == [200, 404]
