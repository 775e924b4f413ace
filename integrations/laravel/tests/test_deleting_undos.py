# SPDX-License-Identifier: MIT
"""Laravel's commands neither delete nor hide a job with pending undos (rule F7)."""
import pytest
from application import DRIVER
from test_undo import ID, STORE, THROW, saga


def assert_refused(app, *command):
    assert "pending undos" in app.start(*command).output(status=1)


def test_failed_job_stays_listed(make_app):
    with make_app(DRIVER) as app:
        list_ids = "echo implode(' ', app('queue.failer')->ids());"
        app.php(f"Queue::push({saga(THROW)});")
        app.work()
        [failed_id] = app.php(list_ids).split()
        app.php(f"Queue::push(job('other', fn () => {THROW}, tries: 1));")
        app.work()
        assert_refused(app, "queue:forget", failed_id)
        assert len(app.php(list_ids).split()) == 2
        assert_refused(app, "queue:flush")
        assert_refused(app, "queue:prune-failed", "--hours=-1")
        assert_refused(app, "jobqueue", "delete", "--state=any", "--search=no", "--force")
        assert app.php(list_ids) == failed_id
        assert app.php(f"echo count({STORE}->jobs(Queue::getQueue(), 'dead'));") == "1"

        app.php(f"{STORE}->retry({ID});")
        assert_refused(app, "queue:clear", "--force")
        assert app.php(f"echo {STORE}->clear(Queue::getQueue(), withoutUndo: true);") == "1"
