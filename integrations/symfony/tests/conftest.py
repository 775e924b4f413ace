# SPDX-License-Identifier: MIT
"""Fixtures of the Symfony suite."""
import os
import subprocess
from pathlib import Path

import pytest

HERE = Path(__file__).resolve().parent
pytest.register_assert_rewrite("symfony_app")

from symfony_app import POOL, Application  # noqa: E402


@pytest.fixture(scope="session")
def project():
    """The directory in which the application in app/ is installed."""
    build = os.environ.get("JOBQUEUE_BUILD", HERE.parents[2] / "build")
    return Path(subprocess.check_output([HERE / "install-app", build], text=True).strip())


@pytest.fixture
def make_app(project, tmp_path):
    return lambda worker: Application(project, tmp_path / worker, worker)


@pytest.fixture
def pool(make_app):
    """An application whose worker is jobqueue:work."""
    with make_app(POOL) as app:
        yield app


def pytest_configure(config):
    config.addinivalue_line("markers", "slow: omitted by plain ./dev test")
