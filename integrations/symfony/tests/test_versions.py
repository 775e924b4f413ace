# SPDX-License-Identifier: MIT
"""What Symfony 8.1 and 8.2 add to Messenger, compared with the Doctrine transport where it can be."""
import re

import pytest
from symfony_app import (
    MAJOR_VERSION,
    POOL,
    STOCK,
    TRANSPORT,
    differential,
    needs_symfony_8,
    php_string,
    wait_until,
)
from test_guide import first_example, site  # noqa: F401

FAIL_FOR_GOOD = "throw new Exception\\UnrecoverableMessageHandlingException('boom')"
COUNT_SINCE_RESET = "$this->state[] = 1; $this->note(count($this->state))"
BOTH_WORKERS = pytest.mark.parametrize("worker", [TRANSPORT, POOL])


def message(code: str) -> str:
    return f"new Run({php_string(code)})"


NEXT = message("$this->note('next')")


@needs_symfony_8("patterns")
@differential
def test_patterns_select_transports_in_the_order_of_the_configuration(app):  # rule G13
    for name in "json", "high", "async", "strict":
        app.send(f"$this->note('{name}')", to=name)
    app.work_until_empty("j.*", "high|async", ".*sync")
    assert app.notes() == ["json", "async", "high"]


def test_a_pattern_leaves_out_what_cannot_be_consumed(pool):  # rule G13
    pool.send("$this->note('async')")
    pool.send("$this->note('doctrine')", to="doctrine")
    pool.work_until_empty("(a?sync|failed|doc.*)")
    assert sorted(pool.notes()) == ["async", "doctrine"]


def test_a_pattern_selects_a_failure_transport_of_another_kind(pool):  # rule G13
    pool.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
    pool.send("$this->note('failed')", to="failed")
    pool.work_until_empty("fail.*")
    assert pool.notes() == ["failed"]


@pytest.mark.parametrize(
    "arguments, error",
    [
        (["async", "no.*"], 'The transport "no.*" does not exist'),
        (["async("], 'The transport "async(" does not exist'),
        (["fail.*"], 'Cannot consume the failure transport "failed"'),
        (["async", "--fetch-size=0"], "--fetch-size must be at least 1, got 0"),
        (["async", "--fetch-size=all"], "--fetch-size must be an integer"),
        (["async", "--concurrency=0"], "must be at least 1, got 0"),
        (["async", "--concurrency=2", "--processes=2"], "is another name for --processes"),
        pytest.param(["async", "--no-reset=-1"], 'got "-1"', marks=needs_symfony_8("--no-reset=N")),
        pytest.param(["--no-reset", "async"], 'got "async"', marks=needs_symfony_8("--no-reset=N")),
    ],
)
def test_invalid_arguments_are_explained(pool, arguments, error):  # rule G13
    output = pool.work(*arguments).output(1)
    assert error in output and "preg_" not in output


@needs_symfony_8("patterns")
def test_messenger_consume_checks_the_transports_of_a_pattern(make_app):  # rule G13
    with make_app(TRANSPORT) as app:
        assert "names another store" in app.work("pla.*", "--time-limit=1").output(1)


@needs_symfony_8("--no-reset=N")
@differential
def test_services_are_reset_at_an_interval(app):  # rule G13
    for option in "--no-reset=2", "--no-reset=0":
        app.send(*[COUNT_SINCE_RESET] * 3)
        app.work("async", option, stop_after=3).output()
    assert app.notes() == [1, 2, 1, 1, 2, 3]


@pytest.mark.skipif(MAJOR_VERSION >= 8, reason="since Symfony 8.1, --no-reset takes a number")
def test_a_transport_can_follow_no_reset(pool):  # rule G13
    for option in "--no-reset", "--reset":
        pool.send(*[COUNT_SINCE_RESET] * 2)
        pool.work_until_empty(option, "async")
    assert pool.notes() == [1, 2, 1, 1]


@needs_symfony_8("--fetch-size")
@pytest.mark.parametrize("worker", [STOCK, POOL])
def test_the_fetch_size_reaches_a_transport_of_another_kind(make_app, worker):  # rule G13
    waiting = "$this->note($this->transports->get('doctrine')->getMessageCount())"
    with make_app(worker) as app:
        app.send(*[waiting] * 3, to="doctrine")
        app.work_until_empty("doctrine", "--fetch-size=2")
        assert app.notes() == [1, 1, 0]


def test_each_fetched_message_gets_the_full_timeout(pool):  # rule I1
    pool.send(*["usleep(700_000)"] * 4, to="doctrine")
    pool.work_until_empty("async", "doctrine", "--fetch-size=4", "--timeout=2")
    assert len(pool.events("Handled")) == 4


def test_concurrency_is_the_number_of_processes(pool):  # rule G13
    pool.send(*["$this->note(getmypid()); $this->await()"] * 2)
    worker = pool.work("async", "--concurrency=2")
    wait_until(lambda: len(set(pool.notes())) == 2 or worker.poll() is not None)
    assert len(set(pool.notes())) == 2


