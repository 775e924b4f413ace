# SPDX-License-Identifier: MIT
"""Usage: python -m client APPLICATION

Runs the programs that standard input names, and prints a line of JSON for each.
"""
import importlib
import json
import pprint
import re
import signal
import sys
import traceback
from unittest import SkipTest

from harness import DEADLINE, worker


class DeadlineExceeded(BaseException):
    """Not an Exception, so that a program cannot return it as its observation."""


def interrupt(*_):
    raise DeadlineExceeded


def normalise(observation):
    """Formats an observation. Ids are numbered, so that equal ids stay equal."""
    ids = {}
    return re.sub(
        r"[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}",
        lambda match: ids.setdefault(match[0], f"<id {len(ids) + 1}>"),
        pprint.pformat(observation, width=120),
    )


def run(program):
    module, name = program.split(".")
    signal.alarm(DEADLINE)
    try:
        observation = getattr(importlib.import_module(f"programs.{module}"), name)()
        assert observation, "the program observed nothing"
        return {"observation": normalise(observation)}
    except SkipTest as reason:
        return {"skipped": str(reason)}
    except (Exception, DeadlineExceeded):
        return {"error": f"{traceback.format_exc()}\nThe worker's log:\n{worker.log()[-2000:]}"}
    finally:
        signal.alarm(0)


signal.signal(signal.SIGALRM, interrupt)
worker.application = importlib.import_module(sys.argv[1])
try:
    for line in sys.stdin:
        print(json.dumps(run(line.strip())), flush=True)
finally:
    worker.stop()
