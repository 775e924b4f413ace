# SPDX-License-Identifier: MIT
"""A failed message has one record: a dead job, which a jobqueue failure transport lists, or a copy in another failure transport."""
import os
import subprocess

import pytest
from symfony_app import POOL, TRANSPORT, differential, needs_symfony_7, wait_until

FAIL = "throw new Exception\\UnrecoverableMessageHandlingException('boom')"
FAIL_ONCE = f"if ($this->first()) {FAIL}; $this->note('retried')"
# The dashboard's buttons make the same calls.
STORE = "$this->transports->get('async')->store"
RETRY_IN_STORE = f"{STORE}->retry(all: true)"


@pytest.fixture(params=[TRANSPORT, POOL])
def app(make_app, request):
    with make_app(request.param) as app:
        yield app


def fail(app, *handlers):
    ids = app.send(*handlers)
    app.work_until_empty("async")
    return ids


def retry(app, *ids, **options):
    return app.console("messenger:failed:retry", "--force", *ids, **options)


def assert_nothing_is_left(app):
    assert (app.count("async"), app.count("failed"), app.dead_reasons()) == (0, 0, [])


@pytest.mark.smoke
def test_the_failure_transport_lists_the_dead_job(app):
    [id] = fail(app, FAIL)
    [error] = app.run(
        f"return array_column({STORE}->jobs(state: 'dead', name: 'symfony:App\\Run'), 'lastError')"
    )
    assert error["class"].endswith("\\UnrecoverableMessageHandlingException")
    assert error["message"] == "boom"
    assert "Script" in error["trace"]
    assert app.run(f"return {STORE}->queues()") == ["async"]
    output = app.console("messenger:failed:show", id).output()
    assert "1 message pending" in output and "Error boom" in output and "Transport async" in output
    app.run(f"{STORE}->delete('{id}')")
    assert app.failed_ids() == []


def test_a_moved_message_is_retried_in_its_new_transport(app):
    [id] = app.send("if ($this->first()) throw new \\RuntimeException(); $this->note('retried')")
    move = [os.environ["JOBQUEUE_BIN"], "move", id, "--to=high", f"--dsn={app.store}"]
    subprocess.run(move, check=True)
    app.work("high", stop_after=2).output()
    assert app.notes() == ["retried"]
    assert_nothing_is_left(app)


def test_a_message_with_pending_undos_is_not_removed(app):
    [id] = fail(app, r"$this->book('a'); throw new \RuntimeException('a bug')")
    assert "pending undos" in app.console("messenger:failed:remove", "--force", id).output(status=1)
    assert app.failed_ids() == [id]


@pytest.mark.parametrize("where", ["store", "command"])
def test_a_retried_message_runs_once(app, where):
    ids = fail(app, FAIL_ONCE)
    if where == "store":
        app.run(RETRY_IN_STORE)
    else:
        retry(app, *ids).output()
    assert app.failed_ids() == []
    app.work_until_empty("async")
    assert app.notes() == ["retried"]
    assert_nothing_is_left(app)


def test_a_failed_retry_gets_all_its_tries_and_keeps_its_record(app):
    fail(app, "throw new RuntimeException()")
    retry(app, *app.failed_ids()).output()
    app.work_until_empty("async")
    assert [will_retry for _, _, will_retry, _ in app.events("Failed")] == [True, True, False] * 2
    assert (app.count("failed"), app.dead_reasons()) == (1, ["failed_by_handler"])


def test_a_handler_that_succeeded_in_the_last_attempt_does_not_run_again(app):
    app.send(
        "$this->note('handled'); $this->state['second handler throws'] = true",
        stamps="new Stamp\\RedeliveryStamp(2)",
    )
    app.work_until_empty("async")
    retry(app, *app.failed_ids()).output()
    app.work_until_empty("async")
    assert app.notes() == ["handled"]
    assert_nothing_is_left(app)


def test_a_retry_that_races_the_dashboard_runs_once(pool):
    pause = """$this->events->addListener(Event\\WorkerMessageReceivedEvent::class,
        function () { $this->note('received'); $this->await(); })"""
    command = retry(pool, *fail(pool, FAIL_ONCE), on_boot=pause)
    wait_until(pool.notes)
    pool.run(RETRY_IN_STORE)
    pool.work_until_empty("async")
    pool.proceed()
    command.output()
    assert pool.notes() == ["received", "retried"]
    assert_nothing_is_left(pool)


def test_a_refused_retry_fails_the_command_after_the_other_messages(pool):
    dispatch = "$this->bus->dispatch(new Sync(1, 'throw new Error()'))"
    pool.run(dispatch)
    pool.work_until_empty("async")
    [refused] = pool.failed_ids()
    [other] = fail(pool, FAIL)
    pool.run(dispatch)
    assert "unique key" in retry(pool, refused, other).output(1)
    assert pool.failed_ids() == [refused]


