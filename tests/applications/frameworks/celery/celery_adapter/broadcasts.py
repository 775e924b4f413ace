# SPDX-License-Identifier: MIT
"""Declares broadcast queues, to which nothing is sent."""
from kombu import Queue
from kombu.common import Broadcast

from application import app

app.conf.task_queues = Queue("celery"), Broadcast("all"), Broadcast("named", "named")
