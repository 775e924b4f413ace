# SPDX-License-Identifier: MIT
"""A message is stored whole, or stays in the broker. Celery's own worker shows what "whole" is."""
# The tests' parameters name imported fixtures.
# ruff: noqa: F811
import sys
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path

import amqp
import celery
import pytest
import redis
from jobqueue.celery import Celery
from jobqueue.celery._message import Message
from jobqueue.celery._old_broker import store_message
from kombu.transport import pyamqp

sys.path.append(str(Path(__file__).resolve().parent))
from test_celery_adapter import project, without_default_store  # noqa: E402, F401
from test_celery_deployment import MOVE, redis_url, running  # noqa: E402, F401

WORKER = "celery", "-Aeither", "worker", "-nnode@host", "--pool=solo", "--without-mingle"
LARGE = "x" * 100_000
CALLS = {
    "plain": {},
    "options": {"user_id": 7, "profile": False, "nothing": None, "nested": {"a": [1.5, "é"]}},
    "typed": {"price": Decimal("1.50"), "since": datetime(2020, 1, 2, tzinfo=UTC)},
    "amqp": {"priority": 3, "delivery_mode": 1, "message_id": "m", "app_id": "shop"},
    "headers": {"headers": {"tenant": "a"}, "shadow": "other", "time_limit": 90, "retries": 2},
    "due": {"eta": datetime(2020, 1, 2, tzinfo=UTC)},
    "compressed": {"compression": "gzip"},
    "pickled": {"serializer": "pickle", "user_id": 7, "headers": {"tenant": "a"}},
}


@pytest.fixture
def plain(project, redis_url):
    """A plain Celery producer on the project's broker, which becomes the project's store."""
    redis.from_url(redis_url).flushall()
    project.settings |= {"broker": redis_url, "accept_content": ["json", "pickle"]}
    project.settings["jobqueue_dsn"] = f"{redis_url}?max_payload={len(LARGE)}"
    with celery.Celery(**project.settings, set_as_current=False) as app:
        yield app


def send_calls(app):
    return [
        app.send_task("show_request", task_id=id, reply_to="caller", **options)
        for id, options in CALLS.items()
    ]


def requests_of(results, project, library, monkeypatch):
    """Runs the tasks in the worker of `library`, and omits the broker's delivery data."""
    monkeypatch.setenv("LIBRARY", library)
    with running(project, *WORKER):
        requests = {result.id: result.get(90, interval=0.02) for result in results}
    for result in results:
        result.forget()
    for request in requests.values():
        for key in "delivery_info", "delivery_tag", "body_encoding":
            request["properties"].pop(key, None)
    return requests


def test_a_task_has_the_same_request_as_under_celery(project, plain, monkeypatch):
    expected = requests_of(send_calls(plain), project, "celery", monkeypatch)
    assert expected["options"]["properties"]["user_id"] == 7

    results = send_calls(plain)
    project.run(*MOVE)
    moved = requests_of(results, project, "jobqueue.celery", monkeypatch)
    # The move does not unpickle arguments, and so hides them from operators.
    assert moved["pickled"].pop("jobqueue_hidden")
    assert moved["pickled"]["headers"].pop("jobqueue_hidden")
    assert moved == expected

    with Celery(**project.settings, set_as_current=False) as switched:
        results = send_calls(switched)
        assert requests_of(results, project, "jobqueue.celery", monkeypatch) == expected


def test_a_message_that_fits_only_when_compressed_is_moved(project, plain):
    plain.send_task("note", [LARGE], compression="gzip")
    project.run(*MOVE)
    project.work()
    assert project.ledger() == [LARGE]


@pytest.mark.parametrize(
    "options, reason",
    [({"args": [LARGE]}, "max_payload"), ({"headers": {"eta": "soon"}}, "soon")],
    ids=["large", "invalid"],
)
def test_a_task_that_cannot_be_stored_stays_and_lets_others_pass(project, plain, options, reason):
    plain.send_task("note", **options)
    broker = redis.from_url(project.settings["broker"])
    original = broker.lrange("celery", 0, -1)
    plain.send_task("note", ["ran"])
    output = project.run(*MOVE, code=1)
    assert "moved 1" in output and 'not moved: 1 in "celery": the task "note"' in output
    assert reason in output
    assert broker.lrange("celery", 0, -1) == original


def from_rabbitmq(redelivered=False, **properties):
    message = amqp.Message(
        "[[], {}, {}]",
        content_type="application/json",
        content_encoding="utf-8",
        application_headers={"task": "note", "id": "id"},
        **properties,
    )
    message.delivery_info = {"exchange": "", "routing_key": "celery", "redelivered": redelivered}
    return pyamqp.Message(message)


def test_a_message_of_rabbitmq_keeps_its_properties(project):
    assert store_message(project.app, "celery", from_rabbitmq(app_id="shop", timestamp=1)) is None
    properties = Message(project.queue.find("id")).properties
    assert (properties["app_id"], properties["timestamp"]) == ("shop", 1)


def test_a_property_that_json_cannot_hold_is_not_dropped(project):
    assert "cannot be stored" in store_message(project.app, "celery", from_rabbitmq(extra={1}))
    assert project.queue.find("id") is None


@pytest.mark.parametrize("redelivered, count", [(False, 2), (True, 1)])
def test_only_a_redelivered_message_of_rabbitmq_can_be_stored_already(project, redelivered, count):
    store_message(project.app, "celery", from_rabbitmq())
    store_message(project.app, "celery", from_rabbitmq(redelivered))
    assert project.queue.stats("celery").ready == count
