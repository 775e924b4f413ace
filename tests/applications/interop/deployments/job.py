# SPDX-License-Identifier: MIT
"""The job of the Python applications. A deployment replaces the marker with the release's number."""
import os
import time
from pathlib import Path


def run_job(name):
    site = Path(os.environ["SITE"])
    with open(site / "ledger", "a") as ledger:
        ledger.write(f"@RELEASE@ {name}\n")
    while name == "long" and not (site / "gate").exists():
        time.sleep(0.05)
