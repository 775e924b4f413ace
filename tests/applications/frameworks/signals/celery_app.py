# SPDX-License-Identifier: MIT
"""The Celery tasks of cases.py. As a script, it calls the function that its arguments name."""
import ctypes
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from celery import signals
from celery.contrib.abortable import AbortableTask

if "JOBQUEUE_DSN" in os.environ:
    from jobqueue.celery import Celery
else:
    from celery import Celery

ID = "the-task"
app = Celery("celery_app", broker=os.environ["REDIS"], backend=os.environ["REDIS"])
app.conf.worker_proc_alive_timeout = 120
app.conf.worker_soft_shutdown_timeout = float(os.environ.get("SOFT_SHUTDOWN", 0))
app.conf.task_acks_late = "ACKS_LATE" in os.environ


def note(text):
    with open("ledger", "a") as ledger:
        ledger.write(f"{text}\n")


def name_of(number):
    return signal.Signals(number).name.removeprefix("SIG")


def on_signal(number, frame):
    note(f"trapped {name_of(number)}")


def wait_for_gate():
    while not Path("gate").exists():
        time.sleep(0.02)


@signals.worker_shutting_down.connect
def on_shutting_down(sig, how, **_):
    note(f"{how} {sig}")


@signals.task_revoked.connect
def on_revoked(signum, **_):
    note(f"revoked {signum and name_of(signum)}")


@signals.worker_process_init.connect
def on_process_init(**_):
    if "TRAP_AT_INIT" in os.environ:
        signal.signal(signal.SIGTERM, on_signal)


@app.task
def wait(block=wait_for_gate):
    try:
        note("started")
        block()
    except BaseException as error:
        note("SystemExit" if isinstance(error, SystemExit) else type(error).__name__)
        raise
    note("finished")


@app.task
def trap():
    for number in signal.SIGTERM, signal.SIGALRM:
        signal.signal(number, on_signal)
    wait()


@app.task
def alarm():
    signal.alarm(1)
    trap()


@app.task
def cleanup():
    try:
        wait()
    finally:
        wait_for_gate()
        note("finished")


@app.task
def blocked():
    wait(lambda: ctypes.CDLL(None).system(b"until [ -e gate ]; do sleep 0.1; done"))


@app.task(name="celery_app.subprocess")
def run_subprocess():
    subprocess.run(os.environ["SIGNALS_SUBPROCESS"])
    note("finished")


@app.task(base=AbortableTask)
def abortable():
    note("started")
    while not abortable.is_aborted():
        time.sleep(0.1)
    note("aborted")


def push(job):
    app.tasks[f"celery_app.{job}"].apply_async(task_id=ID, stamped_headers=["order"], order=1)


def revoke(signal=None):
    app.control.revoke(ID, terminate=bool(signal), signal=signal)


def revoke_stamped():
    try:
        app.control.revoke_by_stamped_headers({"order": 1}, terminate=True)
    except NotImplementedError:
        note("refused")


def abort():
    abortable.AsyncResult(ID).abort()


if __name__ == "__main__":
    globals()[sys.argv[1]](*sys.argv[2:])
