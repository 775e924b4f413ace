# SPDX-License-Identifier: MIT
"""A failed message is both in the failure transport and a dead job, and a retry of either runs it once."""
import pytest
from symfony_app import POOL, TRANSPORT, wait_until

FAIL = "throw new Exception\\UnrecoverableMessageHandlingException('boom')"
FAIL_ONCE = f"if ($this->first()) {FAIL}; $this->note('retried')"
# The dashboard's buttons make the same calls.
STORE = "$this->transports->get('async')->store"
RETRY_IN_STORE = f"{STORE}->retry(all: true)"

slow = pytest.mark.slow


@pytest.fixture(
    params=[
        (TRANSPORT, "doctrine"),
        pytest.param((POOL, "doctrine"), marks=slow),
        pytest.param((TRANSPORT, "jobqueue"), marks=slow),
        pytest.param((POOL, "jobqueue"), marks=slow),
    ],
    ids="-".join,
)
def app(make_app, request):
    """Runs a test once for each combination of worker command and failure transport."""
    worker, failure_transport = request.param
    with make_app(worker) as app:
        if failure_transport == "doctrine":
            app.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
        yield app


def fail(app, handler=FAIL_ONCE):
    app.send(handler)
    app.work("async", "--limit=1").output()


def assert_nothing_is_left(app):
    assert (app.count("async"), app.count("failed"), app.dead_reasons()) == (0, 0, [])


def test_a_failure_is_a_dead_job_that_can_be_retried_in_the_store(app):
    fail(app)
    [error] = app.run(f"return array_column({STORE}->dead(name: 'symfony:App\\Run'), 'lastError')")
    assert error["class"].endswith("\\UnrecoverableMessageHandlingException")
    assert error["message"] == "boom"
    assert "Script" in error["trace"]
    assert app.count("failed") == 1
    app.run(RETRY_IN_STORE)
    app.work("async", "--limit=1").output()
    assert app.notes() == ["retried"]
    assert_nothing_is_left(app)


@slow
def test_messenger_skips_a_message_that_was_retried_in_the_store(app):
    fail(app)
    app.run(RETRY_IN_STORE)
    app.console("messenger:failed:retry", "--force", *app.failed_ids()).output()
    assert app.notes() == []
    app.work("async", "--limit=1").output()
    assert app.notes() == ["retried"]
    assert_nothing_is_left(app)


@slow
@pytest.mark.parametrize("command, notes", [("retry", ["retried"]), ("remove", [])])
def test_messengers_commands_delete_the_dead_job(app, command, notes):
    fail(app)
    assert app.dead_reasons() == ["failed_by_handler"]
    app.console(f"messenger:failed:{command}", "--force", *app.failed_ids()).output()
    assert app.notes() == notes
    assert_nothing_is_left(app)


@slow
def test_a_message_whose_dead_job_was_deleted_can_still_be_consumed(app):
    fail(app)
    assert app.run(f"return {STORE}->flush()") == 1
    app.console("messenger:consume", "failed", "--limit=1").output()
    assert app.notes() == ["retried"]
    assert_nothing_is_left(app)


@slow
def test_a_retried_job_gets_all_its_retries_and_fails_into_both_places_again(app):
    app.send("throw new RuntimeException()")
    app.work("async", "--limit=3").output()
    [first_id] = app.failed_ids()
    app.run(RETRY_IN_STORE)
    app.work("async", "--limit=3").output()
    assert [will_retry for _, _, will_retry, _ in app.events("Failed")] == [True, True, False] * 2
    [second_id] = app.failed_ids()
    assert second_id != first_id
    assert app.dead_reasons() == ["failed_by_handler"]


@slow
def test_a_handler_that_succeeded_in_the_last_attempt_does_not_run_again(app):
    app.send(
        "$this->note('handled'); $this->state['second handler throws'] = true",
        stamps="new Stamp\\RedeliveryStamp(2)",
    )
    app.work("async", "--limit=1").output()
    app.run(RETRY_IN_STORE)
    app.work("async", "--limit=1").output()
    assert app.notes() == ["handled"]
    assert_nothing_is_left(app)


