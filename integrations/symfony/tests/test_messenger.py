# SPDX-License-Identifier: MIT
"""The transport and jobqueue:work behave as Messenger's Doctrine transport and messenger:consume do."""
import signal
import time

import pytest
from symfony_app import POOL, STOCK, TRANSPORT, differential, needs_symfony_7, wait_until

FAIL = "throw new RuntimeException('boom')"
FAIL_FOR_GOOD = "throw new Exception\\UnrecoverableMessageHandlingException('boom')"


@differential
def test_transports_are_consumed_in_priority_order(app):
    app.send("$this->note(1)", "$this->note(2)")
    app.send("$this->note('high')", to="high")
    app.work("high", "async", stop_after=3).output()
    assert app.notes() == ["high", 1, 2]
    assert app.count("async") == 0


@pytest.mark.smoke
@differential
def test_a_failing_message_is_retried_and_then_sent_to_the_failure_transport(app):
    app.send(FAIL)
    app.work("async", stop_after=3).output()
    assert [will_retry for _, _, will_retry, _ in app.events("Failed")] == [True, True, False]
    assert "boom" in app.console("messenger:failed:show").output()


@pytest.mark.parametrize("worker", [STOCK, TRANSPORT, POOL])
def test_failed_messages_can_be_retried_and_removed(make_app, worker):
    with make_app(worker) as app:
        app.send(f"if ($this->first()) {FAIL_FOR_GOOD}; $this->note('retried')")
        app.work("async", "--failure-limit=1").output()
        [first] = app.failed_ids()
        app.send(FAIL_FOR_GOOD)
        app.work("async", "--failure-limit=1").output()
        [second] = set(app.failed_ids()) - {first}
        app.console("messenger:failed:remove", "--force", second).output()
        app.console("messenger:failed:retry", "--force", first).output()
        app.work_until_empty("async")
        assert (app.notes(), app.count("failed")) == (["retried"], 0)


@differential
def test_count_list_and_find(app):
    return app.run(
        """$transport = $this->transports->get('async');
        $transport->setup();
        $id = fn ($envelope) => $envelope->last(Stamp\\TransportMessageIdStamp::class)->getId();
        $codes = fn ($all) => array_map(fn ($e) => bin2hex($e->getMessage()->code), [...$all]);
        $delayed = $this->bus->dispatch(new Run('later'), [new Stamp\\DelayStamp(600_000)]);
        foreach (range(1, 120) as $n) $this->bus->dispatch(new Run("\\xff\\0$n"));
        $transport->get();
        return [$transport->getMessageCount(), $codes($transport->all()), $codes($transport->all(2)),
            $codes([$transport->find($id($delayed))]), $transport->find('999'), $transport->find('? ?')]"""
    )


@differential
def test_a_delayed_message_waits(app):
    due = time.time() + 2
    app.send(f"$this->note(microtime(true) > {due} - 1)", stamps="new Stamp\\DelayStamp(2000)")
    app.work("async", stop_after=1).output()
    assert app.notes() == [True]


@differential
def test_a_negative_delay_puts_a_message_ahead(app):
    app.send("$this->note('ordinary')")
    app.send("$this->note('urgent')", stamps="new Stamp\\DelayStamp(-600_000)")
    app.work("async", stop_after=2).output()
    assert app.notes() == ["urgent", "ordinary"]


@differential
def test_services_are_reset_between_messages(app):
    app.send(*["$this->state[] = 1; $this->note(count($this->state))"] * 4)
    app.work("async", stop_after=2).output()
    app.work("async", "--no-reset", stop_after=2).output()
    assert app.notes() == [1, 1, 1, 2]


@differential
def test_stop_workers_stops_an_idle_worker(app):
    worker = app.work("async")
    wait_until(lambda: app.ledger("idle"))
    app.console("messenger:stop-workers").output()
    worker.output()


@differential
def test_a_handler_can_stop_the_worker(app):
    app.send("throw new Exception\\StopWorkerException()", "$this->note('too late')")
    app.work("async").output()
    assert app.notes() == []


@differential
def test_sigterm_lets_the_running_message_finish(app):
    app.send("$this->note('started'); $this->await(); $this->note('finished')")
    worker = app.work("async")
    wait_until(app.notes)
    worker.send_signal(signal.SIGTERM)
    time.sleep(0.3)
    app.proceed()
    worker.output()
    assert app.notes() == ["started", "finished"]


@differential
def test_the_rate_limiter_of_a_transport_applies(app):
    app.send(*["$this->note(1)"] * 2, to="limited")
    app.work("limited", stop_after=2).output()
    assert app.notes() == [1, 1]


@pytest.mark.parametrize("worker", [STOCK, TRANSPORT, POOL])
def test_a_message_that_a_listener_skips_is_delivered_again(make_app, worker):
    """The first worker keeps running. Four skips are more than the limit on crashes."""
    listen = """$this->events->addListener(Event\\WorkerMessageReceivedEvent::class,
        fn ($event) => $event->shouldHandle(($GLOBALS['skips'] = ($GLOBALS['skips'] ?? 0) + 1) > 4))"""
    with make_app(worker) as app:
        app.configure(redeliver_timeout=1)
        app.send("$this->note('handled')")
        app.work("async", on_boot=listen, stop_after=5).output()
        assert app.notes() == ["handled"]


@pytest.mark.parametrize("worker", [STOCK, TRANSPORT, POOL])
def test_a_message_is_redelivered_after_a_crash(make_app, worker):
    with make_app(worker) as app:
        app.send("if ($this->first()) posix_kill(getmypid(), SIGKILL); $this->note('handled')")
        if worker != POOL:
            app.configure(redeliver_timeout=1)
            app.work("async").output(-signal.SIGKILL)
        app.work("async")
        wait_until(lambda: app.events("Handled"))
        assert app.notes() == ["handled"]
        assert app.events("Received") == [["async", 0]] * 2


@pytest.mark.parametrize(
    "worker, options",
    [
        (TRANSPORT, []),
        pytest.param(TRANSPORT, ["--keepalive=1"], marks=needs_symfony_7("--keepalive")),
        (POOL, []),
    ],
)
def test_a_long_message_is_not_delivered_again(make_app, worker, options):
    with make_app(worker) as app:
        app.configure(redeliver_timeout=2)
        app.send("$this->note('started'); if ($this->first()) $this->await()")
        first = app.work("async", *options, stop_after=1)
        wait_until(app.notes)
        app.console("messenger:consume", "async", "--time-limit=6").output()
        app.proceed()
        first.output()
        assert (app.notes(), app.dead_reasons()) == (["started"], [])


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
def test_a_message_that_a_batch_handler_holds_is_not_delivered_again(make_app, worker):
    with make_app(worker) as app:
        app.configure(redeliver_timeout=2)
        app.run("foreach (['a', 'b'] as $note) $this->bus->dispatch(new Batched($note))")
        app.send("$this->note('started'); if ($this->first()) $this->await()")
        first = app.work("async", stop_after=3)
        wait_until(app.notes)
        app.console("messenger:consume", "async", "--sleep=0.1", "--time-limit=6").output()
        app.proceed()
        first.output()
        assert app.notes() == ["started", "a", "b"]


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
def test_keep_done_retains_a_handled_message(make_app, worker):  # rule D1
    with make_app(worker) as app:
        app.store += "?keep_done=3600"
        app.configure(redeliver_timeout=3600)
        [id] = app.send("")
        app.work_until_empty("async")
        assert (
            app.run(f"return $this->transports->get('async')->store->find('{id}')->state->name")
            == "Done"
        )
