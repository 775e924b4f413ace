# SPDX-License-Identifier: MIT
"""Maintains the files of the usual readiness and liveness probes."""
import os
from pathlib import Path

from application import app
from celery import bootsteps, signals


@signals.worker_ready.connect
def on_ready(**_):
    Path("ready").write_text(str(os.getpid()))


@signals.worker_shutdown.connect
def on_shutdown(**_):
    Path("ready").unlink()


@signals.heartbeat_sent.connect
def on_heartbeat(**_):
    Path("heartbeat").touch()


class Probe(bootsteps.StartStopStep):
    requires = {"celery.worker.components:Timer"}

    def start(self, worker):
        if app.conf.get("probe_fails"):
            raise RuntimeError("the probe cannot start")
        worker.timer.call_repeatedly(0.1, Path("timer").touch)


class Setup(bootsteps.Step):
    """Like django-structlog's step. Celery's signals hold only a weak reference to it."""

    def __init__(self, worker, **options):
        signals.task_prerun.connect(self.on_task)

    def on_task(self, **_):
        Path("received").touch()


app.steps["worker"] |= {Probe, Setup}
