# SPDX-License-Identifier: MIT
"""Worker pools: timeouts, exits, crashes, signals, and handlers that alter their process.

In a pool, the master process forks and supervises the children, which run the jobs. The `program`
fixture (conftest.py) runs a worker script in a subprocess. In the script, @on(name) registers a
handler and record() passes values to the test.
"""
from __future__ import annotations

import os
import signal
import sys
import textwrap

import pytest

from conftest import Program, WorkerRun, wait_for


def failure_of(run: WorkerRun, name: str) -> tuple[str, str, str]:
    """Returns the reason, the last outcome and its message for a dead job."""
    info = run.dead(name)
    last = info.history[-1]
    return info.reason, last["outcome"], last["message"] or ""


def test_pool_runs_tasks(program: Program) -> None:
    """Rules C4, D1, E1: two children run each job once, including a retry and async jobs."""
    program.queue.push_many([("plain", {"n": i}) for i in range(20)])
    program.queue.push_many([("awaits", {"n": i}) for i in range(20)])
    run = program.run(
        """
        @task("plain", tries=2)
        def plain(job: Job, n: int):
            if n == 3 and job.attempt == 1:
                raise ValueError("first time")
            record("plain", n, os.getpid(), job.attempt)
        @task("awaits")
        async def awaits(n: int):
            await asyncio.sleep(0.001)
            record("awaits", n, os.getpid(), 1)
        worker.register(plain, awaits)
        """,
        processes=2,
        backoff=0,
    )
    assert run.code == 0, run.err
    rows = run.records()
    assert sorted(row[1] for row in rows if row[0] == "plain") == list(range(20))
    assert sorted(row[1] for row in rows if row[0] == "awaits") == list(range(20))
    assert [row[3] for row in rows if row[:2] == ["plain", 3]] == [2]
    assert "Failed: plain" in run.out and run.out.splitlines()[-1] == "Ran 41 jobs"


# Handler bodies that block in different ways, by job name.
BLOCKING_HANDLERS = {
    "sleep": "time.sleep(60)",
    "loop": "while True: pass",
    "lock": "lock = threading.Lock(); lock.acquire(); lock.acquire()",
    "recv": "import socket\na, b = socket.socketpair()\nwith a, b: a.recv(1)",
    "queue": "import queue as q; q.Queue().get()",
    "select": "import select; select.select([], [], [])",
    "regex": "import re; re.match(r'(a+)+$', 'a' * 64 + 'b')",
    "process": "subprocess.run(['sleep', '60'])",
    "join": "t = threading.Thread(target=time.sleep, args=(60,), daemon=True); t.start(); t.join()",
    "own_loop": "asyncio.run(asyncio.sleep(60))",
    "wrapped": """
try:
    time.sleep(60)
except JobTimeout as error:
    raise RuntimeError("wrapped by a library") from error
""",
}


@pytest.mark.slow
def test_timeout_interrupts_blocking_calls(program: Program) -> None:
    """Rules I1, I4: JobTimeout ends sleeps, locks, reads and loops; the child is then replaced."""
    source = ""
    for name, body in BLOCKING_HANDLERS.items():
        source += (
            f"@on({name!r})\ndef {name}(job, payload):\n"
            + textwrap.indent(body.strip("\n"), "    ")
            + "\n"
        )
        program.queue.push(name)
        program.queue.push("next")
    source += "@on('next', timeout=0)\ndef after(job, payload): record(os.getpid())\n"
    run = program.run(source, timeout=0.3, timeout_grace=30)
    assert run.code == 0, run.err
    for name in BLOCKING_HANDLERS:
        reason, last_outcome, message = failure_of(run, name)
        assert (reason, last_outcome) == (
            "timed_out",
            "timed_out",
        ), f"{name}: {reason} {last_outcome} {message}"
        assert "killed" not in message, name
    assert len(run.records()) == len(set(run.records())) == len(BLOCKING_HANDLERS)


