# SPDX-License-Identifier: MIT
"""Helpers for the programs. Only this module knows which of the two workers runs them."""
import functools
import json
import os
import subprocess
import sys
import time
from pathlib import Path
from unittest import SkipTest

import celery

USES_ADAPTER = "JOBQUEUE_DSN" in os.environ
if USES_ADAPTER:
    from jobqueue.celery import Celery
else:
    from celery import Celery

REDIS = os.environ["TEST_REDIS"]
DEADLINE = int(os.environ.get("TEST_DEADLINE", 120))  # only ends a program that hangs


def create_app(**settings):
    app = Celery("project", broker=REDIS)
    # By default, Celery kills a child that needs over four seconds to start.
    app.conf.update({"result_backend": REDIS, "worker_proc_alive_timeout": DEADLINE, **settings})
    return app


class Worker:
    """The worker of the module `application`, whose WORKER holds the arguments of start()."""

    application = process = None

    def start(
        self, queues=None, processes=2, beat=False, before_start=lambda: None, celery_options=()
    ):
        """With celery_options, the adapter also runs through `celery worker`."""
        before_start()
        app = f"--app={self.application.__name__}:app"
        if USES_ADAPTER and not celery_options:
            command = ["jobqueue", "work", app, f"--processes={processes}"]
            command += [f"--queue={queues}"] if queues else []
        else:
            command = ["celery", app, "worker", f"--concurrency={processes}", "--without-mingle"]
            command += [f"--queues={queues}"] if queues else []
            command += ["--beat"] if beat else []
            command += celery_options
        with open("worker.log", "a") as log:
            self.process = subprocess.Popen(
                [sys.executable, "-m", *command], stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def stop(self):
        process, self.process = self.process, None
        if process is None:
            return None
        Path("stopping").touch()
        process.terminate()
        try:
            return process.wait(DEADLINE)
        finally:
            process.kill()
            Path("stopping").unlink()

    def log(self):
        return Path("worker.log").read_text() if Path("worker.log").exists() else ""

    def wait_for_commands(self):
        """Celery's worker receives a revocation asynchronously, but before a later ping."""
        if not USES_ADAPTER:
            wait_until(lambda: self.application.app.control.ping(limit=1))


worker = Worker()


def program(function):
    """Marks a function as a program, which needs a running worker."""

    @functools.wraps(function)
    def run():
        if worker.process is None:
            worker.start(**getattr(worker.application, "WORKER", {}))
        return function()

    return run


def require_celery(*version):
    if celery.VERSION[:2] < version:
        raise SkipTest(f"does not apply to Celery {celery.__version__}")


def wait_until(condition):
    while not (value := condition()):
        assert worker.process is None or worker.process.poll() is None, "the worker exited"
        time.sleep(0.01)
    return value


def ledger(key):
    return Path(f"ledger-{key.encode().hex()}")


def note(key, *values):
    """Appends an entry to a ledger that every process can read."""
    with ledger(key).open("ab", buffering=0) as file:
        file.write(json.dumps(values, default=repr).encode() + b"\n")


def notes(key, at_least=0):
    """Returns the entries of a ledger, once it has enough of them."""
    ledger(key).touch()
    wait_until(lambda: ledger(key).read_text().count("\n") >= at_least)
    return [json.loads(line) for line in ledger(key).read_text().split("\n")[:-1]]


def wait_for_gate(name):
    """Blocks a task until open_gate() is called or the worker is stopped."""
    note(f"waiting {name}")
    wait_until(lambda: notes(f"gate {name}") or Path("stopping").exists())


def wait_for_tasks_at_gate(name, count=1):
    notes(f"waiting {name}", count)


def open_gate(name):
    note(f"gate {name}")


def failure(result):
    """Waits for a result that must not succeed, and returns its state and exception."""
    wait_until(result.ready)
    assert not result.successful(), result.result
    return result.state, type(result.result), result.result.args


def raised(function, *args, **kwargs):
    """Returns the exception that a call must raise."""
    try:
        function(*args, **kwargs)
    except Exception as error:
        return type(error), str(error)
    raise AssertionError(f"{function} did not raise")
