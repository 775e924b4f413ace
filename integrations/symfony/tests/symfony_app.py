# SPDX-License-Identifier: MIT
"""Runs bin/console of the test application, with private databases and queues.

Messages carry the PHP code of their handler (app/src/Script.php). That code and Messenger's events
are reported to the test through a journal file (app/src/Journal.php).
"""
import json
import os
import subprocess
import time

PHP = os.environ.get("TEST_PHP_EXECUTABLE", "php")
DEADLINE_SECONDS = 90

# messenger:consume with the Doctrine transport, the same with the jobqueue transport, and jobqueue:work
STOCK, TRANSPORT, POOL = "stock", "transport", "pool"


def differential(scenario):
    """Makes a test that runs the scenario with each worker.

    The scenario's assertions must hold for all of them. In addition, the bundle must produce the same
    notes, events and return value as the stock transport.
    """

    def test(make_app):
        def observe(worker):
            with make_app(worker) as app:
                return scenario(app), app.journal("note", "event")

        expected = observe(STOCK)
        for worker in TRANSPORT, POOL:
            assert observe(worker) == expected, f"the {worker} worker differs from stock Messenger"

    return test


def wait_until(condition):
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.05)


def php_string(text):
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'"


class Command(subprocess.Popen):
    def __init__(self, arguments, log, **options):
        self.log = log
        with log.open("w") as out:
            super().__init__(arguments, stdin=subprocess.DEVNULL, stdout=out, stderr=out, **options)

    def output(self, status=0):
        """Waits for the command to end, and returns its output with whitespace collapsed."""
        assert self.wait(DEADLINE_SECONDS) == status
        return " ".join(self.log.read_text().split())


class Application:
    def __init__(self, project, directory, worker):
        directory.mkdir()
        self.project, self.directory, self.worker = project, directory, worker
        self.commands = []
        self.store = f"sqlite:{directory}/queue.db"
        self.env = {**os.environ, "TEST_DIRECTORY": str(directory), "COLUMNS": "300"}
        self.configure(redeliver_timeout=3600)

    def __enter__(self):
        return self

    def __exit__(self, *error):
        for command in self.commands:
            command.kill()
            command.wait()
            print(command.args[3:], command.log.read_text())

    def configure(self, redeliver_timeout):
        """Sets the DSN, to which the application appends each transport's queue."""
        stock = self.worker == STOCK
        dsn = "doctrine://messages" if stock else f"jobqueue:{self.store}"
        option = "queue_name" if stock else "queue"
        self.env["TEST_DSN"] = f"{dsn}?redeliver_timeout={redeliver_timeout}&{option}="
        self.env["TEST_FAILURE_DSN"] = self.env["TEST_DSN"] + "failed"

    def console(self, *arguments, on_boot=""):
        extension = f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"
        command = Command(
            [PHP, extension, self.project / "bin/console", "--no-interaction", *arguments],
            self.directory / f"{len(self.commands)}.log",
            env={**self.env, "TEST_ON_BOOT": on_boot},
        )
        self.commands.append(command)
        return command

    def run(self, code):
        """Runs PHP code in the application and returns its result."""
        return json.loads(self.console("app:run", code).output())

    def send(self, *handlers, to="async", stamps=""):
        """Dispatches one message for each piece of handler code, and returns their ids."""
        return self.run(
            f"""return array_map(fn ($code) => (string) $this->bus
                ->dispatch(new Run($code), [new Stamp\\TransportNamesStamp('{to}'), {stamps}])
                ->last(Stamp\\TransportMessageIdStamp::class)->getId(),
                [{", ".join(map(php_string, handlers))}])"""
        )

    def work(self, *arguments, on_boot=""):
        name = "jobqueue:work" if self.worker == POOL else "messenger:consume"
        return self.console(name, "--sleep=0.1", *arguments, on_boot=on_boot)

    def count(self, transport):
        return self.run(f"return $this->transports->get('{transport}')->getMessageCount()")

    def failed_ids(self):
        return self.run(
            """return array_map(fn ($e) => (string) $e->last(Stamp\\TransportMessageIdStamp::class)->getId(),
                [...$this->transports->get('failed')->all()])"""
        )

    def dead_reasons(self):
        return self.run(
            "return array_column($this->transports->get('async')->store->dead(), 'reason')"
        )

    def proceed(self):
        """Unblocks the handlers that have called await()."""
        (self.directory / "proceed").touch()

    def journal(self, *kinds):
        path = self.directory / "journal"
        lines = path.read_text().split("\n")[:-1] if path.exists() else []
        return [value for kind, value in map(json.loads, lines) if kind in kinds]

    def notes(self):
        return self.journal("note")

    def events(self, name):
        return [event[1:] for event in self.journal("event") if event[0] == name]
