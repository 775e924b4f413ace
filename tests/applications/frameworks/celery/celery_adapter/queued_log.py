# SPDX-License-Identifier: MIT
"""Sends the children's log records to a thread of the main process."""
import atexit
import logging.handlers
import multiprocessing

from application import app

records = multiprocessing.Queue()
listener = logging.handlers.QueueListener(records, logging.FileHandler("ledger"))
listener.start()
atexit.register(listener.stop)

audit = logging.getLogger("audit")
audit.propagate = False
audit.addHandler(logging.handlers.QueueHandler(records))
audit.warning("loaded")  # starts the queue's thread, which a fork does not copy


@app.task(name="write_records")
def write_records(count):
    for _ in range(count):
        audit.warning("x" * 1000)
