# SPDX-License-Identifier: MIT
# Template for a sample that defines a unit test, which is called at the end.
# tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# JOBQ_DOCS is the path of this directory.
import asyncio, os, sys
import jobqueue
from jobqueue import *
from jobqueue.testing import JobTester

sys.path.insert(0, os.environ["JOBQ_DOCS"])
from application import *


@task("invoice.send", queue="mail")
def send_invoice(job: Job, invoice: int) -> None:
    print("invoice", invoice)


# SAMPLE
with JobTester() as tester:
    next(value for name, value in globals().items() if name.startswith("test_"))(tester)
