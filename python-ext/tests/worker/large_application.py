# SPDX-License-Identifier: MIT
"""The application of test_startup.py. $AT_LOAD lists what it does while it loads."""
import os
import socket
import sqlite3
from typing import Any

from jobqueue import Job, Queue, Worker

actions = os.environ["AT_LOAD"].split()
kept: list[Any] = []
if "allocate" in actions:
    kept.append(b"x" * (40 << 20))
if "listen" in actions:
    kept.append(socket.create_server("metrics.sock", family=socket.AF_UNIX))
if "connect" in actions:
    kept.append(socket.create_connection(("127.0.0.1", int(os.environ["SERVICE_PORT"]))))
if "query" in actions:
    kept.append(sqlite3.connect("app.db").execute("CREATE TABLE IF NOT EXISTS t (n)"))


def leak(job: Job, megabytes: int) -> None:
    kept.append(b"x" * (megabytes << 20))
    print("ran in", os.getpid())


worker = Worker(Queue(), processes=1).handle("leak", leak)
