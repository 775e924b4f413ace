# SPDX-License-Identifier: MIT
"""Runs messenger:consume on Doctrine, or jobqueue:work, in the Symfony suite's application."""
import os
import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

from runner import BUILD, HERE, ROOT, Runner


class Symfony(Runner):
    def prepare(self, job, options):
        install = ROOT / "integrations/symfony/tests/install-app", BUILD
        self.project = Path(subprocess.check_output(install, text=True).strip())
        extension = f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"
        self.command = os.environ.get("TEST_PHP_EXECUTABLE", "php"), extension, "bin/console"
        self.data = self.directory / "app"  # the application has a ledger of its own
        self.data.mkdir()
        dsn = "doctrine://messages" if self.is_stock else f"jobqueue:sqlite:{self.data}/messages.db"
        self.environment.update(
            TEST_DIRECTORY=str(self.data),
            TEST_DATABASE_URL="sqlite:///:memory:",
            TEST_DSN=f"{dsn}?queue_name=",
            TEST_FAILURE_DSN=f"{dsn}?queue_name=failed",
            TEST_ON_BOOT=f"require '{HERE}/symfony_app.php'",
        )
        self.console("app:run", f"$this->bus->dispatch(new Run('SignalledJob::run(\"{job}\")'))")
        name = "messenger:consume" if self.is_stock else "jobqueue:work"
        transports = self.environment.get("TRANSPORTS", "async").split("+")
        return [*self.command, name, *transports, "--sleep=0.1", *options]

    def console(self, *arguments):
        return self.run(*self.command, *arguments)

    def state(self):
        """Reads the table, because messenger:stats does not count a message that was delivered."""
        query = "SELECT 1 FROM jobqueue_jobs WHERE state != 'done'"
        if self.is_stock:
            query = "SELECT 1 FROM messenger_messages"
        with closing(sqlite3.connect(self.data / "messages.db", timeout=60)) as database:
            return "queued" if database.execute(query).fetchall() else "done"