@needs_symfony_8("--concurrency", minor=2)
def test_messenger_consume_refuses_concurrency(make_app):  # rule G13
    with make_app(TRANSPORT) as app:
        assert "Use jobqueue:work" in app.work("asy.*", "--concurrency=2").output(1)


@needs_symfony_8("the arguments of WorkerStartedEvent")
@differential
def test_listeners_learn_the_time_limit_and_the_sleep(app):  # rule G13
    listen = """$this->events->addListener(Event\\WorkerStartedEvent::class, fn ($event) => $this->note(
        [$event->getIdleTimeout(), $event->getDeadline() ? round(($event->getDeadline() - time()) / 3600) : null]))"""
    app.work_until_empty("async", on_boot=listen)
    app.work_until_empty("async", "--time-limit=7200", on_boot=listen)
    assert app.notes() == [[100_000, None], [100_000, 2]]


def test_waiting_for_a_notification_of_postgresql_is_no_timeout(pool):  # rule I1
    pool.use_database("postgres")
    pool.env["TEST_PLAIN_DSN"] = "doctrine://default"
    pool.send("", to="plain")
    worker = pool.work("plain", "--timeout=2")
    wait_until(lambda: len(pool.ledger("idle")) > 3 or "timeout" in worker.log.read_text())
    assert "timeout" not in worker.log.read_text()


def test_the_start_of_the_worker_is_not_logged_for_each_message(pool):  # rule G4
    pool.send("", "")
    pool.env["SHELL_VERBOSITY"] = "2"
    output = pool.work_until_empty("async", "-vv")
    assert output.count("was handled successfully") == 2
    assert output.count("Starting worker") <= 1


@needs_symfony_8("failing the messages of a failed flush")
@pytest.mark.parametrize("size", [3, 10])
@pytest.mark.parametrize("worker", [STOCK, POOL])
def test_a_failed_flush_acknowledges_no_message(make_app, worker, size):  # rule G13
    with make_app(worker) as app:
        app.worker_options = []
        app.run(
            f"""foreach (['a', ...array_fill(1, {size} - 1, 'throw')] as $note)
            $this->bus->dispatch(new Batched($note), [new Stamp\\RedeliveryStamp(2)])"""
        )
        app.work("async", stop_after=size).output()
        assert (len(app.events("Handled")), app.count("failed")) == (0, size)


@needs_symfony_8("the name of the bus", minor=2)
@differential
def test_a_chain_continues_on_the_bus_of_the_worker(app):  # rule G13
    note = message("$this->note($this->db->isTransactionActive())")
    app.send("", stamps=f"new Stamp\\ChainStamp({note})")
    app.work("async", "--bus=transactional", stop_after=1).output()
    app.work_until_empty("async")
    assert app.notes() == [True]


@needs_symfony_8("ChainStamp", minor=2)
@BOTH_WORKERS
@pytest.mark.parametrize(
    "code, expected",
    [
        ("$this->steps->sleep('pause', 0.2); $this->note('end')", "+a end next"),
        (
            f"try {{ $this->book('b', fn () => {FAIL_FOR_GOOD}); }} catch (Throwable) {{}}",
            "+a +b -b next",
        ),
        ("$this->steps->fail('no')", "+a -a"),
        (FAIL_FOR_GOOD, "+a -a"),
    ],
    ids=["sleep", "caught", "fail", "unrecoverable"],
)
def test_a_chain_continues_only_after_the_last_step(make_app, worker, code, expected):  # rule G13
    with make_app(worker) as app:
        app.send(f"$this->book('a'); {code}", stamps=f"new Stamp\\ChainStamp({NEXT})")
        running = app.work("async")
        wait_until(lambda: app.events("Failed") or len(app.events("Handled")) >= 2)
        running.terminate()
        running.output()
        app.work_until_empty("async")
        assert " ".join(app.notes()) == expected


@needs_symfony_8("DispatchOnFailureStamp", minor=2)
@differential
def test_a_failure_message_replaces_the_failure_transport(app):  # rule G13
    app.send(FAIL_FOR_GOOD, stamps=f"new Stamp\\DispatchOnFailureStamp({NEXT})")
    app.work_until_empty("async")
    assert (app.notes(), app.count("failed")) == (["next"], 0)


@needs_symfony_8("--redispatch", minor=2)
@pytest.mark.parametrize("copies", [False, True], ids=["dead job", "copy"])
def test_a_redispatched_message_keeps_its_steps(pool, copies):  # rule G13
    if copies:
        pool.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
    [id] = pool.send(
        f"""$this->steps->step('charge', fn () => $this->note('charged'));
        if ($this->first()) {FAIL_FOR_GOOD}; $this->note($this->steps->job()->id)"""
    )
    pool.work_until_empty("async")
    pool.console("messenger:failed:retry", "--force", "--redispatch", *pool.failed_ids()).output()
    pool.work_until_empty("async")
    assert (pool.notes(), pool.count("failed")) == (["charged", id], 0)


