# SPDX-License-Identifier: MIT
"""./dev bench screens [STORE...] [--quick]: counts what the dashboard's screens cost the store.

doc/internals/performance.md describes the counts and their limits.
"""
import argparse
import json
import os
import re
import sqlite3
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from statistics import median_low
from urllib.parse import urlsplit

ROOT = Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "tests/interfaces/server"))
from serving import Server
from traffic import counting_proxy

from jobqueue import Dashboard, Queue, Worker

# Waiting and dead jobs in the small and in the large store.
SIZES = [(10_000, 10_000), (1_000_000, 100_000)]
QUICK_SIZES = [(5_000, 6_000), (40_000, 18_000)]
FEW = 20  # jobs of each rare kind; less than a page, so that a listing cannot stop early
PAYLOAD_BYTES = 500_000
REPEATS = 4
GROUPED_JOBS = 4000
UNITS = {"sqlite": "pages", "redis": "commands", "postgres": "buffers", "mariadb": "rows"}
SERVER_ARGUMENTS = {
    "redis": "--appendonly no",
    "postgres": "-c shared_preload_libraries=pg_stat_statements -c fsync=off",
    "mariadb": "--innodb-flush-log-at-trx-commit=0",
}


def with_parameter(path, parameter):
    return path + ("&" if "?" in path else "?") + parameter


TABS = ["waiting", "ready", "delayed", "blocked", "retrying", "reserved", "done", "dead"]
LISTS = [
    *(f"jobs?state={state}" for state in TABS),
    "jobs?reason=cancelled",
    "newest",
    "dead/groups?reason=any",  # without a reason, the reply may or may not be a cached one
    "dead/groups?reason=cancelled",
    "breakdown?state=waiting",
]
SCREENS = [
    *LISTS,
    *(with_parameter(path, "queue=orders") for path in LISTS),
    # The metrics of "orders" would grow with the minutes that filling the store has taken.
    *"info overview overview?queue=tenant0 queues queues/orders workers schedules flows".split(),
    *"flows/{flow} jobs/sample jobs/sample/steps names names/series?name=order".split(),
    *"history failing doctor".split(),
]


# ---- stores --------------------------------------------------------------------------------------


@contextmanager
def private_store(store):
    """Yields the DSN of an empty store."""
    if store == "sqlite":
        with tempfile.TemporaryDirectory() as directory:
            yield f"sqlite://{directory}/jobs.db?synchronous=normal"
        return
    tool, data = ROOT / "tools/server", tempfile.mkdtemp()
    arguments = ["--owner", str(os.getpid()), "--", *SERVER_ARGUMENTS[store].split()]
    dsn = subprocess.check_output([tool, "start", store, data, *arguments], text=True).strip()
    try:
        yield dsn
    finally:
        subprocess.check_output([tool, "remove", data])


def push(queue, count, payload, name="order", /, **options):
    for start in range(0, count, 1000):
        queue.push_many(
            [(name, payload, {"queue": "orders", **options})] * min(1000, count - start)
        )