def test_async_handlers_are_cancelled(program: Program) -> None:
    """Rule I1: the task is cancelled through its loop; the loop serves the next job."""
    for name in ("sleeps", "cleans", "waits", "next"):
        program.queue.push(name)
    run = program.run(
        """
        @on("sleeps")
        async def sleeps(job, payload): await asyncio.sleep(60)
        @on("cleans")
        async def cleans(job, payload):
            try:
                await asyncio.sleep(60)
            finally:
                await asyncio.sleep(0.05)
                record("cleaned")
        @on("waits")
        async def waits(job, payload):
            await asyncio.gather(asyncio.sleep(60), asyncio.Event().wait())
        @on("next", timeout=0)
        async def after(job, payload): record("next")
        """,
        timeout=0.3,
    )
    assert run.code == 0, run.err
    for name in ("sleeps", "cleans", "waits"):
        reason, last_outcome, message = failure_of(run, name)
        assert (reason, last_outcome) == (
            "timed_out",
            "timed_out",
        ) and "killed" not in message, name
        assert run.dead(name).last_error["class"] == "jobqueue.JobTimeout"  # type: ignore[index]
    assert run.records() == ["cleaned", "next"]


def test_handler_that_ignores_its_timeout_is_killed(program: Program) -> None:
    """Rules I1, I2: a handler is killed, and recorded as killed, if it swallows the exception,
    stays in a long C call or never yields to the event loop."""
    for name in ("swallows", "c_call", "busy"):
        program.queue.push(name)
    program.queue.push("next")
    run = program.run(
        """
        import itertools
        @on("swallows")
        def swallows(job, payload):
            while True:
                try: time.sleep(60)
                except JobTimeout: record("swallowed")
        @on("c_call")
        def c_call(job, payload): sum(itertools.repeat(1))
        @on("busy")
        async def busy(job, payload):
            while True: pass
        @on("next", timeout=0)
        def after(job, payload): record("next")
        """,
        timeout=0.3,
        timeout_grace=0.4,
    )
    assert run.code == 0, run.err
    for name in ("swallows", "c_call", "busy"):
        reason, last_outcome, message = failure_of(run, name)
        assert (reason, last_outcome) == ("timed_out", "timed_out") and "killed" in message, name
    assert run.records() == ["swallowed", "next"]


def test_exits_and_crashes(program: Program) -> None:
    """Rules D4, D5: only the responsible job fails, and the other jobs run."""
    names = ["exits", "os_exit", "segv", "kill", "abort", "async_exit"]
    for name in names:
        program.queue.push(name)
        program.queue.push("good")
    run = program.run(
        """
        import ctypes, faulthandler
        devnull = os.open(os.devnull, os.O_WRONLY)
        faulthandler.enable(file=devnull)
        @on("exits")
        def exits(job, payload): sys.exit(3)
        @on("os_exit")
        def os_exit(job, payload): os._exit(4)
        @on("segv")
        def segv(job, payload): ctypes.string_at(0)
        @on("kill")
        def kill(job, payload): os.kill(os.getpid(), signal.SIGKILL)
        @on("abort")
        def abort(job, payload): os.abort()
        @on("async_exit")
        async def async_exit(job, payload):
            await asyncio.sleep(0)
            raise SystemExit(5)
        @on("good")
        def good(job, payload): record("good")
        """,
        max_crashes=1,
    )
    assert run.code == 0, run.err
    assert run.records() == ["good"] * len(names)
    assert failure_of(run, "exits")[1] == "exited" and "3" in failure_of(run, "exits")[2]
    assert failure_of(run, "async_exit")[1] == "exited" and "5" in failure_of(run, "async_exit")[2]
    assert failure_of(run, "os_exit")[1] == "exited" and "4" in failure_of(run, "os_exit")[2]
    for name, signal_number in (("segv", "11"), ("kill", "9"), ("abort", "6")):
        reason, last_outcome, message = failure_of(run, name)
        assert (reason, last_outcome) == ("crashed", "crashed") and signal_number in message, (
            name,
            message,
        )


