# SPDX-License-Identifier: MIT
"""Runs the transaction and failure tests of the Laravel suite on Laravel 13, which needs a newer PHP than Debian 12's.

The PHP of conda-forge has no pdo_mysql, so the tests on MariaDB are left out. The OPcache tests run here too,
because that PHP has OPcache built in.
"""
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = Path(os.environ.get("JOBQUEUE_BUILD", ROOT / "build"))
PHP = BUILD / "frameworks-php"
FILES = "test_isolation.py", "test_transactions.py", "test_dead_jobs.py", "test_retry_commands.py"
FILES += "test_fallback.py", "test_switching.py", "horizon/test_horizon.py"


def test_laravel_13():
    (PHP / ".libs").unlink(missing_ok=True)
    (PHP / ".libs").symlink_to(BUILD / ".libs")
    env = os.environ | {
        "PHPIZE": f"{PHP}/bin/phpize",
        "PHP_CONFIG": f"{PHP}/bin/php-config",
        "TEST_PHP_EXECUTABLE": f"{PHP}/bin/php",
        "JOBQUEUE_EXTENSION": f"{PHP}/php-ext/modules/jobqueue.so",
        "LARAVEL_VERSION": "13",
    }
    subprocess.run([ROOT / "tools/build-php-ext", PHP], env=env, check=True)
    options = "-q", "-p", "no:cacheprovider", "-k", "not mariadb and not autocommit"
    opcache = ROOT / "tests/interop/test_opcache.py"
    subprocess.run([sys.executable, "-m", "pytest", *options, opcache], env=env, check=True)
    tests = ROOT / "integrations/laravel/tests"
    subprocess.run(
        [sys.executable, "-m", "pytest", *options, *FILES], cwd=tests, env=env, check=True
    )
