# SPDX-License-Identifier: MIT
# Template for a sample that defines the handler book_invoice, which writes to the queue's database.
import os, sys
from jobqueue import Queue, Worker

sys.path.insert(0, os.environ["JOBQ_DOCS"])
from application import create_database, run_all

import psycopg

address = create_database()
# SAMPLE
queue = Queue()
worker = Worker(queue, processes=0, tries=1, output="quiet")
worker.handle("invoice.book", book_invoice)
queue.push("invoice.book", {"number": 7, "amount": 120})
run_all(worker, queue)
assert psycopg.connect(address).execute("SELECT sum(amount) FROM ledger").fetchone() == (120,)
