# SPDX-License-Identifier: MIT
"""./dev costs [--write]: counts the work per job, and compares it with recorded.json.

doc/internals/performance.md describes the counts. preload.c makes them independent of timing.
"""
import json
import os
import platform
import re
import select
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
RECORDED = HERE / "recorded.json"
OUTPUT = Path(os.environ["JOBQUEUE_BUILD"]) / "costs"
COMPILER = shlex.split(os.environ["COSTS_COMPILER"])
PHP = [os.environ["COSTS_PHP"], "-n", "-d", "extension=" + os.environ["COSTS_EXTENSION"]]
REDIS_SERVER = os.environ.get("REDIS_SERVER") or "redis-server"

TOLERANCE = 0.10
TIMEOUT_SECONDS = 600
# The number of measured jobs of each workload, in the order in which the programs run them.
WORKLOADS = {
    "single push": 500,
    "bulk push": 2000,
    "single drain": 200,
    "batched drain": 2000,
    "limited drain": 50,
    "large map push": 4,
    "chain drain": 20,
    "call() drain": 10,
}
# Flows cost the same in both languages.
PYTHON_WORKLOADS = list(WORKLOADS)[:-2]
MARGIN = 160  # unmeasured jobs that keep startup and shutdown out of a measurement
PROGRAMS = {"PHP": [*PHP, HERE / "workload.php"], "Python": [sys.executable, HERE / "workload.py"]}
# These arguments turn off or slow down the servers' background work.
SERVER_ARGUMENTS = {
    "redis": "--hz 1 --activerehashing no --slowlog-log-slower-than -1 --lua-time-limit 600000",
    "postgres": "-c autovacuum=off -c checkpoint_timeout=1d",
    "mariadb": "--innodb-stats-auto-recalc=0",
}


def output_of(*command, **options):
    return subprocess.check_output(command, text=True, **options).strip()


def toolchain():
    def version(*command):
        return re.search(r"\d+(\.\d+)+", output_of(*command))[0]

    # Debugging information does not change the code.
    flags = [flag for flag in COMPILER[1:] if not flag.startswith("-g")]
    libraries = ("sqlite3", "hiredis", "libpq", "libmariadb")
    return {
        "machine": platform.machine(),
        "compiler": " ".join([version(COMPILER[0], "--version"), *flags]),
        "libc": " ".join(platform.libc_ver()),
        "php": version(PHP[0], "--version"),
        "python": platform.python_version(),
        "redis": version(REDIS_SERVER, "--version"),
        "valgrind": version("valgrind", "--version"),
        **{name: version("pkg-config", "--modversion", name) for name in libraries},
    }


# ---- measuring -----------------------------------------------------------------------------------


def callgrind(profiles, *options):
    output = [f"--callgrind-out-file={profiles}/dump.%p", f"--log-file={profiles}/valgrind.%p.log"]
    return ["valgrind", "--tool=callgrind", "--vgdb=no", *output, *options]


@contextmanager
def private_store(store, directory, profiles):
    """Yields the DSN of an empty store. Given `profiles`, Redis writes one at each ECHO."""
    if store == "sqlite":
        yield f"sqlite:{directory}/jobs.db"
        return
    environment = dict(os.environ)
    if store == "redis" and profiles:
        wrapper = environment["REDIS_SERVER"] = profiles / "redis-server"
        valgrind = shlex.join(callgrind(profiles, "--dump-before=echoCommand"))
        server = f'{shlex.quote(REDIS_SERVER)} "$@"'
        wrapper.write_text(
            f'#!/bin/sh\n[ "$1" != --version ] || exec {server}\nexec {valgrind} {server}\n'
        )
        wrapper.chmod(0o755)
    tool, data = ROOT / "tools/server", tempfile.mkdtemp()
    arguments = ["--owner", str(os.getpid()), "--", *SERVER_ARGUMENTS[store].split()]
    dsn = output_of(tool, "start", store, data, *arguments, env=environment)
    try:
        yield dsn
    finally:
        output_of(tool, "remove", data)


