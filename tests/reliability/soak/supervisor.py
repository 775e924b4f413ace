# SPDX-License-Identifier: MIT
"""supervisor.py STORE DIRECTORY SECONDS: runs the soak on one store, and only records the results.

The "steady" workers, the producer and the dashboard run from start to end, so that their leaks can
show. Faults and timeouts, which replace processes, affect only the "victim" worker.
"""

import itertools
import json
import os
import random
import secrets
import signal
import statistics
import sys
import time
import traceback
import urllib.error
import urllib.request
from contextlib import suppress
from pathlib import Path

from paths import HERE, ROOT
from application import processes_of, send
from jobqueue import NotFound
from seeds import get_seed
from servers import HOST, start_process, unused_port, wait_for
from sizes import HISTORY, STORES
from workload import STEADY_CHILDREN, Workload

REQUEST_SECONDS = 1.5
FAULT_SECONDS = 30
FAULTS = ["child", "dispatcher", "worker", "restart"]
FINISH_SECONDS = 600
PYTHON = [sys.executable, "-B", HERE / "workload.py"]
PHP = [os.environ["SOAK_PHP"], f"-dextension={os.environ['SOAK_EXTENSION']}", HERE / "worker.php"]
PHP_QUEUES = "single,paused,other,parts"
PYTHON_QUEUES = PHP_QUEUES + ",groups,capped,orders"
# Name: the program, the number of children and the queues.
WORKERS = {
    "php-steady": (PHP, STEADY_CHILDREN["php"], PHP_QUEUES + ",load"),
    "python-steady": (PYTHON, STEADY_CHILDREN["python"], PYTHON_QUEUES + ",load"),
}
# The victim changes its language whenever it exits.
VICTIMS = itertools.cycle(
    [(PYTHON, 2, PYTHON_QUEUES + ",victim,load"), (PHP, 2, PHP_QUEUES + ",victim,load")]
)
PAGES = """api/overview api/queues api/queues/groups api/newest api/names api/workers api/schedules
    api/flows api/dead/groups api/jobs?queue=single&state=done api/doctor metrics health""".split()
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def descendants(pid):
    with suppress(OSError):
        return [pid] + [p for child in processes_of(pid)[1:] for p in descendants(child)]
    return []


def cpu_seconds(pids):
    """Includes the children that these processes have waited for."""
    ticks = 0
    for pid in pids:
        with suppress(OSError):
            ticks += sum(
                map(int, Path(f"/proc/{pid}/stat").read_text().split(")")[-1].split()[11:15])
            )
    return ticks / os.sysconf("SC_CLK_TCK")


def roles_of(worker):
    """During a rolling restart, the new master is listed as a dispatcher."""
    roles = {"master": [worker], "dispatcher": [], "child": []}
    for pid in descendants(worker)[1:]:
        with suppress(OSError):
            is_child = Path(f"/proc/{pid}/comm").read_text() == "soak-child\n"
            roles["child" if is_child else "dispatcher"].append(pid)
    return roles


def anonymous_memory(pid):
    return 1024 * int(Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0])


