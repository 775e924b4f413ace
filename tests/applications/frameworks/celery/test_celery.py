# SPDX-License-Identifier: MIT
"""Runs the programs in celery_project/programs/ under Celery's prefork worker and under ours.

Each program returns what it observed, and Celery's observation is the expected value.
test_celery_adapter.py tests the deliberate differences. To compare with another version of Celery,
run this file with an interpreter that has it.
"""
import contextlib
import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[3] / "python-ext/tests"))
from stores import STORES, fresh_store, private_server  # noqa: E402

PROJECT = HERE / "celery_project"
# The module of each application, and the modules whose programs share its worker.
APPLICATIONS = {
    "application": ["definitions", "calls", "retries", "results", "canvas", "chords", "stopping"],
    "programs.polling": ["polling"],
    "programs.lifecycle": ["lifecycle"],
    "programs.configured": ["configured"],
    "programs.inspection": ["inspection"],
    "programs.sentry": ["sentry"],
    "programs.threads": ["threads"],
    "shop.celery": ["django"],
}
PROGRAMS = {
    f"{module}.{name}": application
    for application, modules in APPLICATIONS.items()
    for module in modules
    for name in re.findall(r"@program\ndef (\w+)", (PROJECT / f"programs/{module}.py").read_text())
}
THREAD_PROGRAMS = [name for name in PROGRAMS if name.startswith("threads.")]


class Client:
    """Runs programs in celery_project/client.py, with a store or (for None) with Celery's broker.

    The process and its worker are reused until a program needs another application.
    """

    def __init__(self, store, directories):
        self.store, self.directories = store, directories
        self.application, self.replies = None, {}
        self.resources = contextlib.ExitStack()

    def open(self, application):
        self.stop()
        enter = self.resources.enter_context
        directory = self.directories.mktemp(f"{self.store or 'celery'}-{application}")
        environment = {
            **os.environ,
            "PYTHONPATH": f"{PROJECT}:{os.environ['PYTHONPATH']}",
            "TEST_REDIS": enter(private_server("redis")),
        }
        environment.pop("JOBQUEUE_DSN", None)
        if self.store:
            store = contextlib.contextmanager(fresh_store)(self.store, directory)
            environment["JOBQUEUE_DSN"] = enter(store)
        command = [sys.executable, "-m", "client", application]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        self.process = enter(subprocess.Popen(command, cwd=directory, env=environment, **pipes))
        self.application = application

    def stop(self):
        """Lets the process exit in the background, which takes Celery's worker some seconds."""
        if self.application:
            self.process.stdin.close()
        self.application = None

    def close(self):
        self.resources.close()

    def start(self, program):
        if program not in self.replies:
            if self.application != PROGRAMS[program]:
                self.open(PROGRAMS[program])
            print(program, file=self.process.stdin, flush=True)

    def reply(self, program):
        if program not in self.replies:
            line = self.process.stdout.readline()
            self.replies[program] = json.loads(line) if line else {"error": "the client exited"}
            if "error" in self.replies[program]:
                self.stop()  # the program may have left tasks running
        return self.replies[program]


@pytest.fixture(scope="module")
def reference(tmp_path_factory):
    with contextlib.closing(Client(None, tmp_path_factory)) as client:
        yield client


@pytest.fixture(scope="module", params=STORES)
def adapter(request, tmp_path_factory):
    with contextlib.closing(Client(request.param, tmp_path_factory)) as client:
        yield client


@pytest.mark.parametrize("program", [name for name in PROGRAMS if name not in THREAD_PROGRAMS])
def test_program_behaves_as_under_celery(adapter, reference, program):
    compare(adapter, reference, program)


def compare(adapter, reference, program):
    adapter.start(program)
    reference.start(program)
    actual, expected = adapter.reply(program), reference.reply(program)
    if "skipped" in expected:
        pytest.skip(expected["skipped"])
    for worker, reply in ("Celery", expected), ("the adapter", actual):
        if "error" in reply:
            pytest.fail(f"the program failed under {worker}:\n{reply['error']}", pytrace=False)
    assert actual["observation"] == expected["observation"]