def fill(dsn, waiting, dead, payload):
    """Puts the rare jobs behind the others of their listing. Returns the id of a flow."""
    with closing(Queue(dsn, read_timeout=120)) as queue:
        push(queue, FEW, payload)
        queue.cancel(queue="orders")
        push(queue, dead, payload, "broken", tries=3)
        push(queue, FEW, payload, track=True)
        worker = Worker(queue, processes=1, output="quiet")
        # Without an open connection, the child would reconnect for each dead job.
        worker.on("child.started", lambda event: queue.queues())
        worker.handle("order", lambda job, payload: payload)
        worker.handle("broken", lambda job, payload: job.fail("benchmark"))
        with without_stderr():  # the worker logs every dead job
            worker.run("orders", stop_when_empty=True)
        push(queue, waiting // 2, payload, tries=3)
        push(queue, waiting // 4, payload, delay=86400)
        for i in range(FEW):
            queue.reserve("orders").retry(i % 2 * 2 * 86400, ValueError("benchmark"))
        for i in range(5):
            push(queue, waiting // 40, payload, group=f"customer{i}")
            push(queue, waiting // 40, payload, queue=f"tenant{i}")
        queue.push("order", queue="orders", id="sample")
        queue.schedule("report", "order", every=86400, queue="orders")
        return queue.batch([("order", payload, {"queue": "orders"})] * FEW)


@contextmanager
def without_stderr():
    saved = os.dup(2)
    with open(os.devnull, "w") as null:
        os.dup2(null.fileno(), 2)
    try:
        yield
    finally:
        os.dup2(saved, 2)
        os.close(saved)


# ---- counting ------------------------------------------------------------------------------------


class FileMeter:
    """Counts what a process reads from a SQLite file."""

    def __init__(self, dsn, stack):
        self.dsn = dsn
        self.database = stack.enter_context(closing(sqlite3.connect(urlsplit(dsn).path)))
        self.page_size = self.database.execute("PRAGMA page_size").fetchone()[0]

    def read(self, pid):
        return int(re.search(r"rchar: (\d+)", Path(f"/proc/{pid}/io").read_text())[1])

    def measure(self, pid, action):
        """Returns the round trips, the bytes and the store's work."""
        self.database.execute("PRAGMA user_version = 0")  # a write empties the readers' caches
        before = self.read(pid)
        action()
        pages = (self.read(pid) - before) // self.page_size
        return 0, pages * self.page_size, pages


class ServerMeter:
    """Counts the traffic through `dsn`, and asks the server for its work."""

    QUERIES = {
        "redis": """EVAL "return redis.call('INFO'):match('commands_processed:(%d+)')" 0""",
        "postgres": "SELECT sum(shared_blks_hit + shared_blks_read) FROM pg_stat_statements;",
        # HANDLER_READ_RND_NEXT includes the rows of this query, which `overhead` removes.
        "mariadb": "SELECT SUM(variable_value) FROM information_schema.global_status "
        "WHERE variable_name LIKE 'HANDLER_READ%' OR variable_name = 'HANDLER_ICP_ATTEMPTS';",
    }

    def __init__(self, store, dsn, stack):
        address = ["-h127.0.0.1", f"-P{urlsplit(dsn).port}", "-ujobqueue", "--skip-ssl"]
        command = {
            "redis": ["redis-cli", "-u", dsn],
            "postgres": ["psql", "-XAtq", dsn],
            "mariadb": ["mariadb", "--no-defaults", *address, "-Nn"],
        }[store]
        self.client = stack.enter_context(
            subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        )
        if store == "postgres":
            print("CREATE EXTENSION pg_stat_statements; VACUUM ANALYZE;", file=self.client.stdin)
        self.proxy = stack.enter_context(counting_proxy(dsn))
        self.dsn, self.query, self.overhead = self.proxy.dsn, self.QUERIES[store], 0
        self.overhead = min(self.measure(0, lambda: None)[2] for _ in range(3))

    def read(self):
        print(self.query, file=self.client.stdin, flush=True)
        return self.proxy.round_trips, self.proxy.received, int(self.client.stdout.readline())

    def measure(self, pid, action):
        before = self.read()
        action()
        round_trips, received, work = (new - old for old, new in zip(before, self.read()))
        return round_trips, received, work - self.overhead


@contextmanager
def served(dsn):
    """Yields the server's pid, and a function that returns the reply for a path."""
    with tempfile.NamedTemporaryFile() as log:
        server = Server([f"--dsn={dsn}"], Path(log.name))
        try:
            yield server.process.pid, lambda path: server.get(f"/api/{path}")
        finally:
            server.stop()


@contextmanager
def embedded(dsn):
    def get(path):
        status, _, body = dashboard.handle("GET", f"api/{path}", "/", "X-CSRF-Token", "token", b"")
        assert status == 200, (path, body)
        return json.loads(body)

    with closing(Queue(dsn)) as queue:
        dashboard = Dashboard(queue)
        yield os.getpid(), get


def load(get, path):
    """Continues a list until its page is full, as the dashboard does. Returns a factor for the
    counts: a request for dead groups also ends by time, so they are counted per GROUPED_JOBS."""
    reply = get(path)
    if path.startswith("dead/groups") and (scanned := reply["scanned"]) > 2 * FEW:
        assert scanned <= SIZES[0][1], "a request must not read more than the small store has"
        while scanned < GROUPED_JOBS and reply["next"]:
            reply = get(with_parameter(path, f"after={reply['next']}"))
            scanned += reply["scanned"]
        return GROUPED_JOBS / scanned
    count = len(reply["jobs"]) if path.startswith("jobs?") else None
    while count is not None and count < 50 and reply["next"]:
        reply = get(f"{path}&after={reply['next']}")
        count += len(reply["jobs"])
    while path == "doctor" and not reply["complete"]:
        reply = get(path)
    return 1


def measure_screen(meter, pid, get, path):
    factors = []
    counts = meter.measure(pid, lambda: factors.append(load(get, path)))
    return [round(count * factors[0]) for count in counts]


def measure_screens(store, waiting, dead, payload):
    """Maps each mode and screen to its round trips, bytes and work."""
    counts = {}
    with private_store(store) as dsn, ExitStack() as stack:
        flow = fill(dsn, waiting, dead, payload)
        meter = FileMeter(dsn, stack) if store == "sqlite" else ServerMeter(store, dsn, stack)
        for mode in (served, embedded):
            with mode(meter.dsn) as (pid, get):
                while not get("overview")["sampled_at"]:
                    time.sleep(0.2)
                for screen in SCREENS:
                    path, samples = screen.format(flow=flow), []
                    for _ in range(REPEATS):
                        if mode is served:
                            await_idle_threads(meter, pid)
                        samples.append(measure_screen(meter, pid, get, path))
                    # A request for the newest jobs also ends by time, so its cost varies both ways.
                    choose = median_low if screen.startswith("newest") else min
                    counts[mode.__name__, screen] = [choose(values) for values in zip(*samples)]
    return counts


def await_idle_threads(meter, pid):
    """Waits while the server renews its totals or prepares a reply in the background."""
    while True:
        _, received, work = meter.measure(pid, lambda: time.sleep(0.02))
        if received == 0 and work < FEW:  # a long count works without sending anything
            return


def report(store, sizes):
    """Prints the counts, and returns the number of screens that exceed a limit."""
    small, large = (measure_screens(store, *size, {"customer": 42}) for size in sizes)
    heavy = measure_screens(store, 2 * FEW, FEW, {"html": "x" * PAYLOAD_BYTES, "customer": 42})
    # SQLite reads a few pages for each job, whatever its size.
    max_bytes = PAYLOAD_BYTES * (4 if store == "sqlite" else 1)
    failures = 0
    print(f"\n{store}: (waiting, dead) = {sizes[0]} and {sizes[1]}")
    print(f"{'':51}{'round trips':>18}{'bytes':>18}{UNITS[store]:>18}  bytes with 500 kB payloads")
    for (mode, screen), counts in small.items():
        pairs, heavy_bytes = list(zip(counts, large[mode, screen])), heavy[mode, screen][1]
        verdict = " GROWS" * any(after > 2 * before for before, after in pairs)
        verdict += " FETCHES PAYLOADS" * (heavy_bytes > max_bytes)
        failures += bool(verdict)
        columns = "".join(f"{before:9}{after:9}" for before, after in pairs)
        print(f"{mode:9}{screen:42}{columns}{heavy_bytes:10}{verdict}", flush=True)
    return failures


def main():
    parser = argparse.ArgumentParser(prog="./dev bench screens")
    parser.add_argument("stores", nargs="*", metavar="STORE")
    parser.add_argument("--quick", action="store_true")
    options = parser.parse_args()
    for store in set(options.stores) - set(UNITS):
        parser.error(f'unknown store "{store}", expected one of {", ".join(UNITS)}')
    sizes = QUICK_SIZES if options.quick else SIZES
    if failures := sum(report(store, sizes) for store in options.stores or UNITS):
        sys.exit(f"{failures} screens exceed a limit")


if __name__ == "__main__":
    main()
