# SPDX-License-Identifier: MIT
# Template that provides a queue and the application's tables on PostgreSQL.
# tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# JOBQ_DOCS is the path of this directory.
import asyncio, os, sys
import jobqueue
from jobqueue import *

sys.path.insert(0, os.environ["JOBQ_DOCS"])
from application import *

import psycopg

address = create_database()
queue = Queue()
queue.migrate()
order, total = 8, 120
# SAMPLE
assert psycopg.connect(address).execute("SELECT count(*) FROM orders").fetchone() == (2,)
assert queue.stats("default").ready == 1 and queue.find(id) is not None
