# SPDX-License-Identifier: MIT
"""What a deletion does with the copies in a failure transport (rule F4)."""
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


def test_the_copy_of_a_deleted_job_can_be_removed(app):
    app.send(FAIL_AFTER_STEP, stamps=TAG)
    app.work_until_empty("async")
    assert "1 deleted" in delete(app, "--tag=user:1")
    assert app.count("failed") == 1
    app.console("messenger:failed:remove", "--all", "--force").output()
    assert app.count("failed") == 0


def test_a_copy_that_has_replaced_its_job_stays(app):
    app.send(FAIL, stamps=TAG)
    app.work_until_empty("async")
    assert "0 deleted" in delete(app, "--tag=user:1")
    assert app.count("failed") == 1


def test_the_copy_in_a_consumed_failure_transport_has_the_tags(pool):
    pool.send(FAIL, to="first", stamps=TAG)
    pool.work_until_empty("first")
    assert pool.count("second") == 1
    delete(pool, "--tag=user:1")
    assert pool.count("second") == 0
