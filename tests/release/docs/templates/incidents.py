# SPDX-License-Identifier: MIT
"""The application that test_runbook.py operates. Its jobs fail while the file "broken" exists."""
import logging
import sys
import time
from pathlib import Path

from jobqueue import Queue, Worker

log = logging.getLogger("shop")


def wait_for_supplier(job, payload):
    log.warning("calling the supplier")
    Path("started").touch()
    time.sleep(600)


def load_all_rows(job, payload):
    rows = b"x" * 150_000_000
    time.sleep(600)
    return rows


def call(job, payload):
    log.warning("sending to %s", payload)
    if Path("broken").exists():
        raise TypeError("no address")


logging.basicConfig()
worker = Worker(Queue(), processes=2, max_memory=100, output="quiet", drain=0.1, lease=9)
worker.handle("hang", wait_for_supplier).handle("report", load_all_rows)
worker.handle("supplier.sync", call).handle("invoice.send", call)
worker.handle("other", lambda job, payload: None)
sys.exit(worker.run())
