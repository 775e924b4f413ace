# SPDX-License-Identifier: MIT
"""Runs the saga of doc/guides/sagas.md in an application, with the orders of saga_cases.py.

The handler is read from the guide. Only the type of its first parameter and the arguments that name
the child job are adapted. Its shop() is in saga.php and saga.py. That function asks this process
for the request's fault, and commits the row "ORDER ACTION KEY" through the application's database
layer. in_effect() applies the guide's three rules for a service to those rows.

Jobs have their default tries, and steps have no options. Only these times differ from the defaults:

- Backoffs are skipped with "run now". To be cancelled in one, a job needs a backoff that lasts, so
  those orders set $backoff in Laravel, and Symfony's transport has a longer delay.
- The orders that hang have their own workers, with a timeout of HANG_SECONDS.
- If the approval is to be missed, the handler gets a proxy that shortens the wait's timeout.
- After queue:work or messenger:consume has died, its job returns in REDELIVERY_SECONDS.
"""
import json
import re
import socketserver
import threading
import time
from contextlib import contextmanager, suppress
from dataclasses import asdict
from pathlib import Path

from saga_cases import UNDO_OF, Fault, cases_without_timeouts, fault_cases, hang_in_transaction

from jobqueue import NotFound, Queue, QueueError, State

PHP_SAGA = Path(__file__).with_name("saga.php")
GUIDE = Path(__file__).resolve().parents[3] / "doc/guides/sagas.md"
PROCESSES = 12
HANG_SECONDS = 2
REDELIVERY_SECONDS = 3
DEADLINE_SECONDS = 90  # without any request


def php_handler(child="'order.check', $order"):
    adaptations = {"Job $job": "object $job", "'order.check', $order": child}
    return "<?php\n" + _from_guide("function placeOrder(", adaptations)


def python_handler(child='"order.check", order'):
    return _from_guide("def place_order(", {"job: Job": "job", '"order.check", order': child})


def _from_guide(start, adaptations):
    (code,) = re.findall(rf"^{re.escape(start)}.*?\n$", GUIDE.read_text("utf-8"), re.M | re.S)
    for old, new in adaptations.items():
        assert code.count(old) == 1
        code = code.replace(old, new)
    return code


def in_effect(requests):
    """Returns the effects that a service keeps after these pairs of action and key, sorted."""
    effects, reversed_keys = {}, set()
    for action, key in requests:
        if action in UNDO_OF.values():
            effects.pop(key, None)
            reversed_keys.add(key)
        elif key not in reversed_keys and action != "check":
            effects.setdefault(key, action)
    return sorted(effects.values())


def state_of(job):
    """Returns the Outcome.state for a result of Queue.find(), or "alive"."""
    if job is None or job.state == State.DONE:
        return "done"
    if job.state != State.DEAD:
        return "alive"
    return job.reason if job.reason in ("cancelled", "undo_failed") else "failed"


class Shop:
    """An application under test. Subclasses set `handler` and implement the first four methods."""

    handler: str
    tries = 3  # the environment's default
    is_pool = True
    has_timeouts = True
    # Whether the application hears of a cancellation with or without undos, and of a dead job's.
    reports_cancel_with_undos = True
    reports_cancel_without_undos = True
    reports_cancel_of_dead_job = True

    def push(self, orders):
        """Returns the ids of the jobs."""
        raise NotImplementedError

    def start_worker(self, *options):
        """Returns a Popen. The options are --processes=N for a pool, and --timeout=SECONDS."""
        raise NotImplementedError

    def retry(self, ids):
        """Retries dead jobs with the framework's command."""
        raise NotImplementedError

    def rows(self):
        """Returns the committed rows of the books, oldest first."""
        raise NotImplementedError

    def check(self, dsn, directory):
        handler = directory / "handler"
        handler.write_text(self.handler)
        groups = [(cases_without_timeouts(self.tries, self.is_pool), [])]
        if self.has_timeouts:
            for cases in fault_cases("hang", self.tries), hang_in_transaction(self.tries):
                groups.append((cases, [f"--timeout={HANG_SECONDS}"]))
        for cases, options in groups:
            with Queue(dsn) as queue:
                Scenario(self, queue, cases).run(handler, options)


