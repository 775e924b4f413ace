# SPDX-License-Identifier: MIT
"""Loads many objects, as the modules of a large application do."""
import gc
import re
from pathlib import Path

from celery import signals

from application import app, record


class Resource:
    def __init__(self):
        self.itself = self  # only the garbage collector can free it

    def __del__(self):
        record("finalized")


objects = [[number] for number in range(500_000)]
resources = [Resource()]


def kilobytes(field):
    return int(re.search(rf"{field}: +(\d+)", Path("/proc/self/smaps_rollup").read_text())[1])


@app.task(name="collect")
def collect():
    gc.collect()
    return kilobytes("Private_Dirty"), kilobytes("Anonymous")


@signals.worker_shutdown.connect
def release(**_):
    resources.clear()
    gc.collect()