@pytest.mark.slow
def test_handlers_that_alter_their_process(program: Program) -> None:
    """Rule D7: jobs and timeouts still work after a handler forks, starts threads, or changes
    signal handlers, the working directory or logging."""
    names = [
        "forks",
        "pool",
        "thread",
        "signals",
        "alarm",
        "chdir",
        "logs",
        "atexit",
        "exec",
    ]
    for name in names:
        program.queue.push(name)
        program.queue.push("times_out")  # the timeout works after each of them
    run = program.run(
        """
        import multiprocessing, concurrent.futures
        def double(x): return 2 * x
        @on("forks")
        def forks(job, payload):
            if os.fork() == 0: return          # must not settle the job
            if os.fork() == 0: raise ValueError("in the forked process")
            if os.fork() == 0: sys.exit(7)
            statuses = sorted(os.waitstatus_to_exitcode(os.wait()[1]) for _ in range(3))
            record("forks", statuses)
        @on("pool", timeout=30)
        def pool(job, payload):
            sleeper = multiprocessing.Process(target=time.sleep, args=(60,))
            sleeper.start()
            sleeper.terminate()
            sleeper.join()
            with multiprocessing.Pool(2) as p:
                record("pool", p.map(double, [1, 2]), sleeper.exitcode)
            with concurrent.futures.ThreadPoolExecutor(2) as e: list(e.map(double, [1]))
        @on("thread")
        def thread(job, payload):
            threading.Thread(target=time.sleep, args=(0.5,)).start()
            record("thread")
        @on("signals")
        def signals(job, payload):
            for number in (signal.SIGURG, signal.SIGTERM, signal.SIGINT, signal.SIGCHLD):
                signal.signal(number, signal.SIG_IGN)
            signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGURG, signal.SIGTERM})
            record("signals")
        @on("alarm")
        def alarm(job, payload):
            hits = []
            signal.signal(signal.SIGALRM, lambda *a: hits.append(1))
            signal.setitimer(signal.ITIMER_REAL, 0.01)
            while not hits: time.sleep(0.01)
            record("alarm", len(hits))
        @on("chdir")
        def chdir(job, payload):
            os.chdir("/")
            record("chdir")
        @on("logs")
        def logs(job, payload):
            logging.basicConfig(level=logging.INFO)
            logging.getLogger("app").info("a line of the application")
            print("printed by a handler")
            sys.stdout.write("no trailing newline")
            record("logs", os.getcwd() != "/")
        @on("atexit")
        def at_exit(job, payload):
            import atexit
            atexit.register(record, "must not run twice or hang")
            record("atexit")
        @on("exec")
        def execute(job, payload):
            done = subprocess.run(["echo", "x"], capture_output=True)
            record("exec", done.stdout.decode().strip())
        @on("times_out", timeout=0.5)
        def times_out(job, payload): time.sleep(60)
        @on("async")
        async def awaits(job, payload): record("async")
        """
    )
    assert run.code == 0, run.err
    rows = {row if isinstance(row, str) else row[0]: row for row in run.records()}
    assert set(names) <= set(rows), run.out + run.err
    assert (
        rows["forks"][1] == [0, 1, 7]
        and rows["pool"][1:] == [[2, 4], -signal.SIGTERM]
        and rows["alarm"][1] == 1
    )
    assert rows["logs"][1] is True and rows["exec"][1] == "x"
    dead = run.queue.jobs(state="dead", limit=100)
    assert {info.name for info in dead} == {"times_out"} and len(dead) == len(names), run.out
    assert {info.reason for info in dead} == {"timed_out"}
    assert not any("killed" in str(info.history[-1]["message"]) for info in dead), run.out
    assert "printed by a handler\n" in run.out and "INFO:app:a line of the application" in run.err
    assert "ValueError: in the forked process" in run.err


def test_output_of_a_killed_child_is_not_lost(program: Program) -> None:
    """Rule D7: output is line-buffered in a child."""
    program.queue.push("a")
    run = program.run(
        """
        @on("a")
        def a(job, payload):
            print("a line before the end")
            os.kill(os.getpid(), signal.SIGKILL)
        """,
        max_crashes=1,
    )
    assert "a line before the end\n" in run.out


