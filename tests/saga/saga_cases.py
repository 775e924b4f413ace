# SPDX-License-Identifier: MIT
"""The orders with which every language and framework runs the saga of doc/guides/steps.md.

saga.php and saga.py hold the saga. Each application supplies a function that adds the row
"ORDER ACTION" to its books, and calls the order's fault before it commits (rules S3 and S5).
"""
import subprocess
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from jobqueue import NotFound, Queue, State

PHP_SAGA = Path(__file__).with_name("saga.php")
DEADLINE_SECONDS = 300
REPEAT_SIGNAL_SECONDS = 30

SHIPPED = "reserve charge ship"
REFUNDED = "reserve charge refund release"
RELEASED = "reserve release"
CHARGED = "reserve charge"


@dataclass
class Case:
    faults: dict[str, list[str]]  # what the first starts of each step do
    books: str  # when the worker has finished
    retried: str | None = None  # after all failed jobs have been retried, if that changes them
    undone: str | None = None  # after the compensation for a cancellation
    tries: int = 2
    waits: bool = False  # for a signal before shipping, until the test cancels the order


def all_cases(can_hang):
    no_courier = {"ship": ["throw", "throw"]}
    cases = {"plain": Case({}, SHIPPED)}
    for fault in ["throw", "crash"] + ["hang"] * can_hang:
        once, always = [fault], [fault, fault]
        table = {
            "each-once": Case({"reserve": once, "charge": once, "ship": once}, SHIPPED),
            "undo-once": Case({**no_courier, "refund": once, "release": once}, REFUNDED),
            "reserve": Case({"reserve": always}, "", SHIPPED),
            "charge": Case({"charge": always}, RELEASED),
            "ship": Case({"ship": always}, REFUNDED),
            "refund": Case({**no_courier, "refund": always}, CHARGED, REFUNDED),
            "release": Case({**no_courier, "release": always}, f"{CHARGED} refund", REFUNDED),
            "reserve-only-try": Case({"reserve": once}, "", SHIPPED, tries=1),
            "ship-only-try": Case({"ship": once}, REFUNDED, tries=1),
        }
        cases |= {f"{fault}-{name}": case for name, case in table.items()}
    return cases | {
        "throw-then-crash": Case({"ship": ["throw", "crash"]}, REFUNDED),
        "crash-then-throw": Case({"ship": ["crash", "throw"]}, REFUNDED),
        "cancel-waiting": Case({}, CHARGED, undone=REFUNDED, waits=True),
        "cancel-charge": Case({"charge": ["cancel"]}, CHARGED, undone=REFUNDED),
        "cancel-and-throw": Case({"charge": ["cancel throw"]}, "reserve", undone=RELEASED),
        "cancel-and-crash": Case({"ship": ["cancel crash"]}, CHARGED, undone=REFUNDED),
        "cancel-too-late": Case({"ship": ["cancel"]}, SHIPPED),
        "cancel-refund": Case(
            {**no_courier, "refund": ["cancel"]}, f"{CHARGED} refund", undone=REFUNDED
        ),
    }


class Shop:
    """An application under test. Subclasses implement the first five methods."""

    def push(self, orders):
        raise NotImplementedError

    def start_worker(self):
        """Returns the Popen of a worker that runs one job at a time."""
        raise NotImplementedError

    def retry_all(self):
        raise NotImplementedError

    def undo_cancelled(self):
        raise NotImplementedError

    def rows(self):
        """Returns the committed rows of the books, oldest first."""
        raise NotImplementedError

    def check(self, dsn, queue_name, directory, can_hang=True):
        cases = all_cases(can_hang)
        for name in cases:
            (directory / f"{name}.starts").touch()
        self.push(
            [
                {"name": name, "dsn": dsn, "starts": f"{directory}/{name}.starts"}
                | {"faults": case.faults, "tries": case.tries, "waits": case.waits}
                for name, case in cases.items()
            ]
        )
        books = {name: case.books for name, case in cases.items()}
        with Queue(dsn) as queue:
            self._work(queue, queue_name)
            self._check_books(books, "after the first run")
            _check_starts(cases, books, directory)

            self.retry_all()
            self._work(queue, queue_name)
            books |= {name: case.retried for name, case in cases.items() if case.retried}
            self._check_books(books, "after the retry")
            _check_starts(cases, books, directory)

        books |= {name: case.undone for name, case in cases.items() if case.undone}
        for _ in range(2):
            self.undo_cancelled()
            self._check_books(books, "after undoing the cancelled orders")

    def _work(self, queue, name):
        """Restarts the worker as a supervisor would, until every order has ended."""
        deadline, worker = time.monotonic() + DEADLINE_SECONDS, self.start_worker()
        try:
            while (stats := queue.stats(name)).ready + stats.delayed + stats.reserved:
                assert time.monotonic() < deadline, stats
                if worker.poll() is not None:
                    worker = self.start_worker()
                for job in queue.jobs(name, State.DELAYED):
                    with suppress(NotFound):
                        if any(step.name == "approved" for step in queue.steps(job.id)):
                            queue.cancel(job.id)
                time.sleep(0.1)
        finally:
            _stop(worker)

    def _check_books(self, expected, when):
        rows = [row.split() for row in self.rows()]
        found = {name: " ".join(row[1] for row in rows if row[0] == name) for name in expected}
        wrong = [f"{n}: [{found[n]}], not [{e}]" for n, e in expected.items() if found[n] != e]
        assert not wrong, "\n".join([f"wrong books {when}", *wrong])


def _stop(worker):
    """PHP drops a signal that arrives while an exception propagates, as the last order's may."""
    worker.terminate()
    with suppress(subprocess.TimeoutExpired):
        worker.wait(REPEAT_SIGNAL_SECONDS)
    worker.terminate()  # does nothing if the worker has exited
    worker.wait(DEADLINE_SECONDS)


def _check_starts(cases, books, directory):
    """A step starts once for each fault, which is at most its tries, and once if it succeeds."""
    for name, case in cases.items():
        failed = [step for step, faults in case.faults.items() for f in faults if f != "cancel"]
        starts = (directory / f"{name}.starts").read_text().split()
        assert sorted(starts) == sorted(failed + books[name].split()), f"{name} started {starts}"
