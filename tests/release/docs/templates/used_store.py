# SPDX-License-Identifier: MIT
"""Uses every part of the store in $JOBQUEUE_DSN, which test_removing.py then removes."""
from jobqueue import Queue, Worker


def ship(job, payload):
    job.step("charge", lambda step: 7)
    job.progress(0.5)
    job.sleep("cool-off", 3600)


def fail(job, payload):
    raise ValueError("no address")


queue = Queue()
queue.migrate()
queue.limit("default", "shop:*", concurrency=1)
queue.set_capacity("default", 100)
queue.schedule("poll", "mail", every=3600)
queue.pause("paused")
queue.push("mail", {"to": 1}, queue="paused")
queue.push("mail", {"to": 2}, group="shop:42", track=True)
queue.push("mail", {"to": 3}, delay=3600, unique="three")
queue.push("fail", tries=1)
order = queue.push("ship")

worker = Worker(queue, processes=1, output="quiet", stop_when_empty=True)
worker.handle("mail", lambda job, payload: None).handle("ship", ship).handle("fail", fail)
assert worker.run() == 0
assert queue.steps(order)