def test_pool_events(program: Program) -> None:
    """Rule M1: each event fires in the right process with the right arguments."""
    program.queue.push("crash")
    program.queue.push("slow")
    program.queue.push("retries")
    run = program.run(
        """
        master = os.getpid()
        for name in ("worker.starting", "worker.stopping", "child.started", "child.stopping",
                     "job.crashed", "job.timed_out", "job.retrying"):
            def listener(event, name=name):
                record(name, os.getpid() == master, event.job and event.job.name, event.data)
            worker.on(name, listener)
        @on("crash")
        def crash(job, payload): os.kill(os.getpid(), signal.SIGKILL)
        @on("slow", timeout=0.2)
        def slow(job, payload): time.sleep(60)
        @on("retries", tries=2)
        def retries(job, payload):
            if job.attempt == 1: raise ValueError("once")
        """,
        max_crashes=1,
    )
    assert run.code == 0, run.err
    rows = run.records()
    assert rows[0][:2] == ["worker.starting", True] and rows[-1][:2] == ["worker.stopping", True]
    assert rows[-1][3]["code"] == 0 and rows[-1][3]["reason"]
    by_name = {row[0]: row for row in rows}
    for name, job in (
        ("job.crashed", "crash"),
        ("job.timed_out", "slow"),
        ("job.retrying", "retries"),
    ):
        assert by_name[name][1:3] == [False, job], rows
    assert by_name["child.started"][1] is False and by_name["child.stopping"][1] is False


def test_events_outlive_the_child_that_had_yet_to_read_them(program: Program) -> None:
    """Rule M1. A listener kills the child, so its own event must not be repeated."""
    ids = [program.queue.push("fails", i, tries=2, backoff=3600) for i in range(40)]
    process = program.start(
        """
        def listener(event):
            record(event.job.id)
            if event.job.payload % 10 == 0:
                os.kill(os.getpid(), signal.SIGKILL)
        worker.on("job.retrying", listener)
        @on("fails")
        def fails(job, payload): raise ValueError("no")
        """,
        stop_when_empty=False,
        output="quiet",
    )
    try:
        wait_for(lambda: len(program.records()) >= len(ids), "every event")
    finally:
        process.terminate()
        program.wait(process)
    assert sorted(program.records()) == sorted(ids)


def test_failure_hook_runs_after_a_crash(program: Program) -> None:
    """Rule F6: the failure hook runs in a live child."""
    program.queue.push("crash", {"n": 1})
    program.queue.push("slow")
    run = program.run(
        """
        def failed(info, error):
            record(info.name, info.reason, info.payload, error.class_name, os.getpid())
        @on("crash", failed=failed)
        def crash(job, payload):
            record("pid", os.getpid())
            os.kill(os.getpid(), signal.SIGKILL)
        @on("slow", timeout=0.2, failed=failed)
        def slow(job, payload): time.sleep(60)
        """,
        max_crashes=1,
    )
    assert run.code == 0, run.err
    rows = {row[0]: row for row in run.records()}
    assert rows["crash"][1:4] == ["crashed", {"n": 1}, None] and rows["crash"][4] != rows["pid"][1]
    assert rows["slow"][1:4] == ["timed_out", None, "jobqueue.JobTimeout"]
    assert "Queue job crash " in run.err and "failed permanently" in run.err


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_a_stop_lets_running_jobs_finish(program: Program, number: signal.Signals) -> None:
    """Rule H1: the running job sees is_stopping() and finishes before the worker exits."""
    program.queue.push("a")
    process = program.start(
        """
        @on("a")
        def a(job, payload):
            record("started")
            while not job.is_stopping(): time.sleep(0.01)
            time.sleep(0.1)
            record("finished")
        """,
        stop_when_empty=False,
    )
    wait_for(program.records, "the job to start")
    process.send_signal(number)
    run = program.wait(process)
    assert (
        run.code == 0
        and run.records() == ["started", "finished"]
        and run.queue.jobs(state="dead") == []
    )
    assert "Stopping: shutdown requested" in run.out


def test_ctrl_c_ends_an_idle_worker(program: Program) -> None:
    """Rules H1, H2: the worker exits without a traceback."""
    process = program.start("", stop_when_empty=False, sleep=3600, lease=3600)
    assert process.stdout is not None
    assert "watching" in process.stdout.readline()
    wait_for(program.queue.workers, "the worker to register")
    process.send_signal(signal.SIGINT)
    run = program.wait(process)
    assert run.code == 0 and "Traceback" not in run.err


