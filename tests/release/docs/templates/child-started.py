# SPDX-License-Identifier: MIT
# Template for a worker whose children connect to shop.db. It must complete the job pushed here.
import sqlite3
from contextlib import closing

from jobqueue import Queue, Worker

with closing(sqlite3.connect("shop.db")) as connection:
    connection.execute("CREATE TABLE IF NOT EXISTS carts (expired boolean)")
queue = Queue()
queue.push("carts.clean")
# SAMPLE
assert queue.stats("default").backlog == 0 and not list(queue.jobs(state="dead"))
