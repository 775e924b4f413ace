# SPDX-License-Identifier: MIT
"""An application that loads 100 MB before the fork and 100 MB after it."""
import os

from application import app, record
from celery.signals import worker_process_init

kept = [b"x" * (100 << 20)]
worker_process_init.connect(lambda **_: kept.append(b"x" * (100 << 20)), weak=False)


@app.task(name="leak")
def leak(megabytes):
    kept.append(b"x" * (megabytes << 20))
    record(os.getpid())