def test_hard_cancellation_raises_job_stop(program: Program) -> None:
    """Rule L3: the error code distinguishes a cancellation from a shutdown."""
    id = program.queue.push("plain")
    process = program.start(
        """
        @on("plain")
        def plain(job, payload):
            record("started")
            try: time.sleep(60)
            except JobStop as error: record(error.error_code); raise
        """,
        processes=1,
    )
    wait_for(program.records, "the job to start")
    program.queue.cancel(str(id), hard=True)
    assert program.wait(process).records() == ["started", "cancelled"]


def test_a_second_stop_raises_job_stop(program: Program) -> None:
    """Rule H1: the job is requeued without using a try."""
    program.queue.push("plain")
    program.queue.push("awaits")
    process = program.start(
        """
        @on("plain")
        def plain(job, payload):
            record("started")
            try: time.sleep(60)
            except JobStop as error: record(f"{error.error_code}: {error}"); raise
        @on("awaits")
        async def awaits(job, payload):
            record("started")
            await asyncio.sleep(60)
        """,
        stop_when_empty=False,
        processes=2,
        timeout=0,
    )
    wait_for(lambda: len(program.records()) == 2, "both jobs to start")
    process.send_signal(signal.SIGTERM)
    process.send_signal(signal.SIGINT)
    run = program.wait(process)
    assert run.code == 130, run.err
    assert len(run.records()) == 3 and "stopped: the worker is stopping" in run.records()[2]
    for name in ("plain", "awaits"):
        job = next(j for j in run.queue.jobs("default", "ready") if j.name == name)
        assert (job.failures, job.crashes) == (0, 0) and job.attempt == 1


def test_stop_ready_statistics_from_a_handler(program: Program) -> None:
    """Rule G5: a handler in a child can query and stop its worker."""
    program.queue.push("a")
    program.queue.push("b", delay=3600)
    run = program.run(
        """
        @on("a")
        def a(job, payload):
            while not worker.ready(): time.sleep(0.01)
            record(worker.ready(), worker.counters()["received"], ":" in worker.id())
            worker.stop()
        """,
        stop_when_empty=False,
    )
    assert run.code == 0 and run.records() == [[True, 1, True]]


def test_application_threads_keep_running_in_the_master(program: Program) -> None:
    """The master releases the GIL while the pool runs, including around forks."""
    for _ in range(3):
        program.queue.push("a")
    run = program.run(
        """
        ticks = []
        def tick():
            while True:
                ticks.append(time.monotonic())
                time.sleep(0.01)
        threading.Thread(target=tick, daemon=True).start()
        @on("a")
        def a(job, payload): time.sleep(0.2)
        worker.on("worker.stopping", lambda event: record(len(ticks)))
        """,
        recycle_jobs=1,
    )
    assert run.code == 0, run.err
    assert run.records()[0] > 20


def test_random_numbers_differ_between_children(program: Program) -> None:
    """Each child reseeds the random module."""
    program.queue.push_many([("a", None)] * 4)
    run = program.run(
        """
        import random
        random.seed(1)
        @on("a")
        def a(job, payload): record(random.random())
        """,
        recycle_jobs=1,
    )
    assert run.code == 0 and len(set(run.records())) == 4


def test_invalid_start_raises(program: Program) -> None:
    """Rule J1: after a usage error, run() restores the signal handlers and raises ValueError."""
    path = program.write(
        """
        before = signal.getsignal(signal.SIGURG), signal.getsignal(signal.SIGTERM)
        try:
            worker.run("bad,,name")
        except ValueError as error:
            after = signal.getsignal(signal.SIGURG), signal.getsignal(signal.SIGTERM)
            record(str(error), after == before)
        """
    )
    assert os.system(f"{sys.executable} {path} >/dev/null 2>&1") == 0
    rows = program.records()
    assert rows[0][1] is True and "queue" in rows[0][0]


# rule N7
@pytest.mark.parametrize("processes", [0, 1])
def test_retry_sees_the_last_progress(program: Program, processes: int) -> None:
    program.queue.push("fails")
    program.run(
        """
        @on("fails", tries=3, backoff=0)
        def fails(job, payload):
            record((worker.queue.find(job.id).progress or {}).get("note"))
            job.progress(0, "begun")
            job.progress(50, f"attempt {job.attempt}")
            raise RuntimeError
        """,
        processes=processes,
    )
    assert program.records() == [None, "attempt 1", "attempt 2"]