def test_retrying_all_messages_keeps_the_order_of_an_ordered_group(pool):
    pool.run(f"{STORE}->limit('async', 'account', ordered: true)")
    handlers = [f"if (! getenv('FIXED')) {FAIL}; $this->note({i})" for i in range(6)]
    pool.send(*handlers, stamps="new JobOptions(group: 'account')")
    pool.work("async", stop_after=6).output()
    retry(pool, stdin=subprocess.PIPE).output()
    pool.env["FIXED"] = "1"
    pool.work("async", stop_after=6).output()
    assert pool.notes() == list(range(6))


@needs_symfony_7("the choice to skip a failed message")
def test_the_interactive_retry_offers_each_message_once(pool):
    ids = fail(pool, FAIL, FAIL, FAIL)
    command = pool.console("messenger:failed:retry", stdin=subprocess.PIPE)
    command.communicate(b"skip\ndelete\nretry\n", timeout=60)
    assert command.output().count("Failed Message Details") == 3
    [skipped] = pool.failed_ids()
    assert skipped in ids and pool.count("async") == 1


def test_the_retry_command_says_that_a_worker_has_yet_to_handle_the_messages(pool):
    fail(pool, FAIL, FAIL)
    output = retry(pool, stdin=subprocess.PIPE).output()
    assert "2 message(s) went back to their queue, and wait for a worker." in output


def test_a_worker_refuses_a_failure_transport_that_only_lists_dead_jobs(app):
    assert "framework.messenger.transports.failed" in app.work("async", "failed").output(1)


def test_a_failure_view_of_another_store_is_refused(app):
    ids = fail(app, FAIL)
    app.env["TEST_FAILURE_DSN"] = app.env["TEST_PLAIN_DSN"]
    for command in app.console("messenger:setup-transports"), app.work("async"):
        assert 'transport "failed" names another store than "async"' in command.output(1)
    assert app.send("") and app.failed_ids() == ids


def test_a_failure_view_may_have_other_options_than_its_messages(app):
    app.env["TEST_FAILURE_DSN"] += "&synchronous=normal"
    assert fail(app, FAIL) == app.failed_ids()


@differential
def test_a_consumed_failure_transport_has_its_own_retries_and_failure_transport(app):
    app.send("throw new RuntimeException()", to="first")
    app.work_until_empty("first", "second")
    assert [event[0] for event in app.events("Failed")] == ["first", "second", "second"]
    assert (app.count("second"), app.count("third")) == (0, 1)


def test_a_message_that_fails_in_the_last_failure_transport_is_kept(app):
    app.send(FAIL, to="second")
    app.work_until_empty("second", "third")
    assert [event[0] for event in app.events("Failed")] == ["second", "third"]
    assert app.count("third") == 1


def test_jobs_that_crashed_or_cannot_be_decoded_are_listed_and_removed(app):
    app.run(
        f"""$store = {STORE};
        foreach (['async', 'failed'] as $queue) {{
            $store->push('foreign', 7, queue: $queue);
            $store->push('symfony:Gone', ['body' => 'O:4:"Gone":0:{{}}'], queue: $queue);
            $store->push('symfony:Garbage', ['body' => 'not a message}}'], queue: $queue);
        }}
        $store->push('foreign', 7, queue: 'of another application');
        $store->reserve('of another application')->fail('unrelated')"""
    )
    app.send("$this->note('next')")
    assert "Cannot decode message" in app.work_until_empty("async")
    assert app.notes() == ["next"]
    [crashed] = app.send("posix_kill(getmypid(), SIGKILL)")
    worker = app.console("jobqueue:work", "async")
    wait_until(lambda: worker.log.read_text().count(") crashed.") == 3)
    wait_until(lambda: app.count("failed") == 7)
    output = app.console("messenger:failed:show").output()
    assert "7 messages pending" in output and crashed in output
    output = app.console("messenger:failed:remove", "--all", "--force").output()
    assert "7 messages were removed" in output
    assert (app.count("failed"), len(app.dead_reasons())) == (0, 1)


def test_a_message_of_another_kind_of_transport_is_kept_until_it_succeeds(pool):
    pool.send(f"$this->note('ran'); if (! getenv('FIXED')) {FAIL}", to="doctrine")
    pool.console("messenger:consume", "doctrine", "--limit=1").output()
    retry(pool, stdin=subprocess.PIPE).output()
    assert (pool.notes(), pool.count("failed")) == (["ran"] * 2, 1)
    pool.env["FIXED"] = "1"
    retry(pool, *pool.failed_ids()).output()
    assert pool.notes() == ["ran"] * 3
    assert_nothing_is_left(pool)


