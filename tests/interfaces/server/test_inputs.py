# SPDX-License-Identifier: MIT
"""The API accepts what a person types on the command line (rule F7)."""
from openapi import Api


def listed(server, **query):
    return [job["name"] for job in Api(server).items("jobs", **query)]


def test_durations_accept_units(server, queue):
    queue.push("a")
    assert listed(server, newer_than="1h30m") == ["a"]
    assert listed(server, older_than="1h") == []
    assert server.get("/api/overview", minutes="6h")["minutes"] == 360
    server.post("/api/queues/default/pause", ttl="15m")
    server.post("/api/queues/default/limit", rate=1, per="2m")
    assert server.get("/api/queues/default")["limits"][0]["per"] == 120


def test_an_age_may_be_a_time_with_its_utc_offset(server, queue):
    queue.push("a")
    assert listed(server, newer_than="2020-01-01T10:00:00+01:00") == ["a"]
    assert listed(server, older_than="2020-01-01T10:00:00+01:00") == []
    assert listed(server, newer_than="2999-01-01T00:00:00Z") == []
    reply = server.request("GET", "/api/jobs", older_than="2020-01-01T10:00:00")
    assert reply.status == 400 and "UTC offset" in reply.text


def test_an_invalid_duration_is_reported_with_the_format(server):
    reply = server.request("GET", "/api/jobs", older_than="1y")
    assert reply.status == 400 and "1h30m" in reply.text and "1y" in reply.text


def test_running_selects_the_reserved_jobs(server, queue):
    queue.push("a")
    queue.push("b")
    job = queue.reserve()
    assert listed(server, state="running") == listed(server, state="reserved") == [job.name]


def test_a_short_name_selects_one_type(server, queue):
    for name in ("mail.send", "sms.send", "shop.pay"):
        queue.push(name)
    assert listed(server, name="pay") == ["shop.pay"]
    assert listed(server, name="pay", exact_name="true") == []
    reply = server.request("POST", "/api/bulk/cancel", name="send")
    assert reply.status == 400 and "mail.send, sms.send" in reply.text
    assert Api(server).apply("cancel", name="pay") == 1


def test_pauses_and_limits_take_a_short_name(server, queue):
    path = "/api/queues/default"
    assert server.request("POST", f"{path}/pause", name="pay").status == 404
    queue.push("shop.pay")
    server.post(f"{path}/pause", name="pay")
    server.post(f"{path}/limit", name="pay", concurrency=1)
    assert [rule["name"] for rule in (*queue.pauses(), *queue.limits())] == ["shop.pay"] * 2
    server.post(f"{path}/resume", name="pay")
    server.post(f"{path}/remove-limit", name="pay")
    assert queue.pauses() == queue.limits() == []
    assert server.request("POST", f"{path}/remove-limit", name="pay").status == 404


def test_a_continued_action_keeps_the_meaning_of_its_name(server, queue):
    queue.push_many([("mail.send", None)] * 10_000)
    reply = server.post("/api/bulk/cancel", name="send")
    queue.push("send")
    while reply["next"]:
        reply = server.post("/api/bulk/cancel", name="send", after=reply["next"])
    assert listed(server, state="ready") == ["send"]


def test_a_series_takes_a_short_name_and_a_duration(server, queue):
    queue.push("mail.send")
    assert len(server.get("/api/names/series", name="send", minutes="2h")["points"]) >= 12
    queue.push("sms.send")
    assert "ambiguous" in server.request("GET", "/api/names/series", name="send").text


def test_a_bulk_action_refuses_an_age_without_a_unit(server, queue):
    queue.push("a")
    for age in ({"older_than": "0.001"}, {"newer_than": "3600"}):
        reply = server.request("POST", "/api/bulk/cancel", **age)
        assert reply.status == 400 and "needs a unit" in reply.text
    assert listed(server, state="ready", newer_than="3600") == ["a"]


def test_values_may_be_written_as_people_do(server, queue):
    """Rule A12."""
    queue.push("a", {"text": "x" * 2000})
    assert listed(server, name="a", exact_name="True") == ["a"]
    assert listed(server, newer_than="1w") == ["a"]
    assert listed(server, newer_than="2020-01-01T10:00:00+0100") == ["a"]
    assert listed(server, larger_than="1K") == ["a"]
    assert listed(server, larger_than="1M") == []
