# SPDX-License-Identifier: MIT
"""A deletion inside the application removes the job's copy from the failure transport (rule F4)."""
import sqlite3
from contextlib import closing

import pytest

FAIL = "throw new Exception\\UnrecoverableMessageHandlingException('no')"
FAIL_AFTER_STEP = f"$this->steps->step('a', fn () => 1); {FAIL}"
TAG = "new JobOptions(tags: ['user:1'])"


@pytest.fixture
def app(pool):
    pool.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
    return pool


def delete(app, *options):
    return app.console("jobqueue", "delete", "--state=any", "--force", *options).output()


def test_only_the_copies_of_the_deleted_jobs_are_removed(app):
    app.send(f"""$this->steps->call('child', new Run("{FAIL}"))""", stamps=TAG)
    app.send(FAIL_AFTER_STEP)
    app.work_until_empty("async")
    delete(app, "--tag=user:1", "--dry-run")
    assert app.count("failed") == 3
    delete(app, "--tag=user:1")
    assert app.count("failed") == 1


def test_a_copy_that_has_replaced_its_job_stays(app):
    app.send(FAIL, stamps=TAG)
    app.work_until_empty("async")
    assert "0 deleted" in delete(app, "--tag=user:1")
    assert app.count("failed") == 1


def test_a_failed_message_whose_class_is_gone_stays(app):
    [id, _] = app.send(FAIL_AFTER_STEP, FAIL)
    app.work_until_empty("async")
    with closing(sqlite3.connect(app.directory / "messages.db")) as db, db:
        db.execute(r"UPDATE messenger_messages SET body = replace(body, 'App\\Run', 'App\\Old')")
    assert "__PHP_Incomplete_Class" in app.console("messenger:failed:show").output()
    delete(app, id)
    assert app.count("failed") == 1


def test_the_copy_in_a_consumed_failure_transport_has_the_tags(pool):
    pool.send(FAIL, to="first", stamps=TAG)
    pool.work_until_empty("first")
    assert pool.count("second") == 1
    delete(pool, "--tag=user:1")
    assert pool.count("second") == 0
