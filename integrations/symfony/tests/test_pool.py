# SPDX-License-Identifier: MIT
"""What jobqueue:work adds to Messenger: processes, timeouts and crash handling. Also configuration errors."""
import os
import signal
import sqlite3
from contextlib import closing

import pytest
from symfony_app import POOL, STOCK, needs_symfony_7, wait_until

CRASH = "posix_kill(getmypid(), SIGKILL)"
ENDLESS_QUERY = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n"
OUT_OF_MEMORY = "ini_set('memory_limit', '64M'); $x = str_repeat(uniqid(), 10 << 20)"
CONNECT = "$this->db->executeStatement('CREATE TABLE IF NOT EXISTS pids (pid INTEGER)')"


@pytest.mark.parametrize("preload", [[], ["--no-preload"]], ids=["auto", "no-preload"])
@pytest.mark.smoke
def test_children_run_in_parallel_with_their_own_doctrine_connections(pool, preload):
    insert = "$this->db->insert('pids', ['pid' => getmypid()]); $this->note(1); $this->await()"
    pool.send(insert, insert)
    worker = pool.work("async", "--processes=2", "--stop-when-empty", *preload, on_boot=CONNECT)
    wait_until(lambda: len(pool.notes()) == 2)
    pool.proceed()
    worker.output()
    assert pool.run("return $this->db->fetchOne('SELECT count(DISTINCT pid) FROM pids')") == 2
    assert len(pool.events("Started")) == len(pool.events("Stopped")) == 2


def test_weights_share_the_pool_among_transports(pool):
    pool.send(*["$this->note('high')"] * 20, to="high")
    pool.send(*["$this->note('async')"] * 20)
    pool.work("high", "async", "--weights=3,1", stop_after=16).output()
    assert len(pool.notes()) == 16
    assert 2 <= pool.notes().count("async") <= 6


def test_the_pool_keeps_working_after_it_has_grown_and_shrunk(pool):
    pool.send(*["$this->note(1); $this->await()"] * 2)
    worker = pool.work("async", "--max-processes=2", "--scale-down-after=2")
    wait_until(lambda: len(pool.notes()) == 2)
    pool.proceed()
    wait_until(lambda: len(pool.events("Stopped")) == 1)
    pool.send("$this->note(2)")
    wait_until(lambda: len(pool.notes()) == 3)
    worker.terminate()
    output = worker.output()
    assert pool.notes() == [1, 1, 2]
    assert "Scaling up to 2 processes: jobs are waiting" in output
    assert "Scaling down to 1 process: child" in output


def test_a_transport_that_connects_when_it_is_created_does_not_prevent_preloading(pool):
    """Messenger's Doctrine transport asks the server for its version."""
    pool.use_database("postgres")
    pool.env["TEST_PLAIN_DSN"] = "doctrine://default"
    pool.send("$this->note('handled')", to="plain")
    assert "in each child" not in pool.work_until_empty("async", "plain")
    assert pool.notes() == ["handled"]


@pytest.mark.parametrize("transport", ["async", "doctrine"])
def test_the_limits_end_the_command(pool, transport):  # rule G9
    pool.send(*["$this->note(1)"] * 3, to=transport)
    pool.work(transport, "--limit=2").output()
    assert len(pool.notes()) == 2
    pool.work(transport, "high", "--time-limit=0.2").output()


@pytest.mark.parametrize("command", ["jobqueue restart", "messenger:stop-workers"])
def test_a_rolling_restart_starts_new_code_while_a_long_message_finishes(pool, command):
    release = pool.directory / "release"
    release.write_text("old")
    note = "$this->note(RELEASE)"
    pool.send(f"{note}; $this->await(); {note}")
    boot = f"define('RELEASE', file_get_contents('{release}'))"
    worker = pool.work("async", "--processes=2", on_boot=boot)
    wait_until(pool.notes)
    release.write_text("new")
    pool.console(*command.split()).output()
    wait_until(lambda: len(pool.events("Started")) >= 4)
    pool.send(note)
    wait_until(lambda: len(pool.notes()) == 2)
    pool.proceed()
    worker.output()
    assert pool.notes() == ["old", "new", "old"]


def test_the_restart_command_also_ends_a_transport_of_another_kind(pool):
    pool.send("$this->note(1)")
    pool.send("$this->note(2)", to="doctrine")
    worker = pool.work("async", "doctrine")
    wait_until(lambda: len(pool.notes()) == 2)
    pool.console("jobqueue", "restart").output()
    worker.output()