class Supervisor:
    def __init__(self, name, directory):
        self.name = name
        self.samples = directory / "samples.csv"
        self.directory = directory / name
        for ledger in ("single", "orchestration", "steps"):
            (self.directory / ledger).mkdir(parents=True)
            (self.directory / ledger / "ledger").touch()
        self.store = STORES[name](self.directory)
        # Only the workers have the default timeout, because the producer does not repeat a call.
        self.patient_dsn = self.store.dsn + "?read_timeout=120"
        self.workload = Workload(self.patient_dsn, self.directory)
        self.log = self.workload.orchestration.log
        self.unread_entries = open(self.directory / "single/ledger")
        self.processes = {}
        self.cpu_of_orphans = 0

    def start(self, name, *command):
        self.processes[name] = start_process(*command, log=self.directory / f"{name}.log")
        return self.processes[name]

    def start_worker(self, name, program, children, queues):
        self.start(name, *program, self.store.dsn, self.directory, "work", name, children, queues)

    def start_dashboard(self):
        self.token, self.address = secrets.token_hex(24), f"{HOST}:{unused_port()}"
        (token_file := self.directory / "token").touch(0o600)
        token_file.write_text(self.token)
        options = (
            f"--dsn={self.store.dsn}",
            f"--listen={self.address}",
            f"--token-file={token_file}",
        )
        self.start("dashboard", ROOT / "build/.libs/jobqueue", "serve", *options)

    def restart_victim(self):
        for name, process in list(self.processes.items()):
            if process.poll() is not None:
                assert name == "victim", f"{name} exited with {process.returncode}"
                self.log("exit", worker=name, code=process.returncode)
                self.start_worker(name, *next(VICTIMS))

    def inject_fault(self):
        name, fault = "victim", random.choice(FAULTS)
        worker = self.processes[name].pid
        roles = roles_of(worker)
        if not roles["child"] or not roles["dispatcher"]:  # it is still starting
            return
        # Give it a long job to lose, or to delay the restart.
        self.workload.single.push(self.workload.queue, "slow", seconds=3, queue=name)
        time.sleep(random.uniform(0.2, 2))
        if fault == "restart":
            self.log("restart", worker=name)
            with suppress(NotFound):  # it may not have registered yet
                self.workload.queue.restart_workers(name=name)
            return
        pids = descendants(worker) if fault == "worker" else roles[fault]
        self.cpu_of_orphans += cpu_seconds(pids[1:]) if fault == "worker" else 0
        self.log("kill", worker=name, target=fault, pids=pids)
        send(pids, signal.SIGKILL)

    def browse(self, page):
        headers = {"Authorization": f"Bearer {self.token}"}
        request = urllib.request.Request(f"http://{self.address}/{page}", headers=headers)
        try:
            with HTTP.open(request, timeout=30) as response:
                response.read()
                status = response.status
        except urllib.error.HTTPError as error:
            status = error.code
        except OSError:
            status = None
        self.log("request", page=page, status=status)

    def measure(self):
        """Yields (role, metric, value)."""
        roles = {name: [self.processes[name].pid] for name in ("producer", "dashboard")}
        for language in ("php", "python"):
            for role, pids in roles_of(self.processes[f"{language}-steady"].pid).items():
                roles[f"{language} {role}"] = pids
        for role, pids in roles.items():
            with suppress(OSError, ValueError, IndexError):  # the process is starting or has ended
                yield role, "memory", max(map(anonymous_memory, pids))
                yield role, "descriptors", max(len(os.listdir(f"/proc/{p}/fd")) for p in pids)
                yield role, "pid", min(pids)

        latencies = [
            entry["time"] - entry["pushed"]
            for entry in self.read_new_entries()
            if entry["event"] == "start" and entry["name"] == "plain"
        ]
        if latencies:
            yield "median", "latency", round(statistics.median(latencies), 5)
            yield "maximum", "latency", round(max(latencies), 5)
        pids = [pid for root in (os.getpid(), *self.store.pids) for pid in descendants(root)]
        yield "all", "cpu", round(cpu_seconds(pids) + self.cpu_of_orphans, 2)
        yield "machine", "load", os.getloadavg()[0]

        sizes = self.store.sizes()
        with open(self.directory / "sizes", "a") as details:  # to find out what has grown
            print(json.dumps(sizes), file=details)
        totals = {"jobs": [0, 0], "history": [0, 0]}
        for name, records, size in sizes:
            total = totals["history" if HISTORY.search(name) else "jobs"]
            total[0] += records
            total[1] += size
        for part, (records, size) in totals.items():
            yield part, "records", records
            yield part, "bytes", size

    def read_new_entries(self):
        while (line := self.unread_entries.readline()).endswith("\n"):
            yield json.loads(line)
        self.unread_entries.seek(self.unread_entries.tell() - len(line))

    def sample(self, seconds):
        with open(self.samples, "a", buffering=1) as samples:
            for role, metric, value in self.measure():
                samples.write(f"{seconds:.0f},{self.name},{role},{metric},{value}\n")

    def run(self, seconds):
        self.workload.queue.migrate()
        for name, worker in WORKERS.items():
            self.start_worker(name, *worker)
        self.start_worker("victim", *next(VICTIMS))
        self.start_dashboard()
        wait_for("the workers", lambda: len(self.workload.queue.workers()) > len(WORKERS), 300)
        self.start("producer", *PYTHON, self.patient_dsn, self.directory, "produce")

        pages = itertools.cycle(PAGES)
        self.log("began")
        started = time.monotonic()
        next_fault = FAULT_SECONDS / 2
        while (elapsed := time.monotonic() - started) < seconds:
            time.sleep(REQUEST_SECONDS)
            self.restart_victim()
            self.browse(page := next(pages))
            try:
                # The dashboard's memory depends on the last request, so that is always the same.
                if page == PAGES[-1]:
                    self.sample(elapsed)
                if elapsed >= next_fault:
                    next_fault = elapsed + FAULT_SECONDS * random.uniform(0.5, 1.5)
                    self.inject_fault()
            except Exception:  # the report notices if many samples are missing
                traceback.print_exc()

        (self.directory / "stop").touch()
        assert self.processes.pop("producer").wait(FINISH_SECONDS) == 0, "the producer failed"
        self.restart_victim()
        # The probes of the limits wait for each other, and need more children.
        self.start_worker("probes", PYTHON, 4, "groups,capped")
        finish = self.start("finish", *PYTHON, self.patient_dsn, self.directory, "finish")
        status = finish.wait(FINISH_SECONDS)
        self.log("sizes", sizes=self.store.sizes())
        assert status == 0, "the store did not drain"
        self.log("finished")


if __name__ == "__main__":
    random.seed(get_seed())
    Supervisor(sys.argv[1], Path(sys.argv[2])).run(float(sys.argv[3]))
