# SPDX-License-Identifier: MIT
"""The inbox of Symfony 8.2, which skips the handlers of a message that it has recorded (rule G13)."""
import pytest
from symfony_app import POOL, TRANSPORT, needs_symfony_8

pytestmark = needs_symfony_8("the inbox", minor=2)

TRANSACTIONAL = "new Stamp\\BusNameStamp('transactional')"
REFUSAL = 'Step "a": the transport "high" has an inbox'
REMEDY = 'Route App\\Run to a transport without the option "inbox"'


@pytest.fixture(params=[TRANSPORT, POOL])
def app(make_app, request):
    """An application whose transport "high" has an inbox."""
    with make_app(request.param) as app:
        app.env["TEST_ENVIRONMENT"] = "inbox"
        app.store += "?keep_done=600"
        app.configure(redeliver_timeout=3600)
        app.console("messenger:setup-transports", "high").output()
        yield app


def final_errors(app):
    return [error for *_, will_retry, error in app.events("Failed") if not will_retry]


def test_each_kind_of_step_fails_with_the_remedy(app):
    calls = "step('a', fn () => 1)", "sleep('a', 0)", "waitFor('a')", "call('a', new Run(''))"
    app.send(*[f"$this->steps->{call}" for call in calls], to="high", stamps=TRANSACTIONAL)
    app.work_until_empty("high")
    assert [REFUSAL in error and REMEDY in error for error in final_errors(app)] == [True] * 4
    assert app.count("failed") == 4


def test_a_step_also_fails_in_a_transaction_that_is_older_than_the_message(app):
    # Such a transaction, as around a test, satisfies the inbox and allows steps.
    app.send("$this->steps->sleep('a', 0.001); $this->note('continued')", to="high")
    app.console("app:run", "$this->db->beginTransaction(); $this->runner->run()").output()
    [error] = final_errors(app)
    assert REFUSAL in error


def test_a_child_cannot_be_routed_to_an_inbox(app):
    stamps = f"[new Stamp\\TransportNamesStamp('high'), {TRANSACTIONAL}]"
    child = f"new Symfony\\Component\\Messenger\\Envelope(new Run('return 7'), {stamps})"
    app.send(f"$this->steps->call('a', {child})")
    app.work_until_empty("async")
    [error] = final_errors(app)
    assert REFUSAL in error and REMEDY in error


def test_steps_work_on_a_transport_without_an_inbox(app):
    app.send("$this->book('a'); $this->steps->sleep('b', 0); $this->note('end')")
    app.work_until_empty("async")
    assert app.notes() == ["+a", "end"]


def test_a_repeated_message_is_skipped_but_a_rerun_is_not(app):
    stamps = f"{TRANSACTIONAL}, new Stamp\\MessageIdStamp('same')"
    first, _ = app.send(*["$this->note('handled')"] * 2, to="high", stamps=stamps)
    app.work_until_empty("high")
    assert app.notes() == ["handled"]
    app.console("jobqueue", "rerun", first).output()
    app.work_until_empty("high")
    assert app.notes() == ["handled"] * 2


def test_a_throttled_message_runs_again(app):
    code = "if ($this->first()) throw new JobQueue\\Symfony\\Throttled(0); $this->note('handled')"
    app.send(code, to="high", stamps=TRANSACTIONAL)
    app.work_until_empty("high")
    assert app.notes() == ["handled"]
