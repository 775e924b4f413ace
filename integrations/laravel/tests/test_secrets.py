# SPDX-License-Identifier: MIT
"""What the application hides stays hidden."""
import json

import pytest
from application import DRIVER, POOL


@pytest.mark.parametrize("worker, failer", [(DRIVER, "database-uuids"), (POOL, "jobqueue")])
def test_a_revealed_secret_is_masked_in_the_failed_job(make_app, monkeypatch, worker, failer):
    """Rule P3."""
    monkeypatch.setenv("JOBQUEUE_KEYS", "A" * 43 + "=")
    with make_app(worker) as app:
        app.configure({"queue.failed.driver": failer})
        app.php(r"dispatch(new Fixtures\SecretJob(JobQueue\Secret::of('swordfish')));")
        app.work()
        stored = app.php(
            "echo json_encode([app('queue.failer')->all(), Queue::connection()->native()->dead()]);"
        )
        assert json.loads(stored)[0][0]["exception"].startswith("RuntimeException: key=*** in ")
        assert "swordfish" not in stored
