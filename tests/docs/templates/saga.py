# SPDX-License-Identifier: MIT
# Runs the guide's saga for tests/docs/test_saga.py, which describes the files "faults" and "calls".
import json
import os
import signal
from pathlib import Path

from jobqueue import *


def shop(action: str, order: int) -> None:
    earlier_calls = Path("calls").read_text().split().count(action)
    with open("calls", "a") as calls:
        print(action, file=calls)
    match json.loads(Path("faults").read_text()).get(action, [])[earlier_calls:]:
        case ["throw", *_]:
            raise RuntimeError(f"cannot {action}")
        case ["kill", *_]:
            os.kill(os.getpid(), signal.SIGKILL)


# SAMPLE
worker = Worker(Queue(), processes=1, tries=2, backoff=0)
worker.handle("order.place", place_order).run(stop_when_empty=True)
