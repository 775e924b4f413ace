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
    assert ["[rows] succeeded" in n and "LazyCollection" in n for n in app.notes()] == [True] * 4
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
