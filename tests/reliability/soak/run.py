# SPDX-License-Identifier: MIT
"""Runs all features on every store with occasional kills, and checks for losses and leaks."""

import argparse
import json
import os
import random
import signal
import subprocess
import sys
import time
from pathlib import Path

from paths import HERE, ROOT
from seeds import get_seed
from servers import start_process
from sizes import STORES


def soak(minutes):
    """Returns the directory with the samples, ledgers and logs."""
    directory = ROOT / "build/soak" / time.strftime("%Y%m%d-%H%M%S")
    directory.mkdir(parents=True)
    commit = subprocess.getoutput(f"git -C '{ROOT}' describe --always --dirty --exclude='*'")
    os.environ.setdefault("JOBQUEUE_TEST_SEED", str(random.randrange(1, 2**31)))
    run = {"minutes": minutes, "date": time.strftime("%F"), "commit": commit, "seed": get_seed()}
    (directory / "run.json").write_text(json.dumps(run | {"cores": os.cpu_count()}))
    (directory / "samples.csv").write_text("seconds,store,role,metric,value\n")
    print(f"running for {minutes:g} minutes, and then draining: {directory}", flush=True)
    command = sys.executable, "-B", HERE / "supervisor.py"
    supervisors = [
        start_process(*command, store, directory, 60 * minutes, log=directory / f"{store}.log")
        for store in STORES
    ]
    for supervisor in supervisors:
        supervisor.wait()
    return directory


def main():
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the supervisors end with this process
    parser = argparse.ArgumentParser(prog="./dev soak", description=__doc__)
    parser.add_argument("minutes", nargs="?", type=float, default=60, metavar="MINUTES")
    parser.add_argument(
        "--report", type=Path, metavar="DIRECTORY", help="only report on this earlier run"
    )
    parser.add_argument("--write", action="store_true", help="update doc/internals/evidence.md")
    arguments = parser.parse_args()
    # The report holds all records of a store in memory.
    if not 2 <= arguments.minutes <= 480:
        parser.error(f"MINUTES must be from 2 to 480, not {arguments.minutes:g}")
    directory = arguments.report or soak(arguments.minutes)
    if not (directory / "run.json").exists():
        parser.error(f"{directory} is not the directory of a run, such as build/soak/DATE-TIME")

    import report  # late, so that its memory is not held during the run

    return report.main(directory.resolve(), arguments.write)


if __name__ == "__main__":
    sys.exit(main())
