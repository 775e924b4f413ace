# SPDX-License-Identifier: MIT
"""Rule P2: no DSN's password reaches Sentry. This environment has both Celery and Django."""
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

ERRORS = {
    "invalid_queue": "timout",
    "unavailable_store": "refused",
    "command_line": "relative import",
    "celery_rabbitmq": "cannot select a store",
    "celery_sentinel": "master_name",
    "celery_unavailable_store": "refused",
    "celery_worker": "many",
    "celery_move": "relative import",
    "django_invalid_dsn": "timout",
    "django_mistyped_key": 'unknown option "dsn"',
    "django_database": "read_timeout",
}


@pytest.mark.parametrize("case", ERRORS)
def test_the_event_has_no_password(case):
    event = subprocess.check_output(
        [sys.executable, Path(__file__).with_name("dsn_errors.py"), case],
        env={**os.environ, "DSN": "redis://:swordfish@127.0.0.1:1/0"},
        text=True,
    )
    errors = json.loads(event)["exception"]["values"]
    assert ERRORS[case] in errors[-1]["value"]
    frames = [frame for each in errors for frame in each.get("stacktrace", {}).get("frames", [])]
    assert [(f["module"], f["function"]) for f in frames if "swordfish" in str(f["vars"])] == []
    assert "swordfish" not in event
