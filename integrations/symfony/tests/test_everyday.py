# SPDX-License-Identifier: MIT
"""A laptop without the extension, failure reports, idle connections and restarts."""
import pytest
from symfony_app import POOL, STOCK, TRANSPORT, differential, wait_until


def test_only_selecting_jobqueue_needs_the_extension(make_app):
    with make_app(STOCK) as app:
        app.php_options = []
        app.env["TEST_PLAIN_DSN"] = "sync://"
        app.send("$this->note(1)")
        app.work_until_empty("async")
        app.run(
            """$this->bus->dispatch(new Run('$this->note($this->steps->step("a", fn () => 2))'), [new Stamp\\TransportNamesStamp([])])"""
        )
        assert app.notes() == [1, 2]
        for command in "messenger:failed:show", "messenger:stop-workers", "messenger:stats":
            app.console(command).output()
        app.env["TEST_DSN"] = f"jobqueue:{app.store}?queue="
        assert "pie install jobqueue" in app.work("async").output(1)


@differential
def test_failed_show_has_the_code_the_trace_and_the_history(app):
    app.send("throw new DomainException('declined', 402)")
    app.work("async", stop_after=3).output()
    output = app.console("messenger:failed:show", *app.failed_ids(), "-vv").output()
    assert "Error Code 402" in output and "src/Script.php:" in output
    assert output.count("Message failed at") == 3


def test_sentry_gets_each_failure_of_a_message_or_step_with_the_name_and_tags(pool):
    pool.send("throw new DomainException()", stamps="new JobOptions(tags: ['shop:7', 'eu'])")
    pool.send(
        """try { $this->steps->step('a', fn () => throw new DomainException()); }
        catch (JobQueue\\StepFailed) { Sentry\\captureMessage('not a failure'); }""",
        stamps="new JobOptions(tags: ['step'])",
    )
    boot = """Sentry\\init(['default_integrations' => false, 'before_send' => fn ($e) => $this->note($e->getTags())]);
        $this->events->addListener(Event\\WorkerMessageFailedEvent::class, fn ($e) => Sentry\\captureException($e->getThrowable()), 50)"""
    pool.work("async", on_boot=boot, stop_after=7).output()
    failures = [{"job.name": "App\\Run", "job.tags": tags} for tags in ("shop:7,eu", "step")]
    assert sorted(pool.notes(), key=str) == sorted([[], *failures * 3], key=str)


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
@pytest.mark.parametrize("database", ["postgres", "mariadb"])
def test_the_first_message_after_an_idle_timeout_succeeds(make_app, worker, database):
    setting = "idle_session_timeout = 4000" if database == "postgres" else "wait_timeout = 4"
    with make_app(worker) as app:
        app.use_database(database)
        later = "new Run('$this->note($this->db->fetchOne(\"SELECT 7\"))'), [new Stamp\\DelayStamp(6000)]"
        app.send(f"$this->db->executeStatement('SET {setting}'); $this->bus->dispatch({later})")
        app.work("async", stop_after=2).output()
        assert (app.notes(), app.events("Failed")) == ([7], [])


def test_a_restart_request_in_the_store_reaches_a_transport_of_another_kind(pool):
    worker = pool.work("async", "doctrine")
    wait_until(lambda: len(pool.events("Started")) == 2)
    pool.run("$this->transports->get('async')->store->restartWorkers()")
    worker.output()
