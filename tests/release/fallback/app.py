# SPDX-License-Identifier: MIT
"""The application of test_loading.py. It appends what happens to the file "ledger"."""
import os
import signal
import sys
import time

# Imitates a framework build on macOS, where only sys.executable leads to the virtual environment.
sys.executable = os.environ.get("LAUNCHER", sys.executable)

import jobqueue.console


def record(text):
    with open("ledger", "a") as ledger:
        print(text, file=ledger)


def kill_master(job, _):
    record(os.getpid())
    os.kill(os.getppid(), signal.SIGKILL)
    time.sleep(120)  # longer than the test waits


loaded_by = os.getpid()
queue = jobqueue.Queue()
worker = jobqueue.Worker(queue)
worker.handle("origin", lambda job, _: record("loaded" if loaded_by == os.getpid() else "forked"))
worker.handle("prefix", lambda job, _: record(sys.prefix))
worker.handle("kill_master", kill_master)
if sys.argv[1] == "push":
    queue.push("origin")
if sys.argv[1] == "work":
    sys.exit(jobqueue.console.run(sys.argv, worker))
sys.exit(worker.run(stop_when_empty=True))
