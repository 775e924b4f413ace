# SPDX-License-Identifier: MIT
"""Runs the transaction and failure tests of the Laravel suite on Laravel 13, which needs a newer
PHP than Debian 12's.

The PHP of conda-forge has no pdo_mysql, so the tests on MariaDB are left out. The OPcache tests
run here too, because that PHP has OPcache built in.
"""
import os
import subprocess
import sys

from recent_php import ROOT, build_recent_php

FILES = "test_isolation.py", "test_transactions.py", "test_dead_jobs.py", "test_retry_commands.py"
FILES += "test_fallback.py", "test_switching.py", "horizon/test_horizon.py"
FILES += "test_production_settings.py", "test_holds.py", "test_random_requests.py"
FILES += "test_overlap_locks.py", "test_deleted_jobs.py"


def test_laravel_13():
    php, extension = build_recent_php()
    env = os.environ | {
        "TEST_PHP_EXECUTABLE": php,
        "JOBQUEUE_EXTENSION": extension,
        "LARAVEL_VERSION": "13",
    }
    options = "-q", "-p", "no:cacheprovider", "-k", "not mariadb and not autocommit"
    opcache = ROOT / "tests/applications/interop/test_opcache.py"
    subprocess.run([sys.executable, "-m", "pytest", *options, opcache], env=env, check=True)
    tests = ROOT / "integrations/laravel/tests"
    subprocess.run(
        [sys.executable, "-m", "pytest", *options, *FILES], cwd=tests, env=env, check=True
    )
