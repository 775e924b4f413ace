# SPDX-License-Identifier: MIT
"""The arguments that the library reads from a payload (rules A10 and P4)."""
from __future__ import annotations

import json
from datetime import UTC, datetime
from typing import Any

import pytest

from jobqueue import Dashboard, Queue, State, Worker

CARD = "4000-0000-0000-0002"


@pytest.fixture
def queue() -> Queue:
    return Queue("memory:")


def complete_jobs(queue: Queue) -> None:
    worker = Worker(queue, processes=0, output="quiet")
    worker.handle("a", lambda job, payload: None)
    worker.run(stop_when_empty=True)


def get(dashboard: Dashboard, target: str) -> Any:
    return json.loads(dashboard.handle("GET", f"/api/{target}", "/", "", "", b"")[2])


@pytest.mark.parametrize(
    "payload, arguments",
    [
        (None, {}),
        (42, {"0": 42}),
        ({"id": 70000, "to": "ada", "rate": 1.5}, {"id": 70000, "to": "ada", "rate": 1.5}),
        ({"id": -200, "options": {}}, {"id": -200}),
        (["x", {"y": 1}, True], {"0": "x", "2": True, "1.y": 1}),
        ({"order": {"id": 1}, 7: None, "file": b"\xff", "rows": [[1]]}, {"7": None, "order.id": 1}),
        ({"user": {"$py:unset": ["a"], "a": 1, "key": "jq1." + "A" * 49}}, {"user.a": 1}),
        ({"to": ["a", "b"], "cc": []}, {"to": ["a", "b"], "cc": []}),
        ({"at": datetime(2026, 1, 2, tzinfo=UTC)}, {"at": "2026-01-02T00:00:00Z"}),
        ({"day": {"$py:date": "2026-01-02"}}, {"day": "2026-01-02"}),
        ({"token": "jq1.01234567." + "A" * 40}, {}),
        ({"$arguments": {"customer": 42}, "body": "x"}, {"customer": 42}),
        ({"$arguments": [], "body": "x"}, {}),
        ({"text": "é" * 100}, {"text": "é" * 64 + "…"}),
        ({"ids": list(range(40))}, {"ids": [*range(32), "…"]}),
    ],
)
def test_job_has_arguments(queue: Queue, payload: Any, arguments: dict[str, Any]) -> None:
    queue.push("a", payload)
    assert [job.arguments for job in queue.jobs()] == [arguments]
    complete_jobs(queue)
    assert [list(job.arguments) for job in queue.jobs(state="done")] == [list(arguments)]


def test_completed_idempotent_job_has_arguments(queue: Queue) -> None:
    queue.push("a", {"customer": 42}, id="first", idempotent=True)
    complete_jobs(queue)
    assert [job.arguments for job in queue.jobs(arg="customer=42")] == [{"customer": 42}]
    assert get(Dashboard(queue), "jobs/first")["arguments"] == {"customer": 42}


def test_summary_is_selected_by_more_than_it_shows(queue: Queue) -> None:
    queue.push("a", {"users": list(range(50))})
    complete_jobs(queue)
    assert len(queue.jobs(state="done", arg="users=40")) == 1


def test_large_map_leaves_the_summary_its_other_arguments(queue: Queue) -> None:
    queue.push("a", {"data": {f"field{i}": i for i in range(999)}, "customer": 42})
    complete_jobs(queue)
    assert len(queue.jobs(state="done", arg="customer=42")) == 1


@pytest.mark.parametrize(
    "text, equal, different",
    [
        ("42", [42, "42", 42.0, [1, 42], list(range(50))], [421, "042", "42 ", {"id": 42}]),
        ("ada@example.com", ["ada@example.com"], ["ada@example.com.au", "Ada@example.com"]),
        ("7", [{0: 5, 2: 7}, {i * 2: 50 - i for i in range(50)}], [{7: 1}, {"2a": 7}]),
        ("a=b", ["a=b"], ["a", "b"]),
        ("true", [True, "true"], [1, False]),
        ("null", [None], [""]),
        ("9007199254740993", [2**53 + 1], [2**53]),
        ("x" * 128, ["x" * 128], ["x" * 129]),
    ],
)
def test_filter_selects_by_exact_value(
    queue: Queue, text: str, equal: list[Any], different: list[Any]
) -> None:
    ids = {queue.push("a", {"value": value}) for value in equal}
    for value in different:
        queue.push("a", {"value": value, "other": equal[0]})
    assert {job.id for job in queue.jobs(arg=f"value={text}")} == ids
    assert queue.cancel(arg=f"value={text}") == len(ids)


