# SPDX-License-Identifier: MIT
"""What Laravel jobs with steps store, and what a later run gets back."""
import base64
import re

import pytest


@pytest.fixture
def app(pool):
    pool.configure({"queue.connections.tested.dsn": f"sqlite:{pool.storage}/queue.db"})
    return pool


def stored_bytes(app):
    """The database files, followed by the serialized objects in them."""
    raw = b"".join(path.read_bytes() for path in app.storage.glob("*.db*"))
    objects = re.findall(rb"(?:Tzo|YTo)\w(?:[A-Za-z0-9+/]{4})+", raw)
    return raw + b"".join(base64.b64decode(text + b"==") for text in objects)


def test_http_responses_are_stored_without_their_requests(app):
    app.php("Fixtures\\ResultsJob::dispatch('responses');")
    app.start_worker()
    app.wait_for("ConnectionException")
    assert app.notes()[:3] == [[402, "a", 7]] * 3
    assert b"X-Id" in stored_bytes(app) and b"secret" not in stored_bytes(app)


def test_process_result_keeps_its_output(app):
    app.php("Fixtures\\ResultsJob::dispatch('process');")
    app.work()
    assert app.notes() == [[3, "0", "e"]]


def test_unserializable_result_throws_only_when_it_is_used(app):
    app.php("Fixtures\\ResultsJob::dispatch('lazy');")
    app.work()
    assert ['"rows" succeeded' in n and "LazyCollection" in n for n in app.notes()] == [True] * 4
    assert app.failed_jobs() == []


CLOSE_ACCOUNT = r"""
    $user = fn ($name) => App\Models\User::create(['name' => $name, 'email' => $name, 'password' => 'x']);
    Fixtures\CloseAccountJob::dispatch($user('a'), $user('b'));
"""


def test_job_continues_until_it_reads_its_deleted_model(app):
    app.php(CLOSE_ACCOUNT)
    app.start_worker()
    app.wait_for("failed")
    assert app.notes() == [2, "failed"] and "$user is unset" in app.log()


def test_missing_model_deletes_a_job_that_has_not_begun(app):
    app.php(CLOSE_ACCOUNT + "DB::table('users')->delete();")
    app.work()
    assert app.notes() == app.failed_jobs() == []


@pytest.mark.parametrize("database", [None, "sqlite", "postgres"])
def test_encrypted_job_stores_no_plain_values(app, database):
    if database:
        app.use_database(database)
    app.php(
        r"""
        $job = new Fixtures\EncryptedStepsJob();
        DB::transaction(fn () => [Bus::dispatch($job), Queue::signal($job->jobId(), 'early', 'secret 1')]);
        DB::transaction(fn () => [Bus::dispatch(job('other')), Queue::signal($job->jobId(), 'late', 'secret 2')]);
        Queue::connection()->native()->signal($job->jobId(), 'plain', ['laravel:serialized' => 'x']);
        """
    )
    app.start_worker()
    app.wait_for("finished")
    secrets = [f"secret {name}" for name in ("object", "cursor 2", "child", 1, 2)]
    assert [*secrets, {"laravel:serialized": "x"}] in app.notes()
    assert b"secret" not in stored_bytes(app)


def test_preview_of_an_encrypted_job_is_encrypted_in_the_store(app):  # rule S22
    app.php("Fixtures\\EncryptedPreviewJob::dispatch();")
    app.start_worker()
    app.wait_for("finished")
    assert app.notes() == ["secret preview", None, "finished"]
    assert b"laravel:encrypted" in stored_bytes(app) and b"secret" not in stored_bytes(app)


def test_jobs_that_no_worker_runs_have_no_preview(app):
    app.php(
        r"""
        config(['queue.default' => 'sync']);
        Fixtures\EncryptedPreviewJob::dispatch();
        Queue::fake();
        record(Queue::preview('id'));
        """
    )
    assert app.notes() == [None, None, "finished", None]


def test_encrypted_job_continues_after_a_key_rotation(app):
    app.configure({"app.key": "1" * 32})
    app.php(
        r"""
        Bus::dispatch($job = new Fixtures\EncryptedStepsJob());
        array_map(fn ($name) => Queue::signal($job->jobId(), $name, $name), ['early', 'late', 'plain']);
        """
    )
    app.artisan("queue:work", "--once")  # stores a result and a cursor
    assert "finished" not in app.notes()
    app.configure({"app.key": "2" * 32, "app.previous_keys": ["1" * 32]})
    app.start_worker()
    app.wait_for("finished")
    assert [
        "secret object",
        "secret cursor 2",
        "secret child",
        "early",
        "late",
        "plain",
    ] in app.notes()


@pytest.mark.parametrize("after_commit", [False, True])
def test_keyed_signal_in_a_transaction_reports_an_ended_job(app, after_commit):
    if not after_commit:
        app.use_database("sqlite")
    app.configure({"queue.connections.tested.after_commit": after_commit})
    app.php(
        r"""
        $send = fn ($id) => record(Queue::signal($id, 'go', key: 'event'));
        $job = new Fixtures\ResultsJob('process');
        DB::transaction(fn () => [Bus::dispatch($job), $send($job->jobId())]);
        Queue::connection()->native()->cancel($job->jobId());
        DB::transaction(fn () => [$send($job->jobId()), $send('gone')]);
        """
    )
    assert app.notes() == [True, False, False]
