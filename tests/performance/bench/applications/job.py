# SPDX-License-Identifier: MIT
"""The work that each Python application does in a job."""
import os
import time


def sleep_and_record(microseconds: int) -> None:
    time.sleep(microseconds / 1e6)
    with open(os.environ["BENCH_LEDGER"], "a", encoding="ascii") as ledger:
        ledger.write(f"{os.getpid()}\n")
