# SPDX-License-Identifier: MIT
"""Clients that the application creates while it loads deliver what jobs give them (rules K6, K7).

The tests that run `work` also run it without children, which is how other workers behave.
"""
import subprocess
import sys

import pytest

JOBS = 5
IN_EACH_CHILD = "Loading the application in each child"

CLIENT = """
import atexit, weakref
class Client:
    def __init__(self):
        self.events = []
    def flush(self):
        while self.events:
            record(self.events.pop())
class DestructingClient(Client):
    def __del__(self):
        self.flush()
worker.handle("a", lambda job, n: client.events.append(n))
"""


def work(program, source, *options):
    """Runs all jobs with the `work` command, and returns its stderr."""
    program.queue.push_many([("a", n) for n in range(JOBS)])
    program.write(source)
    command = [sys.executable, "-m", "jobqueue", "work", "--app=program:worker", *options]
    run = subprocess.run(
        [*command, "--stop-when-empty"], cwd=program.directory, capture_output=True, text=True
    )
    stats = program.queue.stats("default")
    assert (run.returncode, stats.dead, stats.backlog) == (0, 0, 0), run.stdout + run.stderr
    assert "Traceback" not in run.stderr
    return run.stderr


@pytest.mark.parametrize("option", ["--processes=0", "--processes=2", "--preload=false"])
@pytest.mark.parametrize(
    "setup",
    [
        "client = Client(); atexit.register(client.flush)",
        "client = Client(); weakref.finalize(client, client.flush)",
        "client = DestructingClient()",
    ],
    ids=["atexit", "finalize", "destructor"],
)
def test_buffered_events_are_sent_once(program, setup, option):
    assert IN_EACH_CHILD not in work(program, CLIENT + setup, option)
    assert sorted(program.records()) == list(range(JOBS))


def test_failing_destructor_does_not_stop_the_others(program):
    source = """
class Failing:
    def __del__(self, master=os.getpid(), getpid=os.getpid):
        assert getpid() == master, "failed in a child"
first, client, last = Failing(), DestructingClient(), Failing()
"""
    program.queue.push("a", 1)
    run = program.run(CLIENT + source)
    assert (run.code, run.records()) == (0, [1]) and "failed in a child" in run.err


@pytest.mark.parametrize("option", ["--processes=0", "--processes=2"])
@pytest.mark.parametrize(
    "setup",
    ["client = Sender(Connection())", "client = Sender(); client.connections.append(Connection())"],
    ids=["older", "newer"],
)
def test_object_is_destroyed_before_those_that_it_holds(program, setup, option):
    source = f"""
class Connection:
    is_open = True
    def __del__(self):
        self.is_open = False
class Sender(Client):
    def __init__(self, *connections):
        self.events, self.connections = [], list(connections)
    def __del__(self):
        if self.connections[0].is_open:
            self.flush()
def connect(event):
    global client
    {setup}
worker.on("child.started", connect)
"""
    work(program, CLIENT + source, option)
    assert sorted(program.records()) == list(range(JOBS))


@pytest.mark.parametrize("processes", [0, 1])
def test_child_does_not_stop_a_log_listener_that_serves_all_processes(program, processes):
    source = """
        import atexit, multiprocessing
        from logging.handlers import QueueHandler, QueueListener
        records = multiprocessing.Queue()
        listener = QueueListener(records, logging.FileHandler("log"))
        listener.start(), atexit.register(listener.stop)
        logging.getLogger("shop").addHandler(QueueHandler(records))
        def log_and_wait(job, n):  # the queue sends from a thread
            logging.getLogger("shop").warning("job")
            while os.path.getsize("log") <= n * len("job "):
                time.sleep(0.01)
        worker.handle("a", log_and_wait, timeout=3, tries=1)
        """
    program.queue.push_many([("a", n) for n in range(JOBS)])
    options = {"recycle_jobs": 1} if processes else {}
    assert program.run(source, processes=processes, **options).code == 0
    assert (program.directory / "log").read_text().split() == ["job"] * JOBS


