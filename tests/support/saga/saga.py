# SPDX-License-Identifier: MIT
"""Connects the guide's saga to a Python application and to saga_shop.py."""
import json
import os
import signal
import socket
import time
from pathlib import Path


class Saga:
    """One run of a job. book(row, fault) adds a row, and calls fault() before it commits."""

    def __init__(self, job, book):
        self.job, self.book = job, book

    def place_order(self, order, **names):
        """Runs the guide's handler, with `names` among its globals."""
        fault = _send(order, "run", "")["kind"]
        if fault == "bug":
            raise RuntimeError("a bug")
        names["shop"] = self.shop
        exec(Path(order["handler"]).read_text(), names)
        names["place_order"](ShortWait(self.job) if fault == "no-approval" else self.job, order)

    def check_order(self, order):
        self.shop("check", order, "no-key")

    def shop(self, action, order, key):
        fault = _send(order, action, key)

        def reach(point):
            if point != fault["when"]:
                return
            if fault["cancel"]:
                _send(order, "cancel", fault["cancel"])
            self._inject(fault["kind"], action)

        reach("before")
        self.book(f"{order['id']} {action} {key}", lambda: reach("inside"))
        reach("after")

    def _inject(self, fault, action):
        if fault == "throw":
            raise RuntimeError(f"cannot {action}")
        if fault == "crash":
            os.kill(os.getpid(), signal.SIGKILL)
        if fault == "slow":
            time.sleep(1.5)  # long enough for a cancellation to arrive (rule L3)
        while fault == "hang" or (fault == "await-cancel" and not self.job.is_cancelled()):
            time.sleep(0.05)


class ShortWait:
    """A job for which a day's wait takes 86 ms."""

    def __init__(self, job):
        self.job = job

    def __getattr__(self, name):
        return getattr(self.job, name)

    def wait_for(self, name, timeout):
        return self.job.wait_for(name, timeout=timeout / 1e6)


def report_failure(order, error):
    _send(order, "failed", str(error))


def _send(order, action, detail):
    with socket.create_connection(("127.0.0.1", order["port"])) as connection:
        connection.sendall(json.dumps([order["id"], action, detail]).encode() + b"\n")
        with connection.makefile() as reply:
            return json.load(reply)