@needs_symfony_8("receivers of messenger:stop-workers", minor=2)
def test_a_replacement_child_obeys_an_earlier_stop_of_its_transport(pool):  # rule G13
    pool.send("$this->note('started'); $this->await(); posix_kill(getmypid(), SIGKILL)")
    worker = pool.work("async")
    wait_until(pool.notes)
    pool.console("messenger:stop-workers", "async").output()
    pool.proceed()
    wait_until(lambda: len(pool.notes()) > 1 or worker.poll() is not None)
    assert pool.notes() == ["started"]


def write_shop(site, messenger: str = "{}", jobqueue: str = "{}") -> None:  # noqa: F811
    """Sets up the first example with the further transports "mail" and "slow" and these settings."""
    dsn = "'jobqueue:sqlite:%kernel.project_dir%/var/queue.db'"
    transports = f"framework: {{messenger: {{transports: {{mail: {dsn}, slow: {dsn}}}}}}}"
    site.write(
        {
            **first_example(),
            "config/packages/more.yaml": transports,
            "config/packages/settings.yaml": f"framework: {{messenger: {messenger}}}\njobqueue: {jobqueue}",
        }
    )


@pytest.mark.parametrize("has_extension", [True, False], ids=["extension", "fallback"])
def test_a_configured_pool_takes_patterns_and_a_fetch_size(site, has_extension):  # noqa: F811
    if not has_extension:
        site.php.pop()
    write_shop(site, jobqueue="{pools: {main: {transports: [slow, 'as.*|mail'], fetch_size: 2}}}")
    output = site.shell(
        "exec 2>&1; php bin/console app:invoice; php bin/console jobqueue:work --stop-when-empty --fetch-size=3"
    )
    assert "slow, async, mail" in output.replace('"', "") and "sending invoice 7" in output


@needs_symfony_8("--no-reset=N")
@pytest.mark.parametrize("has_extension", [True, False], ids=["configured", "fallback"])
def test_the_reset_interval_of_a_configured_pool_and_of_the_fallback(
    site, has_extension  # noqa: F811
):
    if not has_extension:
        site.php.pop()
    write_shop(site, jobqueue="{pools: {main: {transports: [async], reset: 2}}}")
    (site.directory / "src/Resets.php").write_text(
        r"""<?php namespace App;
        final class Resets implements \Symfony\Contracts\Service\ResetInterface {
            #[\Symfony\Component\Messenger\Attribute\AsMessageHandler]
            public function handle(SendInvoice $invoice): void { echo "<handled>"; }
            public function reset(): void { echo "<reset>"; }
        }"""
    )
    output = site.shell(
        f"""for n in 1 2 3; do php bin/console app:invoice; done
        php bin/console jobqueue:work --stop-when-empty {"" if has_extension else "--no-reset=2"}"""
    )
    assert re.findall(r"<(\w+)>", output)[:4] == ["handled", "handled", "reset", "handled"]


@needs_symfony_8("the priority of a transport", minor=2)
@pytest.mark.parametrize("selection", ["--all", "'.*'"])
def test_transports_are_selected_in_the_order_of_their_priority(site, selection):  # noqa: F811
    write_shop(site, "{transports: {slow: {priority: 1}, async: {priority: -1}}}")
    output = site.shell(f"php bin/console jobqueue:work {selection} --stop-when-empty 2>&1")
    assert '"slow", "mail", "async"' in output


@needs_symfony_8("cooldown_strategy", minor=2)
def test_a_cooldown_strategy_is_refused(site):  # noqa: F811
    write_shop(site, "{transports: {mail: {cooldown_strategy: true}}}")
    site.shell("php bin/console jobqueue:work async --stop-when-empty")
    output = site.shell("! php bin/console jobqueue:work mail --stop-when-empty 2>&1")
    assert 'cooldown_strategy of "mail"' in output


@needs_symfony_8("these settings of a transport", minor=2)
@pytest.mark.parametrize(
    "settings",
    [
        "{transports: {async: {sign: true}, failed: {sign: true}}}",
        "{transports: {async: {claim_check: {cache_pool: claims, max_size: 350}}}}",
        "{transports: {async: {outbox: mail}}, identity_stamps: true}",
    ],
    ids=["sign", "claim_check", "outbox"],
)
def test_a_message_is_retried_and_fails_with_a_new_setting(site, settings):  # noqa: F811
    write_shop(site, settings)
    (site.directory / "config/packages/zz.yaml").write_text(
        """cache: {pools: {claims: {adapter: cache.app, default_lifetime: 600}}}
messenger: {transports: {async: {retry_strategy: {max_retries: 1, delay: 0}}}}"""
    )
    handler = site.directory / "src/Invoices.php"
    handler.write_text(
        handler.read_text().replace('number\\n";', 'number\\n"; throw new \\Exception();')
    )
    work = "php bin/console jobqueue:work mail async --stop-when-empty"
    assert site.shell(f"php bin/console app:invoice; {work}") == "sending invoice 7\n" * 2
    [id] = re.findall(
        r"(\S+) +App.SendInvoice", site.shell("php bin/console messenger:failed:show")
    )
    site.shell(f"php bin/console messenger:failed:retry --force {id}")
    assert site.shell(work) == "sending invoice 7\n" * 2
