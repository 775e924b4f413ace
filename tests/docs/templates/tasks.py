# SPDX-License-Identifier: MIT
# Template for a sample that declares and pushes the task `send_invoice`.
import asyncio, os, sys
import jobqueue
from jobqueue import *

sys.path.insert(0, os.environ["JOBQ_DOCS"])
from application import *

queue = Queue()
# SAMPLE
run_all(Worker(queue, tasks=[send_invoice], processes=0, tries=1, output="quiet"), queue)
