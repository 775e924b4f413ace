# SPDX-License-Identifier: MIT
"""A task module of the Celery application that has a native task."""
from application import record
from jobqueue import task

native = task("native")(record)
