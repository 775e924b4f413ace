# SPDX-License-Identifier: MIT
# Template for a sample that defines the async task `fetch`.
# tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# JOBQ_DOCS is the path of this directory.
import asyncio, os, sys
import jobqueue
from jobqueue import *

sys.path.insert(0, os.environ["JOBQ_DOCS"])
from application import *

queue = Queue()
# SAMPLE
queue.push("page.fetch", {"url": "a"})
run_all(Worker(queue, tasks=[fetch], processes=0, tries=1, output="quiet"), queue)
