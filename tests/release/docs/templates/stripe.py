# SPDX-License-Identifier: MIT
# Template with a fake Stripe client that records idempotency keys.
# tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# JOBQ_DOCS is the path of this directory.
import asyncio, os, sys
import jobqueue
from jobqueue import *

sys.path.insert(0, os.environ["JOBQ_DOCS"])
from application import *


class stripe:
    class PaymentIntent:
        keys = []

        @staticmethod
        def create(amount, currency, idempotency_key):
            stripe.PaymentIntent.keys.append(idempotency_key)


# SAMPLE
queue = Queue()
worker = Worker(queue, processes=0, tries=1, output="quiet")
worker.handle("charge", charge)
id = queue.push("charge", {"amount": 5})
run_all(worker, queue)
assert stripe.PaymentIntent.keys == [id]
