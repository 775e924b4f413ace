# SPDX-License-Identifier: MIT
# The default template: provides a queue and the application's tables.
# tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# JOBQ_DOCS is the path of this directory.
import asyncio, os, sys
import jobqueue
from jobqueue import *

sys.path.insert(0, os.environ["JOBQ_DOCS"])
from application import *

create_sqlite_tables()
queue = Queue()
doc, n, order, total, amount, account = {"title": "Lamps"}, 8, 8, 120, 5, 1
# SAMPLE
