# SPDX-License-Identifier: MIT
# Template for a sample that is the body of a handler. The job must complete.
# tests/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# JOBQ_DOCS is the path of this directory.
import asyncio, os, sys
import jobqueue
from jobqueue import *

sys.path.insert(0, os.environ["JOBQ_DOCS"])
from application import *

import psycopg

address = create_database()
queue = Queue()
worker = Worker(queue, processes=0, tries=1, output="quiet")


def handler(job, payload):
    # SAMPLE
    pass


worker.handle("sample", handler)
queue.push("sample", {"id": 1})
run_all(worker, queue)
assert psycopg.connect(address).execute("SELECT count(*) FROM payments").fetchone() == (1,)
