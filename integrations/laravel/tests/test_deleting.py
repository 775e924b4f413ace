# SPDX-License-Identifier: MIT
"""A deletion inside the application updates failed_jobs and unique locks, but no batch (rule F4)."""
import signal
from pathlib import Path

import pytest
from application import differential
from test_retry_commands import jobqueue

JOBS = f"require '{Path(__file__).parent}/fixtures/removal.php';"
THROW = "fn () => throw new DomainException"


@pytest.fixture
def app(pool):
    """Filters act on a whole store, so the test needs one of its own."""
    pool.configure({"queue.connections.tested.dsn": f"sqlite:{pool.storage}/queue.db"})
    pool.on_boot(JOBS)
    return pool


def delete(app, selection="--tag=ada", *options, status=0):
    command = "jobqueue", "delete", "--state=any", "--force", selection, *options
    return app.start(*command).output(status)


def batch(app):
    [counts] = app.query(
        """SELECT pending_jobs || ' pending, ' || failed_jobs || ' failed'
        || iif(cancelled_at, ', cancelled', '') FROM job_batches"""
    )
    return counts


def locks(app):
    return len(app.query("SELECT key FROM cache_locks"))


@pytest.mark.parametrize("way", ["id", "filter", "clear", "method"])
def test_every_deletion_releases_locks_and_leaves_batches_pending(app, way):
    app.php("UniqueExport::dispatch('ada'); dispatch_batch([new Export('ada')]);")
    ids = app.php("echo implode(' ', array_column(Queue::native()->jobs(tag: 'ada'), 'id'));")
    if way == "id":
        app.artisan("jobqueue", "delete", *ids.split())
    elif way == "filter":
        app.artisan("jobqueue", "delete", "--state=waiting", "--name=UniqueExport", "--force")
        app.artisan("jobqueue", "delete", "--state=waiting", "--name=Export", "--force")
    elif way == "clear":
        app.artisan("jobqueue", "clear", app.queue, "--force")
    else:
        app.php("Queue::clear('other'); Queue::native()->delete(state: 'waiting', tag: 'ada');")
    assert (locks(app), batch(app), app.notes()) == (0, "1 pending, 0 failed", [])


@differential
def test_queue_clear_leaves_locks_and_batches(app):
    app.on_boot(JOBS)
    app.php("UniqueExport::dispatch('ada'); dispatch_batch([new Export('ada')]);")
    app.artisan("queue:clear")
    assert (locks(app), batch(app)) == (1, "1 pending, 0 failed")


def test_the_standalone_program_acts_like_queue_clear(app):
    app.php("UniqueExport::dispatch('ada'); dispatch_batch([new Export('ada')]);")
    assert "2 deleted" in jobqueue(app, "delete", "--state=any", "--tag=ada", "--force")
    assert (locks(app), batch(app)) == (1, "1 pending, 0 failed")


def test_only_the_locks_of_the_deleted_jobs_are_released(app):
    others = """EncryptedExport::dispatch('ada'); UniqueExport::dispatch('bob');
        Event::listen('joined', UniqueListener::class); event('joined', ['ada']);"""
    app.php("DB::statement('ALTER TABLE entries ADD id INTEGER');")
    missing_model = r"new Fixtures\Entry(['id' => 5])"
    app.php(f"UniqueExport::dispatch('ada', {missing_model})->delay(60); {others}")
    delete(app)
    delete(app, "--arg=0=ada")
    app.php(f"UniqueExport::dispatch('ada'); {others}")
    app.work()
    assert sorted(app.notes()) == ["ada", "ada", "ada", "bob"]


def test_a_lock_that_cannot_be_released_is_reported_after_the_other_cleanups(app):
    app.php(f"dispatch(job('a', {THROW}));")
    app.work()
    app.php("UniqueExport::dispatch('ada');")
    app.query("DROP TABLE cache_locks")
    assert "may still hold its unique lock" in delete(app, f"--queue={app.queue}", status=1)
    assert app.failed_jobs() == []


def test_a_batch_with_deleted_jobs_does_not_finish_when_the_others_have_run(app):
    app.php(
        r"""class Gone extends Export {}
        dispatch_batch([
            new Gone('ada'),
            new Export('ada', new Fixtures\Entry(['id' => 5])),
            [new EncryptedExport('ada'), new Export('later')],
            new Export('bob'),
        ]);"""
    )
    delete(app)
    app.work()
    assert (app.notes(), batch(app)) == (["bob"], "4 pending, 0 failed")


@pytest.mark.parametrize("command", ["delete --state=any --queue=idle", "clear idle"])
def test_a_chain_stops_at_a_batch_whose_last_job_is_deleted(app, command):
    app.php(
        """$batch = Bus::batch([new Export('ada')])->onQueue('idle');
        Bus::chain([$batch, (new Export('bob'))->onQueue('idle')])->onQueue('idle')->dispatch();"""
    )
    app.artisan("queue:work", "--once", "--queue=idle")
    app.artisan("jobqueue", *command.split(), "--force")
    app.work("--queue=idle")
    assert app.notes() == []


