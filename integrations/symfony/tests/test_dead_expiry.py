# SPDX-License-Identifier: MIT
"""A failed message that Messenger would have discarded is kept for a week (rule F4)."""

import pytest
from symfony_app import POOL, TRANSPORT

FAIL = "throw new Exception\\UnrecoverableMessageHandlingException('boom')"
STORE = "$this->transports->get('async')->store"
WEEK = 7 * 86400


@pytest.fixture(params=[TRANSPORT, POOL])
def app(make_app, request):
    """The transport "async" has no failure transport."""
    with make_app(request.param) as app:
        app.env["TEST_ENVIRONMENT"] = "discarding"
        yield app


def seconds_kept(app):
    """Runs the worker, and returns the retention of each dead job. None is for ever."""
    app.work_until_empty("async")
    return app.run(
        f"""return array_map(
            fn ($job) => $job->keptUntil
                ? $job->keptUntil->getTimestamp() - $job->diedAt->getTimestamp() : null,
            {STORE}->jobs(state: 'dead', reason: 'any'))"""
    )


@pytest.mark.parametrize("code", [FAIL, "throw new DomainException"], ids=["at once", "retried"])
def test_a_failed_message_expires_after_a_week(app, code):
    app.send(code)
    assert seconds_kept(app) == [WEEK]


def test_a_message_that_cannot_be_decoded_expires_too(app):
    app.run(f"{STORE}->push('symfony:Gone', ['no body'], queue: 'async')")
    assert seconds_kept(app) == [WEEK]


def test_a_message_that_a_failure_transport_lists_stays(app):
    del app.env["TEST_ENVIRONMENT"]
    app.send(FAIL)
    assert seconds_kept(app) == [None]


@pytest.mark.parametrize("seconds", [0, 3600])
def test_keep_dead_replaces_the_week(app, seconds):
    app.store += f"?keep_dead={seconds}"
    app.configure(redeliver_timeout=3600)
    app.send(FAIL)
    assert seconds_kept(app) == [seconds or None]


@pytest.mark.parametrize(
    "code",
    [
        f"$this->steps->step('one', time(...)); {FAIL}",
        f"$this->book('one'); {FAIL}",
        f"if ($this->first()) {{ $this->book('one'); throw new DomainException; }} {FAIL}",
    ],
    ids=["step", "undo", "earlier attempt"],
)
def test_a_message_with_steps_stays(app, code):
    app.send(code)
    assert seconds_kept(app) == [None]


def test_a_child_message_stays_with_its_parent(app):
    app.send(f"""$this->steps->call('child', new Run("{FAIL}"))""")
    app.work_until_empty("async")
    assert set(seconds_kept(app)) == {None}
