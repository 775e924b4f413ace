# SPDX-License-Identifier: MIT
"""The PHP of conda-forge, for Laravel 13."""
import os
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
BUILD = Path(os.environ.get("JOBQUEUE_BUILD", ROOT / "build"))
PHP = BUILD / "frameworks-php"


def build_recent_php():
    """Builds the extension, and returns the paths of PHP and of the extension."""
    subprocess.run(["ln", "-sfn", BUILD / ".libs", PHP / ".libs"], check=True)
    env = os.environ | {"PHPIZE": f"{PHP}/bin/phpize", "PHP_CONFIG": f"{PHP}/bin/php-config"}
    # Several test files may need it at once.
    subprocess.run(["flock", PHP, ROOT / "tools/compile/php-ext", PHP], env=env, check=True)
    return f"{PHP}/bin/php", f"{PHP}/php-ext/modules/jobqueue.so"
