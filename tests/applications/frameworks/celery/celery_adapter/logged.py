# SPDX-License-Identifier: MIT
"""The tasks and the redacting JSON log of test_celery_logging.py."""
import json
import logging.config
import os
import time

import jobqueue
from celery import bootsteps, signals
from either import app

CARD = "4242-4242"
app.conf.include = [__name__]  # for the native task


class Redacting(logging.Formatter):
    first_pid = None  # of the process that wrote the first record

    def format(self, record):
        Redacting.first_pid = Redacting.first_pid or os.getpid()
        text = super().format(record).replace(CARD, "[card]")
        return json.dumps([record.name, record.levelname, text])


@signals.setup_logging.connect
def configure(loglevel, **_):
    """Names only Celery's logger, which disables the others."""
    logging.config.dictConfig(
        {
            "version": 1,
            "formatters": {"json": {"()": Redacting}},
            "handlers": {
                "file": {"class": "logging.FileHandler", "filename": "log", "formatter": "json"}
            },
            "loggers": {"celery": {"handlers": ["file"], "level": loglevel, "propagate": False}},
        }
    )


@app.task(name="charge", autoretry_for=(ValueError,), max_retries=1, default_retry_delay=0)
def charge():
    raise ValueError(f"declined: {CARD}")


@app.task(name="has_inherited_used_log")
def has_inherited_used_log():
    return Redacting.first_pid not in (None, os.getpid())


@app.task(name="hang")
def hang():
    open("started", "w").close()
    time.sleep(90)


@jobqueue.task(name="native", tries=1)
def native():
    raise ValueError(f"declined: {CARD}")


class BrokenStep(bootsteps.StartStopStep):
    def start(self, worker):
        raise ValueError(f"declined: {CARD}")


if app.conf.get("has_broken_step"):
    app.steps["worker"].add(BrokenStep)
