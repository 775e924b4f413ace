# SPDX-License-Identifier: MIT
"""PHPStan finds no errors in the bundle."""
import subprocess
from pathlib import Path

from symfony_app import PHP


def test_phpstan(project, tmp_path):
    configuration = Path(__file__).resolve().parents[1] / "phpstan.neon"
    options = ["--no-progress", "--error-format=raw", "--memory-limit=1G", "-c", configuration]
    command = [PHP, f"-dsys_temp_dir={tmp_path}", "vendor/bin/phpstan", "analyse", *options]
    assert subprocess.run(command, cwd=project).returncode == 0