@pytest.mark.parametrize("option", ["--processes=0", "--processes=2"])
def test_thread_of_the_application_serves_jobs(program, option):
    source = """
        import atexit, queue as queues
        from logging.handlers import QueueHandler, QueueListener
        records = queues.SimpleQueue()
        listener = QueueListener(records, logging.FileHandler("log"))
        listener.start(), atexit.register(listener.stop)
        logging.getLogger("shop").addHandler(QueueHandler(records))
        worker.handle("a", lambda job, n: logging.getLogger("shop").warning("job"))
        """
    errors = work(program, source, option)
    assert (program.directory / "log").read_text().split() == ["job"] * JOBS
    assert (IN_EACH_CHILD in errors) == (option != "--processes=0")


def test_subprocess_of_the_application_outlives_the_first_child(program):
    source = """
        import atexit
        server = subprocess.Popen(["sleep", "600"])
        atexit.register(lambda: (server.kill(), server.wait()))
        worker.handle("a", lambda job, n: record(server.poll()))
        """
    assert IN_EACH_CHILD in work(program, source, "--recycle-jobs=2")
    assert program.records() == [None] * JOBS


@pytest.mark.parametrize(
    ("module", "setup"),
    [
        ("numpy", "numpy.ones((300, 300)) @ numpy.ones((300, 300))"),
        ("sentry_sdk", "sentry_sdk.init('http://key@127.0.0.1:1/1', auto_enabling_integrations=0)"),
        ("os", "ended = subprocess.Popen('true'); os.waitid(os.P_PID, ended.pid, EXITED)"),
    ],
    ids=["numpy", "sentry", "ended subprocess"],
)
def test_application_without_lasting_threads_is_loaded_once(program, module, setup):
    pytest.importorskip(module)
    source = f"""
        import {module}
        EXITED = os.WEXITED | os.WNOWAIT
        {setup}
        worker.handle("a", lambda job, n, loaded_by=os.getpid(): record(loaded_by == os.getppid()))
        """
    errors = work(program, source)
    assert program.records() == [True] * JOBS and "thread" not in errors


def test_application_with_a_thread_and_a_port_is_told_to_use_no_children(program):
    source = """
        import socket
        server = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=threading.Event().wait, daemon=True).start()
        worker.handle("a", lambda job, n: None)
        """
    errors = work(program, source)
    assert IN_EACH_CHILD not in errors and "set processes to 0" in errors


@pytest.mark.parametrize(
    "setup",
    [
        "owner = tempfile.TemporaryDirectory(); path = owner.name",
        "owner = tempfile.TemporaryDirectory(); path = owner.name; atexit.register(owner.cleanup)",
        "owner = tempfile.NamedTemporaryFile(); path = owner.name",
        "path = tempfile.mkdtemp(); atexit.register(shutil.rmtree, path)",
        "path = tempfile.mkdtemp(); atexit.register(functools.partial(shutil.rmtree, path))",
        "path = tempfile.mkdtemp(); weakref.finalize(tempfile, shutil.rmtree, path)",
        "path = tempfile.mkstemp()[1]; atexit.register(os.remove, path)",
        "path = tempfile.mkstemp()[1]; atexit.register(pathlib.Path(path).unlink)",
        "owner = get_context('fork').Process(target=time.sleep, args=[600], daemon=True); "
        "owner.start(); path = f'/proc/{owner.pid}/cwd'",
    ],
    ids=range(9),
)
def test_only_the_master_removes_what_all_children_use(program, setup):
    source = f"""
        import atexit, pathlib, shutil, tempfile, warnings, weakref
        from multiprocessing import get_context
        warnings.simplefilter("ignore", ResourceWarning)
        {setup}
        worker.handle("a", lambda job, n: record([path, os.path.exists(path)]))
        """
    program.queue.push_many([("a", n) for n in range(JOBS)])
    run = program.run(source, recycle_jobs=1, processes=1)
    path = run.records()[0][0]
    assert run.records() == [[path, True]] * JOBS and "Traceback" not in run.err
    assert not (program.directory / path).exists()


def test_line_of_an_exit_handler_stays_whole(program):
    """Rule D7."""
    source = """
        import atexit
        def flush():
            print("flushing ", end="", flush=True)
            time.sleep(0.3)
            print("done")
        worker.on("child.started", lambda event: atexit.register(flush))
        """
    assert "flushing done\n" in program.run(source, output="quiet").out
