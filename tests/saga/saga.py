# SPDX-License-Identifier: MIT
"""The saga for the orders of saga_cases.py. book(row, fault) is the application's transaction."""
import os
import signal
import time
from pathlib import Path

from jobqueue import Queue, StepFailed


def place_order(job, order, book):
    undo = []
    try:
        run_step(job, order, book, "reserve")
        undo.append("release")
        run_step(job, order, book, "charge")
        undo.append("refund")
        if order["waits"]:
            job.wait_for("approved")
        run_step(job, order, book, "ship")
    except StepFailed:
        for action in reversed(undo):
            run_step(job, order, book, action)
        raise


def undo_cancelled(queue, name, book):
    for job in queue.dead(name=name, reason="cancelled"):
        done = {step.name: step.value for step in queue.steps(job.id) if step.state == "done"}
        for step, action in ("charge", "refund"), ("reserve", "release"):
            if step in done and action not in done and "ship" not in done:
                book(f"{done[step]} {action}", lambda: None)
        queue.forget(job.id)


def run_step(job, order, book, action):
    earlier_starts = Path(order["starts"]).read_text().split().count(action)
    fault = next(iter(order["faults"].get(action, [])[earlier_starts:]), "")

    def function():
        with open(order["starts"], "a") as starts:
            print(action, file=starts)
        book(f"{order['name']} {action}", lambda: inject(job, order, fault))
        return order["name"]

    # Only a try that hangs has a short timeout, so that a slow machine fails no other.
    timeout = 0.25 if fault == "hang" else None
    job.using(tries=order["tries"], backoff=0, timeout=timeout).step(action, function)


def inject(job, order, fault):
    if "cancel" in fault:
        with Queue(order["dsn"]) as queue:
            queue.cancel(job.id)
        while not job.is_cancelled():
            time.sleep(0.02)
    if "throw" in fault:
        raise RuntimeError("refused")
    if "crash" in fault:
        os.kill(os.getpid(), signal.SIGKILL)
    while fault == "hang":
        time.sleep(1)
