# SPDX-License-Identifier: MIT
"""The record of a trial: one file of JSON lines to which the operator and all handlers append."""
import json
import os
import time
from pathlib import Path


def append(path, data):
    """Appends atomically, and returns the offset at which the data ends."""
    fd = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
    try:
        os.write(fd, data)
        return os.lseek(fd, 0, os.SEEK_CUR)
    finally:
        os.close(fd)


class Ledger:
    def __init__(self, directory):
        self.path = Path(directory, "ledger.jsonl")
        self.path.touch()
        self.counters = Path(directory, "counters")
        self.counters.mkdir(exist_ok=True)
        self.offset, self.entries = 0, []

    def write(self, event, **fields):
        """Adds an entry. Its time `at` is from the monotonic clock, which all processes share."""
        line = json.dumps({"event": event, "at": time.monotonic(), **fields}, default=str)
        append(self.path, line.encode() + b"\n")

    def report(self, check, text):
        """Records a violation that is evident without the rest of the ledger."""
        self.write("violation", check=check, text=text)

    def count(self, name):
        """Returns how often any process has called it with this name before."""
        return append(self.counters / name, b".") - 1

    def read(self, *events):
        """Returns the entries of these events, or all entries, ordered by time."""
        with open(self.path, "rb") as file:
            file.seek(self.offset)
            lines = file.read().split(b"\n")[:-1]
        self.offset += sum(len(line) + 1 for line in lines)
        self.entries += map(json.loads, lines)
        selected = (entry for entry in self.entries if not events or entry["event"] in events)
        return sorted(selected, key=lambda entry: entry["at"])
