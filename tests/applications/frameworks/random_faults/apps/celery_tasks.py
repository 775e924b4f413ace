# SPDX-License-Identifier: MIT
"""The trial's tasks in celery_adapter/application.py. As a program, it dispatches its arguments."""
import sys

from application import app
from celery import chain, chord
from workload import DELAY_SECONDS, kind_of, members_of, note, perform, produce

REDELIVERED = {"acks_late": True, "reject_on_worker_lost": True}
RETRIED = {"autoretry_for": [ValueError], "max_retries": 2, "default_retry_delay": 0}

work = app.task(perform, name="work", **REDELIVERED, **RETRIED)
work_once = app.task(perform, name="work_once")
callback = app.task(note, name="callback", **REDELIVERED)


def dispatch(name):
    members = [work.si(member) for member in members_of(name)]
    match kind_of(name):
        case "once":
            # Celery repeats a publish whose reply was lost, and so may send the task twice.
            work_once.apply_async([name], retry=False)
        case "delayed":
            work.apply_async([name], countdown=DELAY_SECONDS)
        case "chain":
            chain(members).delay()
        case "batch":
            chord(members, callback.si("callback", name)).delay()
        case _:
            work.delay(name)


if __name__ == "__main__":
    produce(sys.argv[1:], dispatch)
