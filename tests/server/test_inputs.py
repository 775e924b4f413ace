# SPDX-License-Identifier: MIT
"""The API accepts what a person types on the command line (rule F7)."""


def listed(server, **query):
    return [job["name"] for job in server.get("/api/jobs", **query)["jobs"]]


def test_durations_accept_units(server, queue):
    queue.push("a")
    assert listed(server, newer_than="1h30m") == ["a"]
    assert listed(server, older_than="1h") == []
    assert server.get("/api/overview", minutes="6h")["minutes"] == 360
    server.post("/api/queues/default/pause", ttl="15m")
    server.post("/api/queues/default/limit", rate=1, per="2m")
    assert server.get("/api/queues/default")["limits"][0]["per"] == 120


def test_an_invalid_duration_is_reported_with_the_format(server):
    reply = server.request("GET", "/api/jobs", older_than="1y")
    assert reply.status == 400 and "1h30m" in reply.text and "1y" in reply.text


def test_running_selects_the_reserved_jobs(server, queue):
    queue.push("a")
    queue.push("b")
    job = queue.reserve()
    assert listed(server, state="running") == listed(server, state="reserved") == [job.name]
