# SPDX-License-Identifier: MIT
"""Runs `celery worker` on Redis, with or without the adapter."""
import json
import shutil
import sys

from runner import HERE, ROOT, Runner

sys.path.append(str(ROOT / "python-ext/tests"))
from stores import private_server  # noqa: E402

PROGRAMS = ROOT / "build/frameworks-django52/bin"


class Celery(Runner):
    def prepare(self, job, options):
        shutil.copy(HERE / "celery_app.py", self.project)
        self.environment["REDIS"] = self.cleanup.enter_context(private_server("redis"))
        self.environment.pop("JOBQUEUE_DSN", None)
        if not self.is_stock:
            self.environment["JOBQUEUE_DSN"] = f"sqlite:{self.directory}/queue.db"
        self.call("push", job)
        options += "--concurrency=1", "--without-mingle"
        return [PROGRAMS / "celery", "--app=celery_app", "worker", *options]

    def call(self, *arguments):
        return self.run(PROGRAMS / "python", "celery_app.py", *arguments)

    def terminate(self, signal):
        self.call("revoke", signal)

    def state(self):
        server = self.environment["REDIS"]
        result = self.run("redis-cli", "-u", server, "get", "celery-task-meta-the-task")
        return json.loads(result)["status"] if result else "PENDING"