@slow
def test_a_failure_transport_that_cannot_find_messages_keeps_the_only_record(make_app):
    with make_app(TRANSPORT) as app:
        app.env["TEST_FAILURE_DSN"] = "in-memory://"
        fail(app)
        assert app.dead_reasons() == []


@pytest.mark.parametrize("worker", [TRANSPORT, pytest.param(POOL, marks=slow)])
def test_without_a_failure_transport_the_last_failure_is_a_dead_job(make_app, worker):
    """The application has a failure transport, so the test adds a listener that knows of none."""
    listen = r"""$this->events->addListener(Event\WorkerMessageFailedEvent::class,
        (new JobQueue\Symfony\FailureListener($this->transports))->onFailed(...), -200)"""
    with make_app(worker) as app:
        app.env["TEST_FAILURE_DSN"] = "in-memory://"
        app.send("throw new RuntimeException('boom')")
        app.work("async", "--limit=3", on_boot=listen).output()
        [error] = app.run(f"return array_column({STORE}->dead(), 'lastError')")
        assert (error["class"], error["message"]) == ("RuntimeException", "boom")


# Each of these listeners runs between the moment at which Messenger reads the copy and the moment at which it handles it.
ON_RECEIVED = "$this->events->addListener(Event\\WorkerMessageReceivedEvent::class, function ($event) {{ {} }})"
PAUSE = ON_RECEIVED.format("$this->note('received'); $this->await();")
# This is what the choice "skip" of messenger:failed:retry does.
SKIP = ON_RECEIVED.format(
    """$this->events->dispatch(new Event\\WorkerMessageSkipEvent($event->getEnvelope(), 'async'));
    $event->shouldHandle(false);
    $this->transports->get('failed')->reject($event->getEnvelope());"""
)


def retry_in_store_while_the_copy_is_consumed(app):
    consumer = app.console("messenger:consume", "failed", "--limit=1", on_boot=PAUSE)
    wait_until(lambda: "received" in app.notes())
    app.run(RETRY_IN_STORE)
    app.work("async", "--limit=1").output()
    app.proceed()
    consumer.output()


@slow
def test_a_consumer_drops_its_copy_if_the_job_has_run_in_the_meantime(app):
    fail(app)
    retry_in_store_while_the_copy_is_consumed(app)
    assert app.notes() == ["received", "retried"]
    assert_nothing_is_left(app)


@slow
def test_a_consumer_drops_its_copy_if_the_job_has_failed_again_in_the_meantime(app):
    fail(app, f"$this->note('ran'); {FAIL}")
    retry_in_store_while_the_copy_is_consumed(app)
    assert app.notes() == ["ran", "received", "ran"]
    assert (app.count("failed"), app.dead_reasons()) == (1, ["failed_by_handler"])


@slow
@pytest.mark.parametrize("before, copies", [("", 1), (RETRY_IN_STORE, 0)], ids=["dead", "retried"])
def test_skipping_keeps_a_message_unless_it_was_retried_in_the_store(app, before, copies):
    fail(app)
    app.run(before)
    app.console("messenger:failed:retry", "--force", *app.failed_ids(), on_boot=SKIP).output()
    assert (app.count("async"), app.count("failed")) == (1 - copies, copies)
    assert app.dead_reasons() == []


@slow
def test_a_successful_handler_does_not_run_again_after_messenger_has_dropped_the_copy(app):
    app.send(
        "$this->note('handled'); $this->state['second handler throws'] = true",
        stamps="new Stamp\\RedeliveryStamp(2)",
    )
    app.work("async", "--limit=1").output()
    app.run(RETRY_IN_STORE)
    app.console("messenger:failed:retry", "--force", *app.failed_ids()).output()
    app.work("async", "--limit=1").output()
    assert app.notes() == ["handled"]
    assert_nothing_is_left(app)
