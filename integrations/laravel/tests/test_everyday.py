# SPDX-License-Identifier: MIT
"""Feature tests, a laptop without the extension, Sentry and a deleted release."""
import shutil

import pytest
from application import DRIVER, POOL, wait_until
from test_new_application import app  # noqa: F401


@pytest.mark.parametrize("database", ["sqlite", "postgres"])
@pytest.mark.parametrize("trait", ["RefreshDatabase", "DatabaseTruncation", "DatabaseMigrations"])
def test_feature_tests(pool, monkeypatch, database, trait):
    if database == "postgres":
        pool.use_database(database)
        pool.php(f"DB::statement('CREATE SCHEMA {pool.queue}');")  # the traits drop every table
        pool.configure({"database.connections.server.search_path": pool.queue})
        pool.configure({"queue.connections.tested.options": {"schema": f"{pool.queue}_store"}})
    pool.configure({"queue.connections.tested.dsn": None, "cache.default": "array"})
    test = pool.storage / "FeatureTest.php"
    test.write_text(
        rf"<?php class FeatureTest extends Fixtures\HabitsTest {{ use Illuminate\Foundation\Testing\{trait}; }}"
    )
    monkeypatch.setenv("APP_ENV", "testing")
    phpunit = pool.start_php("vendor/bin/phpunit", "--no-configuration", test, name="phpunit")
    assert "OK (4 tests" in phpunit.output()


def test_only_selecting_jobqueue_needs_the_extension(app):  # noqa: F811
    app.artisan("jobqueue:install")
    app.extension = None
    assert "pie install" in app.start("jobqueue", "status", "--quiet").output(2)
    app.configure({"jobqueue.replaces": []})
    app.php(
        r"""
        dispatch(job('a', fn () => throw new DomainException));
        dispatch_sync(durable('b', function ($job) {
            try { $job->step('s', fn ($step) => throw new DomainException); } catch (JobQueue\StepFailed $e) { record($e->errorClass); }
        }));"""
    )
    app.artisan("queue:work", "--once")
    assert app.notes() == ["b 1", "DomainException", "a 1", "a failed: DomainException"]
    assert "database@default" in app.artisan("queue:failed")
    for command in "queue:retry all", "queue:flush", "queue:restart", "migrate", "route:list":
        app.artisan(*command.split())


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_sentry_gets_one_event_per_failed_attempt(make_app, worker):
    with make_app(worker) as application:
        application.on_boot(
            r"""
            Sentry\init(['default_integrations' => false,
                'before_send' => fn ($event) => record([$event->getExceptions()[0]->getType(), $event->getTags()])]);
            app(Illuminate\Contracts\Debug\ExceptionHandler::class)->reportable(fn (Throwable $e) => Sentry\captureException($e));
            Queue::createPayloadUsing(fn () => ['tags' => ['shop:7', 'eu']]);"""
        )
        application.php(
            """
            dispatch(job('a', fn () => throw new DomainException, tries: 2));
            dispatch(job('released', fn ($job) => $job->release(), tries: 1));
            dispatch(job('slow', fn () => wait_for_gate(), tries: 1, timeout: 2));
            dispatch(durable('b', function ($job) {
                $job->step('s', fn () => throw new RangeException);
            }, tries: 2));"""
        )
        application.supervise()
        events = sorted((note for note in application.notes() if isinstance(note, list)), key=str)
        assert events == [
            [error, {"job.name": f"Fixtures\\{name}", "job.tags": "shop:7,eu"}]
            for error, name, count in [
                ("DomainException", "TestJob", 2),
                (r"Illuminate\Queue\MaxAttemptsExceededException", "TestJob", 1),
                (r"Illuminate\Queue\TimeoutExceededException", "TestJob", 1),
                ("RangeException", "DurableJob", 2),
            ]
            for _ in range(count)
        ]


def test_start_names_its_pools_and_stops_after_its_release_was_deleted(app):  # noqa: F811
    app.artisan("jobqueue:install")
    app.configure({"jobqueue.pools.default.max_jobs": 1})
    app.on_boot("app()->terminating(fn () => require base_path('config/jobqueue.php'));")
    first, second = app.skeleton, app.skeleton.with_name("second")
    shutil.copytree(first, second, symlinks=True)
    current = app.skeleton = first.with_name("current")
    current.symlink_to(first)
    app.opcache = []  # its path would tie the command line to the first release (rule W7)
    supervisor = app.start_php(current / "artisan", "jobqueue:start", "--drain=9", name="start")
    app.wait_for_loops(1)
    current.unlink()
    current.symlink_to(second)
    app.php("dispatch(job('a'));")
    wait_until(lambda: app.events().count("WorkerStarting") > 1, "the new pool")
    shutil.rmtree(first)
    supervisor.terminate()
    assert supervisor.output().count("Starting the pool [default] for the queues [default]") == 2


def test_start_names_the_queues_that_have_jobs_but_no_pool(app):  # noqa: F811
    app.artisan("jobqueue:install")
    app.php("foreach (['default', 'high', 'low'] as $name) dispatch(job('a'))->onQueue($name);")
    supervisor = app.start("jobqueue:start")
    app.wait_for("a 1")
    supervisor.terminate()
    assert "have jobs but no pool: [high,low]" in supervisor.output()