# rule K12
def test_the_worker_uses_opcache_by_default(pool):
    pool.send("$this->note(opcache_get_status(false)['opcache_enabled'])")
    pool.php_options = [option for option in pool.php_options if "-dopcache" not in option]
    pool.work_until_empty("async")
    assert pool.notes() == [True]


def test_a_timeout_is_logged_even_if_the_message_is_retried(pool):
    [message] = pool.send("if ($this->first()) $this->await()")
    worker = pool.work("async", "--timeout=2")
    wait_until(lambda: pool.events("Handled"))
    worker.terminate()
    assert f"Message {message} (App\\Run) exceeded the timeout" in worker.output()


@pytest.mark.parametrize(
    "code, error, reason, outcome",
    [
        (
            "try { $this->await(); } finally { $this->note('unwound'); }",
            "exceeded its timeout",
            "timed_out",
            "timed_out",
        ),
        (
            f"$this->db->fetchOne('{ENDLESS_QUERY}')",
            "exceeded its timeout",
            "timed_out",
            "timed_out",
        ),
        ("exit(0)", "exit(0)", "attempts_exhausted", "exited"),
    ],
    ids=["loop", "blocking", "exit"],
)
def test_an_aborted_attempt_follows_the_retry_strategy(pool, code, error, reason, outcome):
    pool.send(f"$this->note('started'); {code}")
    pool.work("async", "--timeout=3")
    wait_until(lambda: len(pool.events("Failed")) == 3 and pool.count("failed") == 1)
    assert pool.notes() == ["started"] * 3
    assert error in pool.console("messenger:failed:show").output()
    assert pool.dead_reasons() == [reason]  # rule D10
    assert pool.dead_outcomes() == [outcome] * 3


@pytest.mark.parametrize("limit", ["--timeout=1", "--max-memory=200", "--max-memory=200M"])
def test_the_failure_of_a_killed_handler_has_its_trace(pool, limit):  # rule I6
    pool.send("ini_set('memory_limit', -1); $a = str_repeat('x', 200 << 20); sleep(600)")
    pool.work("async", limit)
    wait_until(lambda: pool.count("failed") == 1)
    output = pool.console("messenger:failed:show", *pool.failed_ids(), "-vv").output()
    assert "src/Script.php:" in output


def test_a_timeout_rolls_back_the_transaction_of_the_handler(pool):
    pool.send(
        """$this->db->beginTransaction();
        $this->db->insert('pids', ['pid' => getmypid()]);
        try { if ($this->first()) $this->await(); } finally { $this->db->commit(); }"""
    )
    pool.work("async", "--timeout=5", on_boot=CONNECT)
    wait_until(lambda: pool.events("Handled"))
    assert pool.events("Handled") == [["async", 1]]
    assert pool.run("return $this->db->fetchOne('SELECT count(*) FROM pids')") == 1


@pytest.mark.skipif("JOBQUEUE_TEST_POSTGRES" not in os.environ, reason="needs PostgreSQL")
def test_postgresql_cancels_the_query_of_a_killed_child(pool):
    """A retry can take the lock only if the server has ended the query of the first attempt."""
    pool.send(
        f"""$this->postgres->fetchOne('SELECT pg_advisory_lock({os.getpid()})');
        if ($this->first()) $this->postgres->fetchOne('SELECT pg_sleep(60)')"""
    )
    pool.work("async", "--timeout=3")
    wait_until(lambda: pool.events("Handled") or len(pool.events("Failed")) == 3)
    assert pool.events("Handled") == [["async", 1]]


@pytest.mark.parametrize("preload", ["--preload", "--no-preload"])
def test_sigterm_to_every_process_lets_the_running_message_finish(pool, preload):
    """This is how systemd stops a service by default. Symfony's console would exit on the signal."""
    pool.send("$this->note(getmypid()); $this->await()")
    listen = "$this->events->addListener('console.signal', fn () => $this->note('event'))"
    worker = pool.work("async", preload, on_boot=listen)
    wait_until(pool.notes)
    for count, pid in enumerate([worker.pid, pool.notes()[0]], 1):
        os.kill(pid, signal.SIGTERM)
        wait_until(lambda: pool.notes().count("event") == count)  # rule H4
    pool.proceed()
    worker.output()
    assert pool.events("Handled") == [["async", 0]]


