# SPDX-License-Identifier: MIT
"""What the runners of comparison.py share: the worker's process, the steps and the ledger.

The application finds the test's directory in SIGNALS_DIRECTORY. It appends its notes to the file
`ledger` there, one per line. A job notes "started", and "finished" once the file `gate` exists.
"""
import os
import signal
import subprocess
import time
from contextlib import suppress
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[3]
BUILD = Path(os.environ["JOBQUEUE_BUILD"])
DEADLINE_SECONDS = int(os.environ.get("TEST_DEADLINE", 120))


def eventually(condition):
    deadline = time.monotonic() + DEADLINE_SECONDS
    while not condition() and time.monotonic() < deadline:
        time.sleep(0.2)
    return condition()


def _reset_signals():
    """A test that runs in the background inherits ignored signals, unlike a service."""
    for number in signal.SIGINT, signal.SIGQUIT, signal.SIGHUP:
        signal.signal(number, signal.SIG_DFL)


class Runner:
    """One application with one worker. A subclass adds its framework's own steps as methods."""

    def __init__(self, is_stock, directory, cleanup):
        self.is_stock, self.directory, self.cleanup = is_stock, directory, cleanup
        self.project = directory  # the working directory of commands
        self.environment = os.environ | {"SIGNALS_DIRECTORY": str(directory)}
        self.environment["SIGNALS_SUBPROCESS"] = str(HERE / "subprocess")
        (directory / "ledger").touch()

    def prepare(self, job, options):
        """Pushes the job, and returns the command of a worker that runs one job at a time."""
        raise NotImplementedError

    def state(self):
        """Returns the job's state, as the framework reports it."""
        raise NotImplementedError

    def run(self, *command):
        return subprocess.check_output(
            command, cwd=self.project, env=self.environment, text=True, timeout=DEADLINE_SECONDS
        ).strip()

    def start(self, job, *settings):
        """Each setting is an option of the worker, or a variable as NAME=VALUE."""
        self.environment.update(each.split("=") for each in settings if each[0] != "-")
        self.worker = subprocess.Popen(
            self.prepare(job, [each for each in settings if each[0] == "-"]),
            cwd=self.project,
            env=self.environment | {"PWD": str(self.project)},
            stdin=subprocess.DEVNULL,
            start_new_session=True,
            preexec_fn=_reset_signals,
        )
        self.cleanup.callback(self.worker.wait)
        self.cleanup.callback(self.send, "KILL", "all")
        assert eventually(lambda: "started" in self.notes())

    def notes(self):
        return (self.directory / "ledger").read_text().splitlines()

    def perform(self, step):
        name, *arguments = step.split()
        if name.isupper():
            self.send(name, *arguments)
        else:
            getattr(self, name)(*arguments)

    def send(self, name, target="main"):
        main = self.worker.pid
        session = subprocess.run(["pgrep", "-s", str(main)], capture_output=True).stdout.split()
        others = set(map(int, session)) - {main}
        targets = {"main": [main], "group": [-main], "all": [main, *others], "others": others}
        for pid in targets[target]:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.Signals[f"SIG{name}"])

    def until(self, *words):
        assert eventually(lambda: " ".join(words) in self.notes())

    def open_gate(self):
        (self.directory / "gate").touch()

    def linger(self):
        """Outlasts the default timeout_grace."""
        time.sleep(7)
