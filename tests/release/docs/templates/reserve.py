# SPDX-License-Identifier: MIT
# Template for a sample that reserves jobs itself. It must complete the jobs pushed here.
# tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# JOBQ_DOCS is the path of this directory.
import asyncio, os, sys
import jobqueue
from jobqueue import *

sys.path.insert(0, os.environ["JOBQ_DOCS"])
from application import *


def deliver(payload):
    pass


queue = Queue()
queue.push("mail.send", {"to": 7}, queue="mail")
queue.push("mail.send", {"to": 8}, queue="mail")
# SAMPLE
assert queue.stats("mail").backlog == 0 and not list(queue.jobs(state="dead"))