def test_a_message_interrupted_by_a_shutdown_is_requeued_without_failing(pool):
    [id] = pool.send("$this->note('started'); if ($this->first()) $this->await()")
    worker = pool.work("async", "--drain=0.2")
    wait_until(lambda: (pool.directory / "first").exists())
    worker.send_signal(signal.SIGTERM)
    assert f"{id} was stopped and will run again" in worker.output(13)
    pool.work("async", stop_after=1).output()
    assert pool.events("Handled") == [["async", 0]]


@pytest.mark.parametrize(
    "block", ["$this->await()", f"$this->db->fetchOne('{ENDLESS_QUERY}')"], ids=["php", "query"]
)
def test_a_shutdown_names_the_interrupted_message_of_another_kind_of_transport(pool, block):
    pool.env["TEST_FAILURE_DSN"] = "doctrine://default"
    pool.send(f"$this->note('started'); {block}", to="failed")
    worker = pool.work("failed", "--drain=0.1", "--time-limit=3")
    wait_until(pool.notes)
    wait_until(lambda: 'Run from "failed" before exiting' in worker.log.read_text())
    worker.terminate()
    output = worker.output(13)
    assert 'Run from "failed" was interrupted' in output and "Requeued" not in output


def test_the_failure_limit_interrupts_no_other_message(pool):  # rule H1
    pool.send("$this->note('started'); $this->await()")
    worker = pool.work("async", "--processes=2", "--failure-limit=1", "--drain=0.1")
    wait_until(pool.notes)
    pool.send("throw new Exception\\UnrecoverableMessageHandlingException()")
    wait_until(lambda: "Waiting for" in worker.log.read_text())
    pool.proceed()
    worker.output()
    assert pool.notes() == ["started"] and pool.events("Handled") == [["async", 0]]


@pytest.mark.parametrize("crash", [CRASH, OUT_OF_MEMORY], ids=["signal", "memory"])
def test_a_message_that_keeps_crashing_fails_for_good(pool, crash):
    pool.send(f"$this->note('started'); {crash}", "$this->note('other')")
    worker = pool.work("async")
    wait_until(lambda: worker.log.read_text().count(") crashed.") == 3)
    wait_until(lambda: pool.dead_reasons() == ["crashed"])
    assert pool.dead_outcomes() == ["crashed"] * 3
    [[*event, message]] = pool.events("Failed")
    assert event == ["async", 0, False]
    assert message.startswith("The process that handled the message crashed 3 times.")
    assert ("killed by signal" if crash == CRASH else "Allowed memory") in message
    assert sorted(pool.notes()) == ["other", "started", "started", "started"]


@pytest.mark.parametrize("preload", ["--preload", "--no-preload"])
def test_a_replacement_child_obeys_an_earlier_stop_workers(pool, preload):  # rule K6
    pool.send(f"$this->note('started'); $this->await(); {CRASH}")
    worker = pool.work("async", preload)
    wait_until(pool.notes)
    pool.console("messenger:stop-workers").output()
    pool.proceed()
    wait_until(lambda: len(pool.notes()) > 1 or worker.poll() is not None)
    assert pool.notes() == ["started"]
    worker.output()


def test_a_stop_workers_from_before_the_command_is_ignored(pool):  # rule K6
    pool.console("messenger:stop-workers").output()
    pool.send("$this->note(1)")
    pool.work_until_empty("async", "--no-preload")
    assert pool.notes() == [1]


def test_the_memory_limit_replaces_a_child_without_stopping_the_pool(pool):
    pool.send(*["$GLOBALS['leak'] = str_repeat('x', 80 << 20); $this->note(getmypid())"] * 2)
    pool.work("async", "--memory-limit=64M", "--stop-when-empty").output()
    assert len(set(pool.notes())) == 2


def test_the_queue_is_named_after_the_transport_and_accepts_large_messages(pool):
    code = """$transport = $this->transports->get('plain');
        $transport->send(new Symfony\\Component\\Messenger\\Envelope(new Run(str_repeat('x', 2 << 20))));
        return $transport->store->queues()"""
    assert pool.run(code) == ["plain"]


@pytest.mark.parametrize(
    "arguments, error",
    [
        (["nope"], 'The transport "nope" does not exist. Use: async, high,'),
        (["sync"], "is synchronous"),
        ([], "Name a transport, pass --all, or configure jobqueue.pools"),
        (["async", "--processes=many"], "--processes must be an integer"),
        (["async", "--all"], "cannot be combined"),
        (["async", "plain"], "same DSN"),
        (["async", "--processes=0"], "at least 1, got 0"),
        (["async", "--memory-limit=much"], 'got "much"'),
        (["async", "--timeout=-1"], "timeout"),
    ],
)
def test_invalid_arguments_are_explained(pool, arguments, error):
    assert error in pool.work(*arguments).output(1)


