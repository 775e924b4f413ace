# SPDX-License-Identifier: MIT
"""Fixtures shared by the Laravel and Symfony suites.

Each suite has an install-app script, and a conftest.py that provides `application_class`.
"""
import os
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parent.parent


@pytest.fixture(scope="module")
def project(request):
    """The directory of the suite's application, with the integration installed."""
    build = os.environ.get("JOBQUEUE_BUILD", ROOT / "build")
    installer = request.path.with_name("install-app")
    return Path(subprocess.check_output([installer, build], text=True).strip())


@pytest.fixture
def make_app(application_class, project, tmp_path):
    """A function that creates an application with the given kind of worker, such as "pool"."""
    return lambda worker: application_class(project, tmp_path / worker, worker)


@pytest.fixture
def pool(make_app):
    """An application whose worker is jobqueue:work."""
    with make_app("pool") as app:
        yield app


@pytest.fixture
def override_problems(request, project):
    """The adapter's overrides that would break if the framework added an optional parameter."""
    php = os.environ.get("TEST_PHP_EXECUTABLE", "php")
    extension = f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"
    script = ROOT / "integrations/overrides.php", project, request.path.parents[1] / "src"
    return subprocess.check_output([php, extension, *script], text=True).splitlines()
