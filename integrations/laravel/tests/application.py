# SPDX-License-Identifier: MIT
"""Runs artisan in a fresh Laravel application, with private storage, databases and queues.

The PHP code reports to the test through a ledger file, which holds notes (values passed to
record()), queue events and reported exceptions. fixtures/functions.php has the helpers that it
calls, such as job().
"""
import json
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
import time
import uuid
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parents[3] / "tests/support/databases"))
from sql_servers import run_on_server  # noqa: E402

VERSION = int(os.environ.get("LARAVEL_VERSION", 12))
STORE = os.environ.get("LARAVEL_STORE", "sqlite")
DEADLINE_SECONDS = 90

# queue:work with the database driver, queue:work with the jobqueue driver, and jobqueue:work
STOCK, DRIVER, POOL = "stock", "driver", "pool"

RECORD_EVENTS = r"""
Event::listen('Illuminate\Queue\Events\*', fn ($name) => record(class_basename($name), 'event'));
app(Illuminate\Contracts\Debug\ExceptionHandler::class)
    ->reportable(fn (Throwable $e) => record($e::class, 'reported'));
"""


def differential(scenario):
    """Makes a test that runs the scenario with each worker.

    The scenario's assertions must hold for all of them. In addition, the integration must produce the
    same trace and the same return value as the stock driver.
    """

    def test(make_app):
        def observe(worker):
            with make_app(worker) as app:
                return {"returned": scenario(app), **app.trace()}

        expected = observe(STOCK)
        for worker in DRIVER, POOL:
            assert observe(worker) == expected, f"the {worker} worker differs from stock Laravel"

    return test


def wait_until(condition, description):
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {description}"
        time.sleep(0.05)


class Command(subprocess.Popen):
    def __init__(self, arguments, log, **options):
        self.log = log
        with log.open("w") as out:
            options = {"stdout": out, "stderr": out} | options
            super().__init__(arguments, stdin=subprocess.DEVNULL, **options)

    def status(self):
        return self.wait(DEADLINE_SECONDS)

    def signal_all(self, number):
        """Sends a signal to the process and its descendants, whatever their process groups."""
        pids = [self.pid]
        for pid in pids:
            for children in Path(f"/proc/{pid}/task").glob("*/children"):
                pids += map(int, children.read_text().split())
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, number)

    def kill_all(self):
        """Kills a whole worker, so that none of its processes sees another one end."""
        self.signal_all(signal.SIGSTOP)
        self.signal_all(signal.SIGKILL)
        self.status()

    def output(self, status=0):
        assert self.status() == status
        return self.log.read_text()