@pytest.mark.parametrize("preload", ["--preload", "--no-preload"])
def test_all_consumes_every_store_and_every_kind_of_transport(pool, preload):
    pool.env["TMPDIR"] = str(pool.directory)
    pool.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"  # serves both stores
    for name in "async", "plain", "doctrine", "failed", "high":
        pool.send(f"$this->note('{name}')", to=name)
    pool.work_until_empty("--all", "--exclude-receivers=high", preload)
    assert not list(pool.directory.glob("jobqueue-*"))
    assert sorted(pool.notes()) == ["async", "doctrine", "plain"]
    assert pool.count("doctrine") == 0


def test_a_transport_of_another_kind_keeps_a_message_that_cannot_be_sent_on(pool):
    pool.env["TEST_FAILURE_DSN"] = "doctrine://default?auto_setup=false"
    pool.send("throw new Exception\\UnrecoverableMessageHandlingException()", to="doctrine")
    assert 'The transport "doctrine" failed' in pool.work_until_empty("doctrine")
    assert pool.run("return count([...$this->transports->get('doctrine')->find(1)->all()])")


def test_a_long_wait_is_an_event_even_if_every_child_is_busy(pool):
    listen = """$this->events->addListener(JobQueue\\Symfony\\LongWaitEvent::class,
        fn ($event) => $this->note([$event->transportName, $event->seconds >= 1]))"""
    pool.send("$this->await()")
    pool.work("async", "--long-wait=1", on_boot=listen)
    wait_until(lambda: pool.events("Received"))  # a child that has just begun is free (rule M1)
    pool.send(*["$this->await()"] * 2)
    wait_until(pool.notes)
    assert pool.notes()[0] == ["async", True]


@pytest.mark.parametrize(
    "query, error",
    [
        ("redeliver_timeout=0", 'must be 1 to 86400, got "0"'),
        ("after_commit=maybe", '"after_commit" must be true or false, got "maybe"'),
        ("table_name=a", '"table_name" ("a") is not supported'),
        ("qeue=a", "qeue"),
    ],
)
def test_invalid_transport_options_are_explained(pool, query, error):
    pool.env["TEST_DSN"] = f"jobqueue:{pool.store}?{query}&queue="
    assert error in pool.work("async").output(1)


@pytest.mark.parametrize("option", ["--keepalive", "--keepalive=5", "--memory-limit=1.5G"])
def test_an_option_of_messenger_consume_is_accepted(pool, option):
    assert "WARNING" not in pool.work_until_empty("async", option)


@needs_symfony_7("--keepalive")
@pytest.mark.parametrize("worker", [STOCK, POOL])
def test_keepalive_renews_the_message_of_another_kind_of_transport(make_app, worker):  # rule G13
    def delivered_at():
        with closing(sqlite3.connect(app.directory / "messages.db", timeout=60)) as db:
            return db.execute("SELECT delivered_at FROM messenger_messages").fetchone()[0]

    with make_app(worker) as app:
        app.send("$this->note('started'); $this->await()", to="doctrine")
        command = app.work("doctrine", "--keepalive=1", "--limit=1")
        wait_until(app.notes)
        for _ in range(2):
            before = delivered_at()
            wait_until(lambda before=before: delivered_at() > before)
        app.proceed()
        command.output()
        assert app.events("Handled") == [["doctrine", 0]]


@needs_symfony_7("--keepalive")
def test_a_failed_keepalive_does_not_fail_the_message(pool):  # rule G13
    pool.env["TEST_PLAIN_DSN"] = "doctrine://messages?redeliver_timeout=0"
    pool.send("$this->await()", to="plain")
    worker = pool.work("plain", "--keepalive=1", "--limit=1", "-v")
    wait_until(lambda: "Keepalive request failed" in worker.log.read_text())
    pool.proceed()
    worker.output()
    assert pool.events("Handled") == [["plain", 0]]


def test_queues_is_refused_with_advice(pool):
    assert "Name one transport for each queue" in pool.work("async", "--queues=a").output(1)


def test_another_kind_of_transport_needs_no_writable_temporary_directory(pool):
    pool.send("$this->note('ran')", to="doctrine")
    pool.env["TMPDIR"] = "/proc"
    pool.work_until_empty("doctrine")
    assert pool.notes() == ["ran"]
