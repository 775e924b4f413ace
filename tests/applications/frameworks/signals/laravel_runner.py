# SPDX-License-Identifier: MIT
"""Runs queue:work with the database driver, or jobqueue:work, in the Laravel suite's skeleton."""
import functools
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

from runner import BUILD, HERE, ROOT, Runner

sys.path.append(str(HERE.parent))
from recent_php import build_recent_php  # noqa: E402


@functools.cache
def install(version):
    """Returns the application's directory and the command of its PHP."""
    php, extension = os.environ["TEST_PHP_EXECUTABLE"], os.environ["JOBQUEUE_EXTENSION"]
    if version == 13:
        php, extension = build_recent_php()
    env = os.environ | {"LARAVEL_VERSION": str(version), "TEST_PHP_EXECUTABLE": php}
    command = ROOT / "integrations/laravel/tests/install-app", BUILD
    project = Path(subprocess.check_output(command, env=env, text=True).strip())
    return project, [php, f"-dextension={extension}"]


class Laravel12(Runner):
    version = 12

    def prepare(self, job, options):
        self.project, self.php = install(self.version)
        directory = self.directory
        shutil.copy(self.project / "database/database.sqlite", directory / "app.db")
        shutil.copy(HERE / "laravel_app.php", directory / "boot.php")
        ours = {"driver": "jobqueue", "dsn": f"sqlite:{directory}/queue.db"}
        config = {} if self.is_stock else {"queue.default": "ours", "queue.connections.ours": ours}
        (directory / "config.json").write_text(json.dumps(config))
        self.environment["LARAVEL_STORAGE_PATH"] = str(directory)
        self.environment["DB_DATABASE"] = str(directory / "app.db")
        self.artisan("signals:push", job)
        command = "queue:work" if self.is_stock else "jobqueue:work"
        return [*self.php, "artisan", command, "--sleep=0.1", *options]

    def artisan(self, *arguments):
        return self.run(*self.php, "artisan", *arguments)

    def state(self):
        return self.artisan("signals:state")


class Laravel13(Laravel12):
    version = 13
