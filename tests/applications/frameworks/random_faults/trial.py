# SPDX-License-Identifier: MIT
"""Runs a site's producers and workers, and injects faults.

A trial advances by the events in its ledger, so a slow machine gets the same jobs and faults.
"""
import itertools
import os
import re
import signal
import time
from contextlib import contextmanager, suppress
from datetime import timedelta
from pathlib import Path

import jobqueue
from accounting import Ledger, check_exactly_once, check_guarantees
from databases import query

DEADLINE_SECONDS = 180
WORKERS = 2
# The accounting does not depend on whether a short lease is renewed in time.
SHORT_LEASE, LONG_LEASE = 3, 3600
HOLD = timedelta(minutes=5)


def process_tree(pid):
    children = []
    with suppress(FileNotFoundError, ProcessLookupError):
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return [pid, *(each for child in children for each in process_tree(int(child)))]


def is_running(pid):
    try:
        return "\nState:\tZ" not in Path(f"/proc/{pid}/status").read_text()
    except (FileNotFoundError, ProcessLookupError):
        return False


def send(number, pids):
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def kill_together(pids):
    """Freezes the processes first, so that none can report the death of another."""
    send(signal.SIGSTOP, pids)
    send(signal.SIGKILL, pids)


class Trial:
    def __init__(self, site, server, directory, random):
        self.site, self.server, self.directory, self.random = site, server, directory, random
        self.store = jobqueue.Queue(server.dsn)
        self.numbers = itertools.count(1)
        self.workers, self.lease = [], None
        (directory / "trial.ledger").touch()

    def ledger(self):
        return Ledger((self.directory / "trial.ledger").read_text())

    def wait_until(self, condition, description):
        """Also replaces the workers that have exited, as a process manager would."""
        deadline = time.monotonic() + DEADLINE_SECONDS
        while not condition():
            assert time.monotonic() < deadline, f"timed out waiting for {description}"
            for index, worker in enumerate(self.workers):
                if worker.poll() is not None:
                    self.workers[index] = self.site.start_worker(self.lease)
            time.sleep(0.05)

    def wait_for(self, event, name):
        self.wait_until(lambda: self.ledger().count(event, name), f'"{event} {name}"')

    @contextmanager
    def working(self, lease):
        """Runs workers during the block, and then until the queue is empty."""
        self.lease = lease
        self.workers = [self.site.start_worker(lease) for _ in range(WORKERS)]
        try:
            yield
            self.wait_until(self.is_empty, "an empty queue")
        except AssertionError:
            self.print_store()
            raise
        finally:
            while self.workers:
                worker = self.workers.pop()
                kill_together(process_tree(worker.pid))
                worker.wait()

    @contextmanager
    def producing(self, names):
        """Dispatches during the block, and then until the last name."""
        producer = self.site.start_producer(names)
        try:
            yield
            self.wait_until(lambda: producer.poll() is not None, "the producer")
            assert producer.returncode == 0
        finally:
            producer.kill()
            producer.wait()

    def is_empty(self):
        stats = self.store.stats(self.site.queue)
        return stats.ready + stats.delayed + stats.reserved + stats.blocked == 0

    def print_store(self):
        print(self.store.stats(self.site.queue), *self.store.workers(), sep="\n")
        for state in "ready", "delayed", "reserved", "blocked":
            print(f"{state}:", *self.store.jobs(state=state), sep="\n")

    def run(self, faults, lease):
        """Injects the faults in a random order, and returns the names of all dispatches."""
        with self.working(lease):
            return [name for fault in self.shuffled(faults) for name in self.run_round(fault)]

    def shuffled(self, items):
        return self.random.sample(items, len(items))

    def run_round(self, fault):
        """A new producer dispatches each kind twice. The fault comes during the first half."""
        kinds = ["held", *self.shuffled(self.site.kinds * 2)]
        held, *others = names = [f"{kind}-{next(self.numbers)}" for kind in kinds]
        trigger = self.random.choice(others[: len(others) // 2])
        with self.producing(names):
            self.wait_for("started", held)
            (self.directory / f"{held}.started").touch()
            self.wait_for("sending", trigger)
            child = self.ledger().pids["started", held]
            print(f"{time.time():.3f}: {fault.__name__} at {trigger}; {held} runs in {child}")
            ending = fault(self, child)
            (self.directory / f"{held}.released").touch()
            self.wait_until(lambda: not any(map(is_running, ending)), f"the exit of {ending}")
        if fault in OUTAGES:
            self.end_holds()
        return names

    def end_holds(self):
        """A job whose release met an outage starts when its hold ends (rule B15), which is late."""
        for job in self.store.jobs(state="delayed"):
            if job.available_at - job.enqueued_at == HOLD:
                print(f"{self.name_of(job)} was still held")
                self.store.reschedule(job.id, delay=0)

    def worker_of(self, child):
        """Returns the processes of the child's worker, starting with the command itself."""
        trees = [process_tree(worker.pid) for worker in self.workers]
        # On an overloaded machine, the child may have been stopped because its lease expired.
        return next((tree for tree in trees if child in tree), trees[0])

    def name_of(self, job):
        payload = repr(self.store.find(job.id).payload)
        return re.search(rf"(held|{'|'.join(self.site.kinds)})-\d+(\.\w+)?", payload)[0]

    def violations(self, names, exactly_once=False):
        ledger, found = self.ledger(), []
        failed = {self.name_of(job) for job in self.site.failed_jobs(self.store)}
        committed = query(self.site.database, "SELECT name FROM orders")
        for name in names:
            found += check_guarantees(name, ledger, failed, committed, self.site.shares_database)
            if exactly_once:
                found += check_exactly_once(name, ledger)
        refused = sum(ledger.count("refused", name) for name in names)
        print(f"{len(names)} dispatches, {refused} refused")
        return found


# ---- faults ------------------------------------------------------------------------------------
# Each gets the pid of a child that is running a job, and returns the processes that must now exit.


def terminate_worker(trial, child):
    pids = trial.worker_of(child)
    send(signal.SIGTERM, pids[:1])
    return pids


def restart_workers(trial, child):
    trial.site.restart_workers(trial.store)
    return [child]


def kill_child(trial, child):
    send(signal.SIGKILL, [child])
    return [child]


def kill_supervisor(trial, child):
    pids = trial.worker_of(child)
    send(signal.SIGKILL, pids[:1])
    return pids


def kill_host(trial, child):
    pids = trial.worker_of(child)
    kill_together(pids)
    return pids


def freeze_host(trial, child):
    pids = trial.worker_of(child)
    send(signal.SIGSTOP, pids)
    time.sleep(SHORT_LEASE + 1)
    send(signal.SIGCONT, pids)
    return []


def restart_store(trial, child):
    trial.server.control("restart")
    return []


def crash_store(trial, child):
    trial.server.control("kill")
    time.sleep(trial.random.uniform(0, 2))
    trial.server.control("restart")
    return []


DEPLOYMENTS = [terminate_worker, restart_workers]
OUTAGES = [restart_store, crash_store]
FAILURES = [kill_child, kill_supervisor, kill_host, freeze_host, *OUTAGES]