class Order:
    """The progress of one case."""

    def __init__(self, shop, name, case):
        self.shop, self.name, self.case, self.id = shop, name, case, None
        self.faults, self.event, self.expected = case.faults, case.event, case.outcome
        self.retries = list(case.retries)
        self.actions = []  # since the last retry, with "failed" for each report of a failure
        self.error, self.is_approved = "", False
        self.undoable_requests = []

    def begin_retry(self):
        retry, self.expected = self.retries.pop(0)
        self.faults, self.event, self.actions = {}, None, []
        return retry

    def receive(self, action, detail):
        """Returns the fault for an action and its key, "failed" and its error, or a new "run"."""
        if action == "run":
            applies = self.event == "no-approval" or (self.event == "bug" and self.is_approved)
            return Fault(self.event if applies else "none")
        fault, earlier = self.faults.get(action), self.actions.count(action)
        if not self._is_uncounted_repeat(action):
            self.actions.append(action)
        if action == "failed":
            self.error = detail
        elif action in UNDO_OF:
            self.undoable_requests.append((action, detail))
        return fault if fault and earlier < fault.times else Fault("none")

    def _is_uncounted_repeat(self, action):
        if action == "failed" or self.actions[-1:] != [action]:
            return False
        if action == "check":  # the tries of a job without steps differ between the frameworks
            return True
        # On a busy machine, the short timeout can also end a try that has no fault.
        faulty_tries = self.faults[action].times if action in self.faults else 0
        return self.name.startswith("hang-") and self.actions.count(action) > faulty_tries

    def expects_report(self):
        if self.expected.state != "cancelled":
            return self.expected.state != "done"
        if self.case.event == "bug":
            return self.shop.reports_cancel_of_dead_job
        if "release" in self.expected.requests:
            return self.shop.reports_cancel_with_undos
        return self.shop.reports_cancel_without_undos

    def differences(self, job, rows):
        committed = [row[1:] for row in rows if row[0] == self.name]
        books = sorted(self.expected.books)
        for subject, found, expected in (
            ("state", state_of(job), self.expected.state),
            ("requests", self.actions, self.expected.requests + ["failed"] * self.expects_report()),
            ("books", in_effect(committed), books),
            ("books after late requests", in_effect(committed + self.undoable_requests), books),
        ):
            if found != expected:
                yield f"{self.name}: {subject} {found}, expected {expected}"
        stored = job.last_error["message"] if job and job.last_error else ""
        for subject, error in ("reported", self.error), ("stored", stored):
            if self.expected.error not in error:
                yield f"{self.name}: {subject} {error!r}, expected {self.expected.error!r}"


class Workers:
    """Keeps a pool or several single workers running, as a supervisor would."""

    def __init__(self, shop, processes, options):
        self.shop, self.options = shop, options + [f"--processes={processes}"] * shop.is_pool
        count = 1 if shop.is_pool else processes
        self.running = [shop.start_worker(*self.options) for _ in range(count)]

    def replace_exited(self):
        for index, worker in enumerate(self.running):
            if worker.poll() is not None:
                assert not self.shop.is_pool, f"the pool exited with {worker.returncode}"
                self.running[index] = self.shop.start_worker(*self.options)

    def stop(self):
        for worker in self.running:
            worker.terminate()
        for worker in self.running:
            worker.wait(DEADLINE_SECONDS)