@pytest.mark.parametrize("arg", ["customer", "customer=", "=42", "text=" + "x" * 129])
def test_malformed_selector_is_rejected(queue: Queue, arg: str) -> None:
    with pytest.raises(ValueError, match="NAME=VALUE"):
        queue.jobs(arg=arg)
    with pytest.raises(ValueError, match="NAME=VALUE"):
        queue.pause("default", arg=arg)


@pytest.mark.parametrize("group", [None, "shop"])
def test_pause_holds_jobs_with_the_argument(queue: Queue, group: str | None) -> None:
    held = queue.push("a", {"text": "x" * 100_000, "customer": 42}, group=group)
    queue.push("a", {"customer": 421}, group=group)
    queue.pause("default", arg="customer=42")
    complete_jobs(queue)
    assert [(job.id, job.blocked_by) for job in queue.jobs(state="waiting")] == [(held, "paused")]
    queue.resume("default", arg="customer=42")
    complete_jobs(queue)
    assert [job.state for job in queue.jobs()] == [State.DONE] * 2


@pytest.mark.parametrize("group", [None, "shop"])
def test_limit_lets_other_jobs_pass(queue: Queue, group: str | None) -> None:
    ids = [queue.push("a", {"customer": customer}, group=group) for customer in (42, 42, 7)]
    queue.limit("default", arg="customer=42", concurrency=1)
    running = [queue.reserve() for _ in ids]
    assert {job.id for job in running if job} == {ids[0], ids[2]}
    assert [job.blocked_by for job in queue.jobs(state="waiting")] == ["arg_concurrency"]


@pytest.mark.parametrize(
    "payload, key",
    [
        ({"card": CARD, "customer": 42}, "card"),
        ({"payment": {"cards": [CARD]}, "customer": 42}, "payment"),
        ({"$arguments": {"customer": 42}, "body": CARD}, "body"),
        ([42, CARD], "1"),
        ({"cardNumber": CARD, "customer": 42}, "CARDNUMBER"),
        ({"payment": {"card": CARD, "customer": 42}}, "payment.card"),
        ({"payment": {"customer": 42, "to": [{"card": CARD}]}}, "Payment.to.card"),
        ({"$arguments": {"card": CARD, "customer": 42}, "args": [CARD, 42]}, "card"),
        ({"$arguments": {"pay.card": CARD, "customer": 42}, "args": [{"card": CARD}]}, "pay"),
    ],
)
def test_sensitive_entry_is_neither_shown_nor_searched(
    queue: Queue, payload: Any, key: str
) -> None:
    id = queue.push("a", payload, sensitive=[key])
    page = get(Dashboard(queue), f"jobs/{id}")
    assert CARD not in str(page) and "(hidden)" in str(page["payload"])
    assert list(page["arguments"].values()) == [42]
    assert queue.jobs(search=CARD) == queue.jobs(arg=f"{key}={CARD}") == []
    assert queue.jobs()[0].payload == payload
    complete_jobs(queue)
    assert CARD not in str(queue.jobs())


def test_hiding_payloads_hides_arguments_and_error_messages(queue: Queue) -> None:
    def charge() -> None:
        raise ValueError(CARD)

    flow = queue.chain([("a", {"card": CARD})])
    worker = Worker(queue, processes=0, output="quiet", tries=1)
    worker.handle("a", lambda job, payload: job.step("charge", charge))
    worker.run(stop_when_empty=True)
    job = f"jobs/{queue.jobs(state='dead')[0].id}"
    hiding = Dashboard(queue, hide_payloads=True)
    for target in "jobs", "newest", "dead/groups", job, f"{job}/steps", "flows", f"flows/{flow}":
        assert CARD in str(get(Dashboard(queue), target)), target
        assert CARD not in str(get(hiding, target)), target
    assert "hides payloads" in get(hiding, f"jobs?arg=card%3D{CARD}")["error"]["message"]
    assert get(hiding, f"jobs?search={CARD}")["jobs"] == []