def test_another_failure_transport_receives_a_message_that_keeps_crashing(make_app):
    with make_app(TRANSPORT) as app:
        app.store += "?max_crashes=1"
        app.configure(redeliver_timeout=1)
        app.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
        app.send("posix_kill(getmypid(), SIGKILL)")
        app.work("async").output(-9)
        app.work("async", stop_after=1).output()
        assert "crashed 1 times" in app.console("messenger:failed:show").output()
        assert app.dead_reasons() == []


def test_messenger_consume_records_a_fatal_error(make_app):  # rules D5, D10
    with make_app(TRANSPORT) as app:
        app.store += "?max_crashes=1"
        app.configure(redeliver_timeout=1)
        app.send("ini_set('memory_limit', '64M'); for ($a = [];;) $a = [$a, random_bytes(999)]")
        app.work("async").output(255)
        app.work("async", stop_after=1).output()
        assert "Allowed memory" in app.console("messenger:failed:show").output()
        assert (app.dead_reasons(), app.dead_outcomes()) == (["crashed"], ["crashed"])


def test_with_another_failure_transport_its_copy_is_the_only_record(app):
    app.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
    fail(app, FAIL_ONCE)
    assert (app.count("failed"), app.dead_reasons()) == (1, [])
    retry(app, *app.failed_ids()).output()
    assert app.notes() == ["retried"]
    assert_nothing_is_left(app)


@pytest.mark.parametrize("failure_transport", ["jobqueue", "doctrine"])
def test_a_cancelled_message_is_not_in_the_failure_transport(app, failure_transport):
    """Rule F4. One is cancelled while it waits. The other fails before its worker notices."""
    if failure_transport == "doctrine":
        app.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
    [waiting] = app.send("$this->note('ran')")
    app.run(f"{STORE}->cancel('{waiting}')")
    fail(app, f"{STORE}->cancel({STORE}->jobs('async', JobQueue\\State::Reserved)[0]->id); {FAIL}")
    assert (app.count("failed"), app.failed_ids()) == (0, [])
    retry(app, stdin=subprocess.PIPE).output()
    assert app.dead_reasons() == ["cancelled"] * 2


def test_a_cancelled_message_is_retried_by_its_id(pool):
    [id] = pool.send("$this->note('ran')")
    pool.run(f"{STORE}->cancel('{id}')")
    retry(pool, id).output()
    pool.work_until_empty("async")
    assert pool.notes() == ["ran"]


def test_an_attempt_has_what_the_default_channel_received(app):
    """Rule N11."""
    [id] = app.send(
        "App\\Logging::$audit->info('card'); "
        "App\\Logging::$logger->info('order {id}', ['id' => 7]); " + FAIL
    )
    app.work_until_empty("async", on_boot="App\\Logging::install($this->events)")
    assert app.run(f"return {STORE}->find('{id}')->history[0]['log']") == "INFO order 7"


CHARGE_AND_FAIL_ONCE = f"$this->steps->step('charge', fn () => $this->note('charged')); {FAIL_ONCE}"


def test_a_listed_message_that_is_dispatched_again_keeps_its_steps(app):  # rule G13
    """These are the calls of Symfony 8.2's FailedMessageRepository::redispatch()."""
    [id] = fail(app, CHARGE_AND_FAIL_ONCE)
    app.run(
        f"""$envelope = $this->transports->get('failed')->find('{id}');
        $this->bus->dispatch($envelope
            ->withoutStampsOfType(Stamp\\NonSendableStampInterface::class)
            ->withoutAll(Stamp\\TransportMessageIdStamp::class)
            ->withoutAll(Stamp\\SentToFailureTransportStamp::class));
        $this->transports->get('failed')->ack($envelope)"""
    )
    app.work_until_empty("async")
    assert (app.notes(), app.count("failed")) == (["charged", "retried"], 0)


@pytest.mark.parametrize("transport", ["high", "json"])
def test_a_listed_message_with_steps_can_be_moved_to_another_transport(app, transport):  # rule G13
    [id] = fail(app, CHARGE_AND_FAIL_ONCE)
    app.run(
        f"""$envelope = $this->transports->get('failed')->find('{id}');
        $this->transports->get('{transport}')
            ->send($envelope->withoutAll(Stamp\\ErrorDetailsStamp::class));
        $this->transports->get('failed')->ack($envelope)"""
    )
    app.work_until_empty(transport)
    assert (app.notes()[-1], app.count("failed")) == ("retried", 0)
