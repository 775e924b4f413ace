# SPDX-License-Identifier: MIT
"""The application of test_celery_settings.py. $LIBRARY names the module that provides its class."""
import importlib
import json
import logging
import os
import signal
import time
from pathlib import Path

from celery import signals

app = importlib.import_module(os.environ["LIBRARY"]).Celery(**json.loads(os.environ["SETTINGS"]))
logging.getLogger().addHandler(logging.FileHandler("root.log"))


@app.task(name="sleep")
def sleep(seconds):
    time.sleep(seconds)
    return os.getpid()


@app.task(name="say")
def say(text):
    with open("ledger", "a") as ledger:
        print(text, file=ledger)
    print(f"printed {text}", flush=True)
    logging.warning("logged %s", text)


@app.task(name="show_request", bind=True)
def show_request(self, *args):
    request = vars(self.request) | {"headers": self.request.headers}
    return {key: value for key, value in request.items() if not key.startswith("_")}


@signals.worker_ready.connect
def greet(**_):
    if greeting := app.conf.get("greeting"):
        print(greeting, flush=True)


@signals.task_postrun.connect
def crash_once_after_success(args, **_):
    if list(args) == ["crash"] and not Path("crashed").exists():
        Path("crashed").touch()
        os.kill(os.getpid(), signal.SIGKILL)
