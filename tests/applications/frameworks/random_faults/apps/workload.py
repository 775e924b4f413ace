# SPDX-License-Identifier: MIT
"""What producers and jobs do in every Python framework. workload.php is the same for PHP."""
import os
import time
import traceback
from pathlib import Path

DELAY_SECONDS = 1


def path(name):
    return Path(os.environ["TRIAL_DIRECTORY"], name)


def note(event, name):
    with path("trial.ledger").open("a") as ledger:
        ledger.write(f"{event} {name} {os.getpid()} {time.time():.6f}\n")


def kind_of(name):
    return name.partition("-")[0]


def members_of(name):
    return [f"{name}.{i}" for i in range(3)] if kind_of(name) in ("chain", "batch") else [name]


def pause():
    time.sleep(0.04)


def wait_for_file(name):
    while not path(name).exists():
        pause()


def produce(names, dispatch):
    for name in names:
        note("sending", name)
        try:
            dispatch(name)
            note("sent", name)
        except Exception:
            note("refused", name)
            traceback.print_exc()
        if kind_of(name) == "held":
            wait_for_file(f"{name}.started")
        pause()


def perform(name):
    note("started", name)
    pause()
    kind = kind_of(name)
    if kind == "held":
        wait_for_file(f"{name}.released")
    if kind == "doomed" or (kind == "flaky" and not path(f"{name}.failed").exists()):
        path(f"{name}.failed").touch()
        raise ValueError("planned failure")
    note("finished", name)