def read_counters(store, dsn, report):
    """Returns the totals so far. `report` is the line that preload.c sends at a mark."""
    round_trips, wal_pages, commits = map(int, report.split())
    if store == "sqlite":
        return {"commits": commits, "WAL pages": wal_pages}
    counters = {"round trips": round_trips}
    if store == "redis":
        output_of("redis-cli", "-u", dsn, "ECHO", "mark")
    elif store == "postgres":
        query = "SELECT pg_current_wal_insert_lsn() - '0/0'"
        counters["WAL bytes"] = int(output_of("psql", "-XAtc", query, dsn))
    else:
        query = """SELECT SUM(variable_value) FROM information_schema.global_status
            WHERE variable_name IN ('HANDLER_WRITE', 'HANDLER_UPDATE', 'HANDLER_DELETE')"""
        address = ["-h127.0.0.1", f"-P{urlsplit(dsn).port}", "-ujobqueue", "--skip-ssl"]
        counters["rows written"] = int(
            output_of("mariadb", "--no-defaults", *address, "-Ne", query)
        )
    return counters


def kill_worker(master):
    """With a frozen clock, the dispatcher would never notice the death of its master."""
    os.kill(master, signal.SIGSTOP)
    children = subprocess.run(["pgrep", "-P", str(master)], capture_output=True).stdout.split()
    for pid in [*children, master]:
        os.kill(int(pid), signal.SIGKILL)


def run_program(store, language, profiles):
    """Returns the counters at each mark, that is, at the start and the end of each workload."""
    with (
        tempfile.TemporaryDirectory() as directory,
        private_store(store, directory, profiles if language == "PHP" else None) as dsn,
        socket.create_server(f"{directory}/marks", family=socket.AF_UNIX) as listener,
    ):
        environment = {name: os.environ[name] for name in ("PATH", "LD_LIBRARY_PATH", "PYTHONPATH")}
        environment.update(LD_PRELOAD=str(OUTPUT / "preload.so"), PYTHONHASHSEED="0")
        options = "" if store == "sqlite" else "?connect_timeout=600&read_timeout=600"
        command = [*callgrind(profiles, "--instr-atstart=no"), *PROGRAMS[language], dsn + options]
        workloads = WORKLOADS if language == "PHP" else PYTHON_WORKLOADS
        command += map(str, [MARGIN, *(WORKLOADS[name] for name in workloads)])
        process = subprocess.Popen(command, cwd=directory, env=environment)
        marks, deadline = [], time.monotonic() + TIMEOUT_SECONDS
        try:
            while process.poll() is None and time.monotonic() < deadline:
                if select.select([listener], [], [], 0.1)[0]:
                    with listener.accept()[0] as connection, connection.makefile() as reports:
                        marks.append(read_counters(store, dsn, reports.readline()))
        finally:
            if process.poll() is None:
                kill_worker(process.pid)
        if process.wait() != 0 or len(marks) != 2 * len(workloads):
            sys.exit(f"costs: {language} on {store} failed or timed out after {len(marks)} marks")
        return marks


