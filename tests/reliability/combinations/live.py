# SPDX-License-Identifier: MIT
"""Trials in which two worker pools run beside the operator."""
import itertools
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

from history import History
from trial import Trial
from workload import HOUR, QUEUES

POOLS = ((QUEUES, {"processes": 3}), (QUEUES[::-1], {"processes": 2, "weights": [2, 1]}))
SHORT_LEASE = 10  # for the trials that kill workers
EXIT_DEADLINE = 120


class Live(Trial):
    is_live, poll, patience = True, 0.08, 300

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.log = Path(self.directory, "workers.log")
        self.workers = {}  # the name and the process, by index in POOLS
        self.serial = itertools.count()
        self.paused_pool = None  # its name, its worker's id, and when it had noticed the pause

    def run(self, operations):
        super().run(operations)
        for line in self.log.read_text(errors="replace").splitlines():
            if line.startswith('{"') and line.endswith("}"):
                if json.loads(line)["event"] in ("error", "outcome_unknown", "result_lost"):
                    self.ledger.report("worker_error", line)

    def perform(self, op, arguments):
        super().perform(op, arguments)
        time.sleep(0.015)

    def advance(self):
        if not self.workers:
            self.run_until_idle()

    def delete_everything(self):
        """A killed pool may still have a failure hook that it has run, which no listing shows."""
        killed = {kill["pool"] for kill in self.ledger.read("kill")}
        self.wait_for(
            "the leases of killed pools to end",
            lambda: killed.isdisjoint(worker["name"] for worker in self.queue.workers()),
        )
        super().delete_everything()

    def spawn(self, index):
        name, (queues, options) = f"pool{next(self.serial)}", POOLS[index]
        lease = SHORT_LEASE if "kill" in self.features else HOUR
        options = dict(options, name=name, output="json", sleep=0.2, lease=lease, **self.options)
        command = [sys.executable, Path(__file__).with_name("application.py"), self.store.dsn]
        command += [self.directory, ",".join(queues), json.dumps(options)]
        self.ledger.write("spawn", pool=name)
        with open(self.log, "a") as log:
            process = subprocess.Popen(command, stdout=log, stderr=log, process_group=0)
        self.workers[index] = name, process
        self.wait_for(name, lambda: name in (worker["name"] for worker in self.queue.workers()))

    def await_exit(self, index):
        name, process = self.workers.pop(index)
        try:
            if process.wait(EXIT_DEADLINE) != 0:
                self.ledger.report("worker_exit", f"{name} exited with {process.returncode}")
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            self.ledger.report("worker_exit", f"{name} did not stop")

    def start_workers(self):
        for index in range(len(POOLS)):
            self.spawn(index)

    def stop_workers(self):
        for _, process in self.workers.values():
            process.terminate()
        for index in list(self.workers):
            self.await_exit(index)

    def do_restart(self, pick, by_name):
        index = pick % len(POOLS)
        name, process = self.workers[index]
        if by_name:
            self.queue.restart_workers(name=name)
        else:
            process.terminate()
        self.await_exit(index)
        self.spawn(index)

    def worker_id(self, name):
        return next(worker["id"] for worker in self.queue.workers() if worker["name"] == name)

    def do_stop_pool(self, pick):
        index = pick % len(POOLS)
        self.command("stop", self.worker_id(self.workers[index][0]))
        self.await_exit(index)
        self.spawn(index)

    def do_pause_pool(self, pick):
        """Only one pool is paused at a time, so that jobs keep running."""

        def count_notices():
            return self.log.read_bytes().count(b"pause of this worker or its host has begun")

        name, notices = self.workers[pick % len(POOLS)][0], count_notices()
        if not self.paused_pool:
            self.command("pause", f"--worker={(id := self.worker_id(name))}")
            self.wait_for(f"{name} to pause", lambda: count_notices() > notices)
            self.paused_pool = name, id, time.monotonic()
            self.record_waiting_jobs()

    def do_resume_pool(self):
        """Checks rule L6: the pool has fetched no job since it noticed the pause."""

        def count_notices():
            return self.log.read_bytes().count(b"pause of this worker or its host has ended")

        if not self.paused_pool:
            return
        (name, id, since), self.paused_pool, notices = (self.paused_pool, None, count_notices())
        for run in History(self.ledger.read(), is_live=True).runs:
            if run.pool == name and run.fetched_after > since:
                self.ledger.report("worker_pause", f"{name} ran {run.token}")
        self.command("resume", f"--worker={id}")
        if name in dict(self.workers.values()):
            self.wait_for(f"{name} to resume", lambda: count_notices() > notices)

    def finish(self):
        self.do_resume_pool()
        super().finish()

    def do_kill(self, pick):
        index = pick % len(POOLS)
        name, process = self.workers.pop(index)
        self.ledger.write("kill", pool=name)
        if pick // len(POOLS) % 2:  # the dispatcher too, as if the host had failed
            process.send_signal(signal.SIGSTOP)
            subprocess.run(["pkill", "-KILL", "-P", str(process.pid)])
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        self.spawn(index)