def test_the_next_job_of_a_chain_is_not_deleted_with_the_previous_one(app):
    app.php("Bus::chain([new Export('ada'), job('next')->onQueue('idle')])->dispatch();")
    app.work()
    delete(app)
    assert app.php("echo Queue::size('idle');") == "1"


def test_a_child_job_has_its_parents_tags_except_that_of_the_batch(app):
    """Rule F9."""
    app.php(
        r"""$call = fn ($job) => $job->call('child', job('child')->onQueue('idle'));
        dispatch_batch([durable('a', $call, entry: new Fixtures\Entry(['id' => 5]))]);"""
    )
    app.work()
    tags = app.php("echo implode(' ', Queue::native()->jobs('idle')[0]->options['tags']);")
    assert tags == r"Fixtures\Entry:5"


@pytest.mark.parametrize("is_retried", [False, True])
def test_a_member_that_has_failed_stays_failed_and_loses_its_row(app, is_retried):
    app.php(f"dispatch_batch([job('a', {THROW}), new Export('bob')], allowFailures: true);")
    app.artisan("queue:work", "--once")
    if is_retried:
        app.artisan("jobqueue", "retry", *app.query("SELECT uuid FROM failed_jobs"))
    delete(app, "--arg=name=a")
    assert (batch(app), app.failed_jobs()) == ("2 pending, 1 failed", [])
    app.work()
    assert app.notes() == ["a 1", "catch", "a failed: DomainException", "bob", "finally"]


@pytest.mark.parametrize("failer", ["database-uuids", "file"])
def test_only_the_failed_job_with_the_same_id_is_removed(app, failer):
    app.configure({"queue.failed.driver": failer})
    app.php(f"Queue::push(durable('a', {THROW}, tries: 1));")
    kept = app.php(f"echo Queue::push(durable('b', {THROW}, tries: 1));")
    app.work()
    delete(app, "--arg=name=a")
    assert app.php("echo implode(' ', app('queue.failer')->ids());") == kept


def test_rows_are_deleted_with_one_query(app):
    app.php(f"Queue::bulk(array_fill(0, 5, job('a', {THROW})));")
    app.work()
    queries = app.php("DB::listen(fn ($q) => print $q->sql); Queue::native()->delete(all: true);")
    assert (queries.count("delete from"), app.failed_jobs()) == (1, [])


def test_a_deletion_needs_no_table_of_failed_jobs(app):
    app.php("Schema::drop('failed_jobs'); Export::dispatch('ada');")
    assert "1 deleted" in delete(app)


def test_a_job_from_another_driver_is_deleted_by_its_model(app):
    app.php(
        r"""Export::dispatch('ada', new Fixtures\Entry(['id' => 5]))->onConnection('database');
        Queue::pushRaw(Queue::connection('database')->pop()->getRawBody());"""
    )
    assert "1 deleted" in delete(app, "--arg=entry=5")


def test_an_interrupted_deletion_has_released_the_locks_of_all_deleted_jobs(app):
    app.php("UniqueExport::dispatch('ada'); UniqueExport::dispatch('bob');")
    app.on_boot(
        JOBS
        + """DB::listen(fn ($query) =>
            str_contains($query->sql, 'cache_locks') && posix_kill(getmypid(), SIGTERM));"""
    )
    delete(app, f"--queue={app.queue}", status=-signal.SIGTERM)
    assert locks(app) == 0


def test_no_process_can_write_while_a_worker_updates_a_batch_in_sqlite(app):
    """Such a write would fail the update, which reads the batch first."""
    app.php("dispatch_batch([new Export('ada')]);")
    app.on_boot(
        JOBS
        + """DB::listen(function ($query) {
            if (DB::transactionLevel() > 0 && str_contains($query->sql, 'from "job_batches"')) {
                $other = new PDO('sqlite:' . DB::getDatabaseName(), options: [PDO::ATTR_TIMEOUT => 0]);
                rescue(fn () => $other->exec('BEGIN IMMEDIATE'), fn () => print 'locked', report: false);
            }
        });"""
    )
    assert "locked" in app.artisan("queue:work", "--once")
    assert batch(app) == "0 pending, 0 failed"


@pytest.mark.parametrize("command", ["queue:flush", "queue:prune-failed --hours=0"])
def test_removing_failed_jobs_leaves_a_cancelled_member(app, command):
    app.php("dispatch_batch([new Export('ada')]); Queue::native()->cancel(tag: 'ada');")
    app.artisan(*command.split())
    assert "1 deleted" in delete(app)
