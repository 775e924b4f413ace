# SPDX-License-Identifier: MIT
"""Builds a trial for each framework from the fixtures of other suites."""
import os
import sys
from contextlib import ExitStack
from pathlib import Path
from random import Random

import pytest

ROOT = Path(__file__).resolve().parents[4]
sys.path += [
    str(ROOT / directory)
    for directory in (
        "integrations/laravel/tests",
        "integrations/symfony/tests",
        "python-ext/tests",
        "tests/applications/frameworks",
        "tests/applications/frameworks/celery",
        "tests/reliability/failover",
    )
]
import servers  # noqa: E402
from seeds import get_seed  # noqa: E402
from sites import APPS, Celery, Django, Laravel, Symfony  # noqa: E402
from trial import Trial  # noqa: E402

SERVERS = {
    "redis": lambda: servers.Redis("--appendfsync", "always"),
    "postgres": servers.Postgres,
    "mariadb": servers.MariaDB,
}


@pytest.fixture(params=[Laravel, Symfony, Celery, Django])
def trial(request, store, tmp_path, monkeypatch):
    random = Random(f"{get_seed()} {request.node.name}")
    print(f"The ledger and the logs are in {tmp_path}")
    monkeypatch.delenv("JOBQUEUE_DSN", raising=False)
    monkeypatch.setenv("TRIAL_DIRECTORY", str(tmp_path))
    monkeypatch.setenv("PYTHONPATH", str(APPS), prepend=os.pathsep)
    with ExitStack() as cleanup:
        server = SERVERS[store]()
        cleanup.callback(server.control, "remove")
        yield Trial(request.param(server.dsn, tmp_path, cleanup), server, tmp_path, random)