def read_profiles(profiles):
    """Yields (workload, process, instructions), and names the profiles after the first two."""
    for path in list(profiles.glob("dump.*")):
        text = path.read_text(errors="replace")
        role, mark = None, 0
        if match := re.search(r"^desc: Trigger: Client Request: (\w+) (\d+)", text, re.M):
            role, mark = match[1], int(match[2])
        elif "desc: Trigger: --dump-before" in text:
            role, mark = "server", int(path.suffix[1:])
        if role is None or mark % 2 == 1:  # the work between two measurements
            path.unlink()
            continue
        workload = list(WORKLOADS)[mark // 2 - 1]
        if role == "caller":
            role = "producer" if "push" in workload else "child"
        path.rename(profiles / f"{workload}-{role}.out".replace(" ", "-"))
        yield workload, role, int(re.search(r"^totals: (\d+)", text, re.M)[1])


def measure(store, language):
    """Returns the counts per job by name."""
    profiles = OUTPUT / f"{store}-{language.lower()}"
    profiles.mkdir()
    marks = run_program(store, language, profiles)
    totals = {}
    for workload, role, instructions in read_profiles(profiles):
        process = f"{language} {role}" if role in ("producer", "child") else role
        if role != "child" or store == "redis":  # a child does the same work on every store
            totals[workload, f"{process} instructions"] = instructions
    for workload, start, end in zip(WORKLOADS, marks[::2], marks[1::2]):
        totals.update({(workload, name): end[name] - start[name] for name in start})
    return {
        f"{store}, {workload}: {name}": float(f"{total / WORKLOADS[workload]:.4g}")
        for (workload, name), total in totals.items()
    }


def measure_first_dispatch(store):
    php = [argument for argument in PHP if argument != "-n"]  # php.ini loads PDO
    with private_store(store, directory=None, profiles=None) as dsn:
        workloads = json.loads(output_of(*php, HERE / "first_dispatch.php", dsn))
    return {
        f"{store}, {workload}: {name}": float(count)
        for workload, counts in workloads.items()
        for name, count in counts.items()
    }


def measure_all():
    shutil.rmtree(OUTPUT, ignore_errors=True)
    OUTPUT.mkdir()
    sources = [HERE / "preload.c", ROOT / "tools/dev/no_deepbind.c"]
    flags = ["-O2", "-D_GNU_SOURCE", "-U_FORTIFY_SOURCE", "-fPIC", "-shared", "-pthread"]
    output_of(COMPILER[0], *flags, *sources, "-o", OUTPUT / "preload.so")
    with ThreadPoolExecutor(os.cpu_count()) as executor:
        python = executor.submit(measure, "redis", "Python")
        php = [executor.submit(measure, store, "PHP") for store in (*SERVER_ARGUMENTS, "sqlite")]
        php += [executor.submit(measure_first_dispatch, store) for store in ("postgres", "mariadb")]
    # Only the producer and the child depend on the language.
    counts = {name: n for name, n in python.result().items() if "Python" in name}
    for measurement in php:
        counts.update(measurement.result())
    return dict(sorted(counts.items()))


# ---- comparing -----------------------------------------------------------------------------------


def compare(recorded, current):
    """Prints every count, and returns the number of failures."""
    differences = [
        f"{tool} is {version}, not {recorded['toolchain'].get(tool)}"
        for tool, version in current["toolchain"].items()
        if version != recorded["toolchain"].get(tool)
    ]
    failures = 0
    print(f"{'per job':58}{'recorded':>10}{'now':>10}")
    for name in sorted(recorded["counts"] | current["counts"]):
        before, now = recorded["counts"].get(name, 0), current["counts"].get(name, 0)
        if not before or not now:
            result = "FAILED: not " + ("recorded" if now else "measured")
        elif min(before, now) < 0:
            result = "FAILED: negative"
        else:
            change = now / before - 1
            result = f"{change:+7.1%}" + ("  FAILED" if change > TOLERANCE else "")
        failures += "FAILED" in result
        print(f"{name:58}{before:10,.7g}{now:10,.7g}  {result}")
    if failures and differences:
        print(f"The toolchain differs from the recorded one: {'; '.join(differences)}.")
        print("To see whether that is the cause, run the check without your change.")
    return failures


def main():
    current = {"toolchain": toolchain(), "counts": measure_all()}
    failures = compare(json.loads(RECORDED.read_text()), current)
    if "--write" in sys.argv:
        RECORDED.write_text(json.dumps(current, indent=2) + "\n")
        print(f"wrote {RECORDED}")
    elif failures:
        sys.exit(
            f"costs: {failures} counts are missing or rose by more than {TOLERANCE:.0%}. The "
            f"profiles are in {OUTPUT}. If the change is intended, run ./dev costs --write."
        )


if __name__ == "__main__":
    main()