class Application:
    def __init__(self, skeleton, storage, worker):
        self.skeleton, self.storage, self.worker = skeleton, storage, worker
        self.queue = f"q{uuid.uuid4().hex}"
        self.commands = []
        self.cleanups = ExitStack()
        self.extension = os.environ["JOBQUEUE_EXTENSION"]
        self.opcache = [
            "opcache.enable_cli=1",
            "opcache.file_cache_only=1",
            f"opcache.file_cache={skeleton}/opcache",
        ]
        for directory in "logs", "framework/cache", "framework/views":
            (storage / directory).mkdir(parents=True)
        (skeleton / "opcache").mkdir(exist_ok=True)
        (storage / "ledger").touch()
        for database in "app.db", "stock.db":
            shutil.copy(skeleton / "database/database.sqlite", storage / database)
        self.query("CREATE TABLE entries (value TEXT)")
        self.config = {
            "database.connections.sqlite.synchronous": "off",
            "database.connections.stock": {"driver": "sqlite", "database": f"{storage}/stock.db"},
            "queue.default": "tested",
            "queue.connections.tested": {"queue": self.queue, "retry_after": 600, **self._driver()},
        }
        self.configure({})
        self.on_boot("")

    def _driver(self):
        if self.worker == STOCK:
            return {"driver": "database", "connection": "stock", "table": "jobs"}
        if STORE == "sqlite":
            return {"driver": "jobqueue", "dsn": f"sqlite:{self.storage}/queue.db"}
        return {"driver": "jobqueue", "dsn": os.environ[f"JOBQUEUE_TEST_{STORE.upper()}"]}

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        for command in self.commands:
            command.kill()
            command.wait()
            print(f"{self.worker} {command.log.name}:", command.log.read_text()[-1500:].strip())
        print(f"{self.worker} notes:", self.notes())
        self.cleanups.close()

    def configure(self, settings):
        self.config.update(settings)
        (self.storage / "config.json").write_text(json.dumps(self.config))

    def create_database(self, server):
        """Creates an empty database on a test server until the test ends, and returns its URL."""
        url = os.environ.get(f"JOBQUEUE_TEST_{server.upper()}") or pytest.skip(f"needs {server}")
        name = f"laravel_{uuid.uuid4().hex}"
        run_on_server(url, f"CREATE DATABASE {name}")
        force = "WITH (FORCE)" if server == "postgres" else ""
        self.cleanups.callback(run_on_server, url, f"DROP DATABASE {name} {force}")
        return f"{url.rpartition('/')[0]}/{name}"

    def use_database(self, database):
        """Makes a database of this kind both the application's and the store. Returns its DSN."""
        dsn = f"sqlite:{self.storage}/app.db"
        if database != "sqlite":
            dsn = self.create_database(database)
            self.use_server(dsn)
        self.configure({"queue.connections.tested.dsn": dsn})
        if database != "sqlite":
            self.artisan("migrate")
        return dsn

    def use_server(self, url):
        """Keeps the application's own tables in the database with this URL."""
        self.configure(
            {
                "database.default": "server",
                "database.connections.server": {"url": url, "prefix": ""},
                "queue.failed.database": "server",
                "queue.batching.database": "server",
            }
        )

    def redeliver_soon(self):
        self.configure({"queue.connections.tested.retry_after": 3})

    def on_boot(self, code):
        """Sets PHP code that runs in a service provider's boot()."""
        (self.storage / "boot.php").write_text(f"<?php {RECORD_EVENTS}{code}")

    def start(self, *arguments, **streams):
        return self.start_php("artisan", *arguments, name=arguments[0], **streams)

    def start_php(self, *arguments, name, **streams):
        # The file cache depends on the extensions.
        settings = [f"extension={self.extension}", *self.opcache] if self.extension else []
        php = [os.environ.get("TEST_PHP_EXECUTABLE", "php"), *(f"-d{s}" for s in settings)]
        env = {"LARAVEL_STORAGE_PATH": str(self.storage), "DB_DATABASE": f"{self.storage}/app.db"}
        env["PWD"] = str(self.skeleton)
        log = self.storage / f"{len(self.commands)}-{name}.log"
        self.commands.append(
            Command([*php, *arguments], log, cwd=self.skeleton, env=os.environ | env, **streams)
        )
        return self.commands[-1]

    def artisan(self, *arguments):
        return self.start(*arguments).output()

    def php(self, code):
        """Runs PHP code. Each queued closure needs a line of its own to be serialized."""
        script = self.storage / f"{len(self.commands)}.php"
        script.write_text(f"<?php\n{code}")
        return self.artisan("script", script)

    def start_worker(self, *options, **streams):
        command = "jobqueue:work" if self.worker == POOL else "queue:work"
        return self.start(command, "--sleep=0.1", *options, **streams)

    def work(self, *options):
        return self.start_worker("--stop-when-empty", *options).output()

    def supervise(self, *options):
        """Restarts the worker, like a process supervisor, until no job is left."""

        def finished():
            self.start_worker("--stop-when-empty", *options).status()
            if self.php("echo Queue::size();") == "0":
                return True
            time.sleep(1)

        wait_until(finished, "an empty queue")

    def open_gate(self):
        """Unblocks the jobs that are in wait_for_gate()."""
        (self.storage / "gate").touch()

    def _ledger(self):
        complete_lines = (self.storage / "ledger").read_text().split("\n")[:-1]
        return [json.loads(line) for line in complete_lines]

    def notes(self):
        return [value for kind, value in self._ledger() if kind == "note"]

    def events(self):
        return [value for kind, value in self._ledger() if kind == "event"]

    def wait_for(self, note):
        wait_until(lambda: note in self.notes(), repr(note))

    def wait_for_loops(self, count):
        target = self.events().count("Looping") + count
        wait_until(lambda: self.events().count("Looping") >= target, "the worker to loop")

    def query(self, sql, file="app.db"):
        with closing(sqlite3.connect(self.storage / file, timeout=DEADLINE_SECONDS)) as db:
            return [row[0] for row in db.execute(sql)]

    def log(self):
        path = self.storage / "logs/laravel.log"
        return path.read_text() if path.exists() else ""

    def entries(self):
        return self.query("SELECT value FROM entries")

    def failed_jobs(self):
        exceptions = self.query("SELECT exception FROM failed_jobs")
        return [exception.split()[0].rstrip(":").split("\\")[-1] for exception in exceptions]

    def trace(self):
        """What the application observed, in order.

        Events of the polling loop are left out because their number depends on timing, and events
        of dispatching because stock drivers disagree on whether bulk() raises them.
        """
        ignored = ("Looping", "JobPopping", "Worker", "JobQueue", "Queue")
        ledger = [e for e in self._ledger() if not (e[0] == "event" and e[1].startswith(ignored))]
        return {"ledger": ledger, "failed_jobs": self.failed_jobs(), "entries": self.entries()}