class Scenario:
    """Runs orders together, and checks all of them after each round of retries."""

    def __init__(self, shop, queue, cases):
        self.shop, self.queue = shop, queue
        self.orders = {name: Order(shop, name, case) for name, case in cases}
        self.last_request = time.monotonic()

    def run(self, handler, options):
        with _serve(self._answer) as port:
            self._push({"port": port, "handler": str(handler)})
            workers = Workers(self.shop, min(PROCESSES, len(self.orders)), options)
            try:
                self._work(workers)
                while any(order.retries for order in self.orders.values()):
                    self._retry()
                    self._work(workers)
            finally:
                workers.stop()
        self._check()

    def _push(self, settings):
        payloads = [
            {"id": name, "total": 5000 if order.case.is_large else 90, **settings}
            for name, order in self.orders.items()
        ]
        for order, id in zip(self.orders.values(), self.shop.push(payloads), strict=True):
            order.id = id
            if order.event == "cancel-at-push":
                assert self.queue.cancel(id)

    def _answer(self, name, action, detail):
        order = self.orders[name]
        if action == "cancel":
            self.queue.cancel(order.id, hard=detail == "hard")
            return {}
        if action != "run":
            self.last_request = time.monotonic()
        return asdict(order.receive(action, detail))

    def _work(self, workers):
        self.last_request = time.monotonic()
        active = list(self.orders.values())
        while active and time.monotonic() < self.last_request + DEADLINE_SECONDS:
            workers.replace_exited()
            self._end_waits(active)
            time.sleep(0.1)
            active = [order for order in active if not self._has_ended(order)]
        self._check()

    def _end_waits(self, orders):
        delayed = {job.id for job in self.queue.jobs(state=State.DELAYED, limit=1000)}
        for order in (order for order in orders if order.id in delayed):
            if order.event == "cancel-in-backoff" or (
                order.event == "cancel-in-wait" and self._awaits_approval(order)
            ):
                assert self.queue.cancel(order.id)
                order.event = None
            elif order.event in (None, "bug") and self._awaits_approval(order):
                order.is_approved = True
                self.queue.signal(order.id, "approved")
        # A filter, because a retry by id would also revive a job that has died meanwhile.
        if not any(order.event == "cancel-in-backoff" for order in orders):
            self.queue.retry(state="retrying")

    def _awaits_approval(self, order):
        with suppress(NotFound):
            steps = self.queue.steps(order.id) if order.case.is_large else []
            return any((step.kind, step.state) == ("wait", "suspended") for step in steps)
        return False

    def _has_ended(self, order):
        state = state_of(self.queue.find(order.id))
        awaits_report = order.expects_report() and "failed" not in order.actions
        return state == "done" or (state != "alive" and not awaits_report)

    def _check(self):
        rows = [row.split() for row in self.shop.rows()]
        wrong = [
            line
            for order in self.orders.values()
            for line in order.differences(self.queue.find(order.id), rows)
        ]
        assert not wrong, "\n".join(["", *wrong])

    def _retry(self):
        for_command = []
        for order in (order for order in self.orders.values() if order.retries):
            for retry in order.expected.refuses:
                with suppress(QueueError, ValueError):
                    self._retry_job(order.id, retry)
                    raise AssertionError(f"{order.name}: the retry {retry!r} was not refused")
            retry = order.begin_retry()
            if retry == "command":
                for_command.append(order.id)
            else:
                assert self._retry_job(order.id, retry), order.name
        if for_command:
            self.shop.retry(for_command)

    def _retry_job(self, id, retry):
        if retry == "cancel":
            return self.queue.cancel(id)
        options = {"plain": {}, "fresh": {"fresh": True}}.get(retry, {"step": retry})
        return self.queue.retry(id, **options)


@contextmanager
def _serve(answer):
    """Yields a port on which each connection sends answer()'s arguments as a line of JSON."""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            self.wfile.write(json.dumps(answer(*json.loads(self.rfile.readline()))).encode())

    class Server(socketserver.TCPServer):
        request_queue_size = 4 * PROCESSES

    with Server(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()
