# SPDX-License-Identifier: MIT
"""An error outside a handler affects only its own message."""
import pytest
from symfony_app import POOL, TRANSPORT, wait_until

STORE = "$this->transports->get('async')->store"
FAIL = "throw new Exception\\UnrecoverableMessageHandlingException('boom')"


def for_bad_message(event, code="throw new LogicException('listener')"):
    return f"""$this->events->addListener(Event\\WorkerMessage{event}Event::class, function ($event) {{
        if (str_contains($event->getEnvelope()->getMessage()->code, 'bad')) {code}; }}, 500)"""


@pytest.mark.parametrize(
    "event, handler, runs, dead",
    [
        ("Received", "", 0, 1),
        ("Handled", "", 1, 0),
        ("Failed", "throw new RuntimeException()", 3, 1),
        ("Retried", "throw new RuntimeException()", 3, 1),
    ],
)
def test_a_listener_that_throws_does_not_stop_the_pool(pool, event, handler, runs, dead):
    pool.send(f"$this->note('bad'); {handler}", "$this->note('good')")
    assert "listener" in pool.work_until_empty("async", on_boot=for_bad_message(event))
    assert sorted(pool.notes()) == ["bad"] * runs + ["good"]
    assert (pool.count("async"), len(pool.dead_reasons())) == (0, dead)


@pytest.mark.smoke
def test_services_are_reset_although_an_earlier_listener_throws(pool):
    pool.send(*["$this->state[] = 1; $this->note(count($this->state))"] * 2)
    throw = """$this->events->addListener(Event\\WorkerRunningEvent::class,
        fn ($event) => $event->isWorkerIdle() || throw new LogicException())"""
    pool.work_until_empty("async", on_boot=throw)
    assert pool.notes() == [1, 1]


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
def test_a_message_stays_done_if_a_listener_crashes_afterwards(make_app, worker):
    crash = for_bad_message("Handled", "posix_kill(getmypid(), SIGKILL)")
    with make_app(worker) as app:
        [id] = app.send("$this->note('bad')")
        app.work("async", on_boot=crash)
        wait_until(lambda: app.run(f"return {STORE}->find('{id}') === null"))
        assert app.notes() == ["bad"]


def test_a_retry_that_cannot_be_sent_follows_the_retry_strategy(pool):
    """The new stamp needs a copy, but the queue is full, so only the pool can retry the message."""
    pool.send("$this->note('ran'); throw new RuntimeException('bad')")
    pool.run(f"{STORE}->setCapacity('async', 1)")
    add_stamp = for_bad_message("Failed", "$event->addStamps(new Stamp\\ValidationStamp([]))")
    worker = pool.work("async", on_boot=add_stamp)
    wait_until(lambda: len(pool.events("Failed")) == 3 and pool.dead_reasons())
    assert (pool.notes(), worker.poll()) == (["ran"] * 3, None)


def test_a_message_that_the_failure_transport_refuses_becomes_a_dead_job(pool):
    pool.env["TEST_FAILURE_DSN"] = "doctrine://messages?auto_setup=false"
    pool.send(FAIL, "$this->note('next')")
    pool.work_until_empty("async")
    assert (pool.notes(), pool.dead_reasons()) == (["next"], ["failed_by_handler"])


@pytest.mark.parametrize(
    "worker, ending, notes",
    [(POOL, "throw new RuntimeException()", 2), (TRANSPORT, "", 1)],
    ids=["pool-failure", "consume-success"],
)
def test_the_outcome_survives_an_outage_of_the_store(make_app, worker, ending, notes):
    with make_app(worker) as app:
        app.store += "?read_timeout=0.2"
        app.configure(redeliver_timeout=30)
        [id] = app.send(f"$this->note('ran'); if ($this->first()) {{ $this->await(); {ending}; }}")
        command = app.work("async")
        wait_until(app.notes)
        with app.locked_store():
            app.proceed()
            wait_until(lambda: "locked" in command.log.read_text())
        wait_until(lambda: app.events("Handled") and app.run(f"return ! {STORE}->find('{id}')"))
        assert (app.notes(), command.poll()) == (["ran"] * notes, None)


@pytest.mark.parametrize(
    "transport, event",
    [("async", "Started"), ("async", "Running"), ("doctrine", "Running"), ("limited", None)],
)
def test_an_outage_is_reported_once_and_only_delays_messages(pool, transport, event):
    """Rule M2."""
    down, ready = pool.directory / "down", pool.directory / "ready"
    listen = (
        f"$this->events->addListener(Event\\Worker{event}Event::class, App\\Outage::check(...))"
    )
    down.touch()
    worker = pool.work(transport, f"--ready-file={ready}", on_boot=listen if event else "")
    wait_until(lambda: not event or pool.ledger("outage"))
    pool.send("$this->note('ran')", to=transport)
    wait_until(lambda: len(pool.ledger("outage")) >= 4 and not ready.exists())
    assert pool.notes() == []
    down.unlink()
    wait_until(lambda: pool.notes() and "recovered" in worker.log.read_text())
    assert worker.log.read_text().count("Cannot consume") == 1
    assert not pool.events("Failed")


def test_a_transport_of_another_kind_that_is_down_is_reported(pool):
    pool.env["TEST_FAILURE_DSN"] = "doctrine://default?auto_setup=false"
    assert 'Cannot consume from "failed"' in pool.work("failed", "--stop-when-empty").output(1)


def test_a_transport_of_another_kind_is_polled_until_it_recovers(pool):
    pool.env["TEST_FAILURE_DSN"] = "doctrine://default?auto_setup=false"
    worker = pool.work("failed")
    wait_until(lambda: len(pool.ledger("idle")) >= 3)
    pool.console("messenger:setup-transports", "failed").output()
    wait_until(lambda: "recovered" in worker.log.read_text())
    assert worker.log.read_text().count("Cannot consume") == 1
