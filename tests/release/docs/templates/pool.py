# SPDX-License-Identifier: MIT
# Template for a sample that starts a worker. It must complete the jobs pushed here.
# tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# JOBQ_DOCS is the path of this directory.
import asyncio, os, sys
import jobqueue
from jobqueue import *

sys.path.insert(0, os.environ["JOBQ_DOCS"])
from application import *

import atexit


def make_thumbnail(job, payload):
    print("thumbnail of", payload["file"])


@task("invoice.send")
def send_invoice(job: Job, invoice: int) -> None:
    print("invoice", invoice)


def check_all_done(master):
    if os.getpid() != master:
        return
    if queue.stats("default").backlog or list(queue.jobs(state="dead")):
        print("assertion failed: all jobs are done")
        os._exit(1)


queue = Queue()
send_invoice.push(queue, invoice=6)
queue.push("thumbnail.make", {"file": "a.jpg"})
atexit.register(check_all_done, os.getpid())
# SAMPLE
