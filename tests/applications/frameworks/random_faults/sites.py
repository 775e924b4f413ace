# SPDX-License-Identifier: MIT
"""The test applications of the four frameworks, behind the interface that a trial needs."""
import os
import subprocess
from pathlib import Path
from urllib.parse import urlsplit

import application as laravel_app
import symfony_app
import test_celery_adapter
import test_django
from databases import query
from stores import private_server, with_option

APPS = Path(__file__).resolve().parent / "apps"
ROOT = APPS.parents[4]
PROCESSES = 2
COMMON_KINDS = ["plain", "delayed", "flaky", "doomed"]
TRANSACTIONS = ["committed", "rolledback"]


def install(framework):
    command = ROOT / f"integrations/{framework}/tests/install-app", os.environ["JOBQUEUE_BUILD"]
    return Path(subprocess.check_output(command, text=True).strip())


class Site:
    """An SQL store shares the application's database. Beside Redis, the database is PostgreSQL."""

    queue: str
    kinds: list[str]

    def __init__(self, dsn, directory, cleanup):
        self.dsn, self.enter = dsn, cleanup.enter_context
        self.shares_database = not dsn.startswith("redis:")
        self.database = dsn if self.shares_database else self.enter(private_server("postgres"))
        query(self.database, "CREATE TABLE orders (name VARCHAR(40) PRIMARY KEY)")
        self.set_up(directory)

    def set_up(self, directory):
        raise NotImplementedError

    def start_producer(self, names):
        raise NotImplementedError

    def start_worker(self, lease):
        raise NotImplementedError

    def restart_workers(self, store):
        store.restart_workers()

    def failed_jobs(self, store):
        return store.jobs(state="dead", limit=1000)


class Laravel(Site):
    kinds = [*COMMON_KINDS, *TRANSACTIONS, "once", "unique", "chain", "batch"]

    def set_up(self, directory):
        app = laravel_app.Application(install("laravel"), directory / "app", laravel_app.POOL)
        self.app, self.queue = self.enter(app), app.queue
        app.use_server(self.database)
        app.configure(
            {
                "queue.connections.tested.dsn": None if self.shares_database else self.dsn,
                "jobqueue.pools": {"default": {"connection": "tested", "processes": PROCESSES}},
            }
        )
        app.on_boot(f"require '{APPS}/laravel.php';")
        app.artisan("migrate")

    def start_producer(self, names):
        return self.app.start("trial:produce", *names)

    def start_worker(self, lease):
        # A process that is starting must not find the configuration half written.
        if self.app.config.get("queue.connections.tested.retry_after") != lease:
            self.app.configure({"queue.connections.tested.retry_after": lease})
        return self.app.start("jobqueue:start")

    def restart_workers(self, store):
        self.app.artisan("queue:restart")


class Symfony(Site):
    queue = "async"
    kinds = COMMON_KINDS + TRANSACTIONS
    on_boot = f"require_once '{APPS}/symfony.php'"

    def set_up(self, directory):
        app = symfony_app.Application(install("symfony"), directory / "app", symfony_app.POOL)
        self.app = self.enter(app)
        app.env["TEST_DATABASE_URL"] = self.database
        store = "doctrine://default" if self.shares_database else f"{self.dsn}?after_commit=true"
        app.store = with_option(store, "max_crashes=0")
        app.configure(redeliver_timeout=3600)
        app.console("messenger:setup-transports", self.queue).output()

    def start_producer(self, names):
        code = f"Trial\\produce_messages($this->bus, $this->db, {names})"
        return self.app.console("app:run", code, on_boot=self.on_boot)

    def start_worker(self, lease):
        options = f"--processes={PROCESSES}", f"--lease={lease}"
        return self.app.work(self.queue, *options, on_boot=self.on_boot)

    def restart_workers(self, store):
        self.app.console("messenger:stop-workers").output()

    def failed_jobs(self, store):
        return [*super().failed_jobs(store), *store.jobs(queue="failed", limit=1000)]


class Celery(Site):
    queue = "celery"
    kinds = [*COMMON_KINDS, "once", "chain", "batch"]

    def set_up(self, directory):
        self.log = self.enter((directory / "celery.log").open("a"))
        self.project = test_celery_adapter.Project(directory)
        self.project.settings = {
            "broker": self.dsn,
            "backend": self.enter(private_server("redis")),
            "include": ["celery_tasks"],
            "worker_concurrency": PROCESSES,
        }

    def start_producer(self, names):
        return self.project.start("celery_tasks", *names, stdout=self.log)

    def start_worker(self, lease):
        # By default, a task survives two crashes.
        options = {"lease": lease, "tries": 100, "max_crashes": 0}
        self.project.settings["jobqueue_worker"] = options
        return self.project.start("celery", "-Aapplication", "worker", stdout=self.log)


class Django(Site):
    queue = "default"

    def set_up(self, directory):
        self.kinds = COMMON_KINDS + (TRANSACTIONS if self.shares_database else [])
        url = urlsplit(self.database)
        database = {
            "ENGINE": f"django.db.backends.{url.scheme}",
            "NAME": url.path[1:],
            "HOST": url.hostname,
            "PORT": url.port,
            "USER": url.username,
        }
        self.project = test_django.Project(directory, database)
        self.project.options = {
            "IMPORTS": ["django_jobs"],
            # Crashes use up tries too.
            "TASK_OPTIONS": {
                "django_jobs.work": {"tries": 100},
                "django_jobs.work_with_three_tries": {"tries": 3},
            },
        }
        if not self.shares_database:
            self.project.options["DSN"] = self.dsn
        self.project.manage("migrate")

    def start_producer(self, names):
        code = f"import django_jobs; django_jobs.produce_tasks({names})"
        return self.project.start("shell", "--no-imports", "-c", code)

    def start_worker(self, lease):
        options = f"--processes={PROCESSES}", f"--lease={lease}", "--max-crashes=0", "--backoff=0"
        return self.project.start("jobqueue", "work", *options)
