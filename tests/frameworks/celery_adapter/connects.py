# SPDX-License-Identifier: MIT
"""Connects to a service when the worker starts, as code that clears stale locks does."""
import socket

from application import record
from celery.signals import worker_init


@worker_init.connect
def connect(sender, **arguments):
    sender.client = socket.create_connection(sender.app.conf.service)
    record("initialized")
