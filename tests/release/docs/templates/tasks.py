# SPDX-License-Identifier: MIT
# Template for a sample that declares and pushes the task `send_invoice`.
# tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# JOBQ_DOCS is the path of this directory.
import asyncio, os, sys
import jobqueue
from jobqueue import *

sys.path.insert(0, os.environ["JOBQ_DOCS"])
from application import *

queue = Queue()
# SAMPLE
run_all(Worker(queue, tasks=[send_invoice], processes=0, tries=1, output="quiet"), queue)
