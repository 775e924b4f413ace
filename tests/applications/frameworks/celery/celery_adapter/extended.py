# SPDX-License-Identifier: MIT
"""Adds a pool and a native task to the Celery application's worker."""
from application import app, record
from jobqueue import task

worker = app.create_worker().register(task("native")(record))
worker.pools({"main": {"queues": ["celery"], "processes": 3}})
