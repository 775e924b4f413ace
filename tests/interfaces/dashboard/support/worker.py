# SPDX-License-Identifier: MIT
"""The worker of the browser tests. A job's payload says what its handler does:

    fail       raise an error with this message, unless the file named by `unless` exists
    hold       report progress with this note, and run until the job is cancelled
    hang       never return, and never ask whether the job is cancelled
    log        log this line first
    release    release the job in its first run
    allocate   use this many MiB for a second
    crash      kill the process
    steps      run a step and a child job, and return the value of the signal "approved"
    child      call a child job with this payload, in `child_queue` if that is given
    children   call a child job for each of these payloads, which may have keys
    signal     wait a day for this signal
    sleep      sleep for this many seconds in a step
    record     append the job's id to this file
    items      run this many steps, and then one that lasts until the job is cancelled
    preview    publish the text of this file as a preview, until the file is deleted
    order      run two steps with undos, and then "wait", "give up" or hit a "bug"; one undo fails
               until the file named by `unless` exists
    result     return this value
    does       do these things in order, and append their effects to the file named by `ledger`:
               "charge" (a step that is undone by a "refund"), "charge badly" (whose refund fails
               until the file named by `unless` exists), "bug" (which raises until then), "fail",
               "give up", "commit", "wait", "hold", "send ..." (outside a step), or any other step
"""
import logging
import os
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path

from jobqueue import Job, NotRetryable, Queue, Worker


def call_service(message):
    raise ConnectionError(message)


def hold(job):
    while not job.is_cancelled() and not job.is_stopping():
        time.sleep(0.1)


def export(job, payload):
    for _ in range(payload["items"]):
        job.step("item", lambda: None)
    job.step("upload", lambda: hold(job))


def stream(step, path):
    with suppress(FileNotFoundError):
        while True:
            step.preview(Path(path).read_text())
            time.sleep(0.05)


def place_order(job, payload):
    def work():
        time.sleep(0.02)

    def release():
        if not os.path.exists(payload.get("unless", "/")):
            call_service("the warehouse is down")

    job.step("reserve", work, undo=release)
    job.step("charge", work, undo=work)
    if payload["order"] == "bug":
        raise KeyError("address")
    if payload["order"] == "wait":
        job.wait_for("approved")
    job.step("ship", lambda: call_service("no such address"))


def run_order(job, payload):
    def record(effect):
        with open(payload["ledger"], "a") as file:
            print(effect, file=file)

    def require_repair():
        if not os.path.exists(payload["unless"]):
            call_service("the bank is down")

    def give_up():
        raise NotRetryable("out of stock")

    def refund_after_repair():
        require_repair()
        record("refund")

    def charge(undo):
        job.step("charge", lambda: record("charge"), undo=undo)

    actions = {
        "charge": lambda: charge(lambda: record("refund")),
        "charge badly": lambda: charge(refund_after_repair),
        "bug": require_repair,
        "fail": lambda: call_service("no such address"),
        "give up": give_up,
        "commit": job.commit,
        "wait": lambda: job.wait_for("approved"),
        "hold": lambda: job.is_undoing() or hold(job),
    }
    for name in payload["does"]:
        if name in actions:
            actions[name]()
        elif name.startswith("send"):
            record(name)
        else:
            job.step(name, lambda name=name: record(name))


def handle(job: Job, payload):
    payload = payload or {}
    if "log" in payload:
        logging.getLogger("shop").warning(payload["log"])
    if "release" in payload and job.releases == 0:
        return job.release(0)
    if "allocate" in payload:
        memory = b"x" * (payload["allocate"] << 20)
        time.sleep(1)
        return len(memory)
    if "steps" in payload:
        job.step("charge", lambda: {"charge": 2**63 - 1})
        job.call("label", "print", {"result": "label.pdf"})
        return job.wait_for("approved")
    if "child" in payload:
        job.step("prepare", lambda: time.sleep(0.02))
        return job.call(
            "label", "print", payload["child"], queue=payload.get("child_queue", job.queue)
        )
    if "children" in payload:
        children = payload["children"]
        if isinstance(children, dict):
            return job.call_all("labels", {key: ("print", children[key]) for key in children})
        return job.call_all("labels", [("print", child) for child in children])
    if "signal" in payload:
        return job.wait_for(payload["signal"], timeout=86400)
    if "sleep" in payload:
        return job.sleep("cooldown", payload["sleep"])
    if "record" in payload:
        with open(payload["record"], "a") as file:
            print(job.id, file=file)
    if "items" in payload:
        return export(job, payload)
    if "preview" in payload:
        return job.step("stream", stream, payload["preview"])
    if "does" in payload:
        return run_order(job, payload)
    if "order" in payload:
        return place_order(job, payload)
    if "fail" in payload and not os.path.exists(payload.get("unless", "")):
        call_service(payload["fail"])
    if "crash" in payload:
        os.kill(os.getpid(), signal.SIGKILL)
    while "hang" in payload:
        time.sleep(1)
    if "hold" in payload:
        job.progress(40, payload["hold"])
        hold(job)
    return payload.get("result")


logging.getLogger("jobqueue").disabled = True
# The dashboard learns of running jobs from heartbeats, which a shorter lease makes more frequent.
worker = Worker(
    Queue(), processes=2, tries=1, backoff=0, timeout=0, lease=12, drain=0.1, output="quiet"
)
worker.resolver(lambda name: handle)
sys.exit(worker.run(sys.argv[1:]))
