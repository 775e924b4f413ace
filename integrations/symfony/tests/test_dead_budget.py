# SPDX-License-Identifier: MIT
"""Failed messages that Messenger would discard take about a tenth of Redis at most (rule F15)."""
import subprocess

import pytest
from symfony_app import POOL, TRANSPORT, private_server

pytestmark = pytest.mark.parametrize("store", ["redis"])

FAIL = "throw new Exception\\UnrecoverableMessageHandlingException('boom')"
# Two such messages fit into the budget. Each is larger than the step after which a check is due.
PADDING = 1_200_000


@pytest.fixture(params=[TRANSPORT, POOL])
def app(make_app, request, store):
    """Only the transports "first", "second" and "third" have a failure transport."""
    with private_server(store) as dsn, make_app(request.param) as app:
        app.env["TEST_ENVIRONMENT"] = "discarding"
        app.server = app.store = dsn
        app.configure(redeliver_timeout=3600)
        redis(app, "config", "set", "maxmemory", "30mb")
        yield app


def redis(app, *command):
    return subprocess.check_output(["redis-cli", "-u", app.server, *command], text=True).strip()


def fail(app, count, to="async"):
    """The last message has its own worker, whose check thus finds all earlier failures stored."""
    ids, app.output = [], ""
    for part in filter(None, [count - 1, 1]):
        ids += send(app, part, to)
        app.output += app.work_until_empty(to, "-v")
    return ids


def send(app, count, to):
    return app.run(
        f"""return array_map(fn () => (string) $this->bus
            ->dispatch(new Run("{FAIL} /*" . str_repeat('x', {PADDING}) . '*/'),
                [new Stamp\\TransportNamesStamp('{to}')])
            ->last(Stamp\\TransportMessageIdStamp::class)->getId(), range(1, {count}))"""
    )


def dead(app):
    """Returns the ids of the dead jobs, oldest first."""
    jobs = "$this->transports->get('async')->store->jobs(state: 'dead', reason: 'any')"
    return app.run(f"return array_column({jobs}, 'id')")[::-1]


def test_the_oldest_messages_are_deleted_with_a_warning(app):
    ids = fail(app, 5)
    assert dead(app) in (ids[-2:], ids[-3:])  # a pool may store the last failure after the check
    assert "Deleted the oldest dead jobs" in app.output


def test_the_transports_of_a_store_share_the_budget(app):
    older = fail(app, 2, to="high")
    fail(app, 3)
    assert not set(older) & set(dead(app))


def test_the_messages_that_a_failure_transport_lists_stay(app):
    del app.env["TEST_ENVIRONMENT"]
    assert fail(app, 4) == dead(app) == sorted(app.failed_ids())


def test_the_dead_jobs_of_a_failure_transport_stay_and_use_none_of_the_budget(app):
    first = fail(app, 1)
    kept = fail(app, 4, to="third")
    assert first + kept + fail(app, 1) == dead(app)


@pytest.mark.parametrize("seconds", [0, 3600])
def test_keep_dead_keeps_the_messages(app, seconds):
    app.store += f"?keep_dead={seconds}"
    app.configure(redeliver_timeout=3600)
    assert fail(app, 4) == dead(app)


def test_a_cancelled_message_and_one_with_steps_stay(app):
    kept = app.send("", f"$this->steps->step('one', time(...)); {FAIL}")
    app.run(f"$this->transports->get('async')->store->cancel('{kept[0]}')")
    first = fail(app, 4)[0]
    assert dead(app)[:2] == kept and first not in dead(app)


def test_a_worker_that_starts_on_a_full_server_makes_room(app):
    redis(app, "config", "set", "maxmemory", "0")
    ids = fail(app, 12)
    redis(app, "config", "set", "maxmemory", "14mb")
    assert "OOM" in redis(app, "set", "session", "x")
    app.work_until_empty("async")
    assert (dead(app), redis(app, "set", "session", "x")) == (ids[-1:], "OK")
