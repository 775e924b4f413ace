# SPDX-License-Identifier: MIT
"""The application of test_celery_control.py. $LIBRARY names the module that provides its class."""
import importlib
import json
import os
import threading
import time
from pathlib import Path

from celery.exceptions import WorkerShutdown
from celery.worker.control import control_command, inspect_command

app = importlib.import_module(os.environ["LIBRARY"]).Celery(**json.loads(os.environ["SETTINGS"]))
plugins = []
lock = threading.Lock()


def record(text):
    with open("ledger", "a") as ledger:
        print(text, file=ledger)


def wait_for_file(path):
    while not Path(path).exists():
        time.sleep(0.02)


@control_command(args=[("name", str), ("version", int)], signature="<name> <version>")
def load_plugin(state, name, version=1):
    plugins.append([name, version])
    return {"ok": f"{state.hostname} has loaded {name}"}


@inspect_command()
def list_plugins(state):
    return {
        "plugins": plugins,
        "pid": os.getpid(),
        "is_app": state.app is state.consumer.app is app,
    }


@control_command()
def send_note(state, text):
    note.delay(text)


@control_command()
def refuse(state):
    raise OSError("no space")


@control_command()
def leave(state):
    raise WorkerShutdown(0)


@control_command()
def hold_lock(state, until):
    with lock:
        record("locked")
        wait_for_file(until)
        record("unlocked")


@inspect_command()
def conf(state, **_):
    return {"error": "the settings are secret"}


@app.task(name="note")
def note(text):
    with lock:
        record(text)


@app.task(name="read_plugins")
def read_plugins():
    return plugins


@app.task(name="wait")
def wait(path):
    record("started")
    wait_for_file(path)


@app.task(name="be_only", bind=True)
def be_only(self, queue):
    return app.control.cancel_consumer(queue, [self.request.hostname], reply=True, timeout=10)


@app.task(name="be_last", bind=True)
def be_last(self, queue):
    """Stops its worker from taking tasks, as before the machine is shut down."""
    record("started")
    wait_for_file("gate")
    node = self.request.hostname
    return app.control.cancel_consumer(queue, destination=[node], reply=True, timeout=90)
