# SPDX-License-Identifier: MIT
"""Several pools under one supervisor, in PHP and Python (rules W5 to W8).

Each test deploys releases into releases/N and switches the symbolic link `current`. A release has
its pools in pools.json. A job appends "RELEASE NAME" to a ledger, as in test_rolling_restart.py.
"""
import json
import os
import pty
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import jobqueue
import pytest
from test_rolling_restart import PHP, Site, systemd  # noqa: F401

PHP_APP = """<?php
$record = fn ($text) => file_put_contents(getenv('SITE') . '/ledger', "@N@ $text\\n", FILE_APPEND);
$worker = new JobQueue\\Worker(new JobQueue\\Queue());
$worker->handle('short', fn () => $record('short'));
$pools = json_decode(file_get_contents('pools.json'), true);
if ($argv[1] === 'call') {
    exit(JobQueue\\Pools::run($pools, fn ($name, $queues, $o) => $worker->run($queues, ...$o)));
}
exit(JobQueue\\Console::run($argv, $worker->pools($pools)));
"""
PYTHON_APP = """import json, os, sys, time, jobqueue
site = os.environ["SITE"]

def record(text):
    with open(f"{site}/ledger", "a") as ledger:
        print("@N@", text, file=ledger)

def long(job, _):
    record("long")
    while not os.path.exists(f"{site}/gate"):
        time.sleep(0.05)
    record("end")

def run_pool(name, queues, options):
    if name != "broken":
        return worker.run(queues, **options)
    while not os.path.getsize(f"{site}/ledger"):  # until another pool runs a job
        time.sleep(0.05)
    return 2

worker = jobqueue.Worker(jobqueue.Queue())
worker.handle("short", lambda job, _: record("short"))
worker.handle("long", long)
worker.handle("print", lambda job, letter: print((letter * 20000 + "\\n") * 4, end=""))
with open("pools.json") as file:
    pools = json.load(file)
if sys.argv[1] == "call":
    sys.exit(jobqueue.run_pools(pools, run_pool))
if "single" not in pools:
    worker.pools(pools)
if __name__ == "__main__":
    sys.exit(jobqueue.console.run(sys.argv, worker))
"""
PROGRAMS = {"php": [*PHP, "app.php"], "python": [sys.executable, "app.py"]}
slow = pytest.mark.slow


def named(*names, **options):
    """Returns pools that each serve the queue with their name."""
    return {name: {"queues": [name], **options} for name in names}


class PoolSite(Site):
    def deploy(self, pools=None):
        release = super().deploy()
        for name, text in {"app.php": PHP_APP, "app.py": PYTHON_APP}.items():
            (release / name).write_text(text.replace("@N@", str(self.releases)))
        (release / "pools.json").write_text(json.dumps(pools or named("a", "b")))

    def launch(self, *arguments, program=PROGRAMS["python"], env=None, **popen):
        variables = {"SITE": str(self.root), "JOBQUEUE_DSN": self.dsn, "PWD": str(self.current)}
        with open(self.root / "log", "w") as log:
            self.process = subprocess.Popen(
                [*program, *(arguments or ["work"])],
                cwd=self.current,
                env={**os.environ, **variables, **(env or {})},
                **{"stdout": log, "stderr": log, **popen},
            )

    def start(self, *arguments, **options):
        self.launch(*arguments, **options)
        self.run("a")
        self.run("b")

    def run(self, queue, name="short"):
        """Pushes a job and waits until the newest release has started it."""
        count = len(self.ledger())
        self.queue.push(name, queue=queue)
        self.wait_until(lambda: len(self.ledger()) > count)
        assert self.ledger()[count:] == [f"{self.releases} {name}"], self.log()

    def master(self, pool):
        return int(re.findall(rf"Worker \S+:(\d+):\w+ \({pool}\)", self.log())[-1])

    def names(self):
        command = [os.environ["JOBQUEUE_BIN"], "workers", "--json", f"--dsn={self.dsn}"]
        return sorted(re.findall(r'"name": ?"(\w+)"', subprocess.check_output(command, text=True)))


@pytest.fixture
def site(tmp_path):
    site = PoolSite(tmp_path.resolve())
    yield site
    site.open_gate()
    site.process.kill()
    site.process.wait()


# rule W5
@pytest.mark.parametrize("language", PROGRAMS)
@pytest.mark.parametrize("command", ["work", "call"])
def test_pools_run_under_their_names_and_options(site, language, command):
    site.deploy({**named("a", max_processes=3), **named("b", preload=False)})
    site.start(command, program=PROGRAMS[language])
    assert site.names() == ["a", "b"]
    assert "(a) watching a (1 to 3 processes)" in site.log()
    site.finish()
    assert site.pids() == []


@pytest.mark.parametrize("language", PROGRAMS)
@pytest.mark.parametrize(
    "pool, message",
    [
        ({"max_processes": 2000}, '"max_processes" must be an integer from 0 to 1024'),
        ({"processes": 0}, '"processes" must be at least 1 in a pool, got "0"'),
        ({"processes": 3, "max_processes": 2}, "must be from 1 to 2, but it is 3"),
        ({"queues": ["x", "y"], "weights": [1]}, "give one weight per queue"),
        ({"queue": "x"}, 'did you mean "queues"?'),
        ({"timeout": True}, "timeout: expected a number"),
    ],
)
def test_invalid_pool_starts_nothing(site, language, pool, message):
    site.deploy({**named("a"), "bad": pool})
    site.launch(program=PROGRAMS[language])
    assert site.process.wait(60) != 0
    assert 'pool "bad": ' in site.log() and message in site.log()
    assert "watching" not in site.log()


@slow
def test_queue_on_the_command_line_runs_a_single_worker(site):
    site.launch("work", "--queue=b", "--stop-when-empty")
    assert site.process.wait(60) == 0
    assert site.log().count("watching") == 1


@slow
def test_reload_restarts_all_pools_and_survives_a_syntax_error(site):
    site.start("work", "--app=app:worker", "--reload", program=[sys.executable, "-m", "jobqueue"])
    app = site.current / "app.py"
    source = app.read_text()
    app.write_text(source + "syntax error\n")
    site.wait_for_log("waiting for a file change", 2)
    app.write_text(source)
    site.wait_for_log("watching", 4)
    site.finish()
    assert site.pids() == []


# rule W6
def test_supervisor_exits_when_all_pools_are_empty(site):
    site.queue.push("short", queue="a")
    site.queue.push("short", queue="b")
    site.launch("work", "--stop-when-empty")
    assert site.process.wait(60) == 0
    assert site.ledger() == ["1 short"] * 2 and site.log().count("watching") == 2


@slow
def test_pool_that_cannot_start_stops_the_others(site):
    site.deploy({**named("a"), **named("b", ready_file="/missing/ready")})
    site.launch()
    assert site.process.wait(60) == 2
    assert "/missing/ready" in site.log() and 'pool "b" cannot start' in site.log()
    assert site.pids() == []


@slow
def test_pool_whose_children_cannot_start_stops_the_others(site):
    site.deploy({**named("a"), **named("b", preload=False)})
    app = site.current / "app.py"
    app.write_text("import os\nassert 'JOBQUEUE_CHILD' not in os.environ\n" + app.read_text())
    site.launch()
    assert site.process.wait(20) == 1
    assert 'pool "b" cannot start' in site.log()


@slow
def test_killed_pool_and_pool_at_its_limit_start_again(site):
    site.deploy({**named("a", max_jobs=1), **named("b")})
    site.start()
    site.run("a")
    site.wait_for_log("Processed", 3)
    os.kill(site.master("b"), signal.SIGKILL)
    site.wait_for_log("exited with code 137; starting it again in 1 s")
    site.wait_for_log("(b) watching", 2)
    site.run("b")
    site.finish()


@slow
def test_broken_release_backs_off_while_other_pools_run(site):
    site.start()
    site.deploy({"a": {"processes": -1}})
    os.kill(site.master("a"), signal.SIGTERM)
    site.wait_for_log("before its worker started; starting it again in 2 s")
    site.queue.push("short", queue="b")
    site.wait_until(lambda: site.ledger() == ["1 short"] * 3)
    site.deploy()
    site.run("a")
    site.finish()


# rule W7
def test_restart_of_one_pool_ends_an_idle_command(site):
    site.start()
    site.queue.restart_workers(name="a")
    assert site.process.wait(60) == 0


def test_busy_pool_with_one_process_delays_only_itself(site):
    site.start()
    site.run("b", "long")
    site.deploy()
    site.restart()
    site.run("a")
    assert 'starting pool "b"' not in site.log()
    site.open_gate()
    assert site.process.wait(60) == 0 and site.ledger()[-1] == "1 end"


@slow
def test_rolling_restart_applies_new_code_and_new_pools(site):
    site.start("work", "--processes=2", "--drain=0.1")
    site.run("a", "long")
    site.deploy(named("a", "c"))
    site.restart()
    site.run("c")
    site.run("a")
    site.wait_until(lambda: site.names() == ["a", "a", "c"])
    site.deploy(named("d"))
    site.queue.restart_workers(name="c")
    site.run("d")
    site.wait_until(lambda: site.names() == ["a", "d"])
    site.open_gate()
    assert site.process.wait(60) == 0 and site.ledger()[-1] == "1 end"
    assert "error" not in site.log()


@slow
def test_restart_changes_between_pools_and_a_single_worker(site):
    site.start()
    site.run("a", "long")
    site.deploy(named("single"))
    site.restart()
    site.run("default")
    site.deploy(named("b", "c"))
    site.restart()
    site.run("b")
    site.run("c")
    assert "error" not in site.log()
    site.finish()


@slow
def test_restart_that_is_not_rolling_interrupts_no_job(site, systemd):  # noqa: F811
    site.start("work", "--drain=0.1", env={**systemd.environment, "PWD": ""})
    site.run("a", "long")
    site.deploy()
    site.queue.restart_workers()
    site.wait_for_log("For a rolling restart")
    site.open_gate()
    assert site.process.wait(60) == 0 and site.ledger()[-1] == "1 end"
    assert systemd.messages() == ["READY=1"]


@slow
def test_pool_that_cannot_start_interrupts_no_job_of_another(site):  # rule W6
    site.deploy(named("a", "broken", drain=0.1))
    site.queue.push("long", queue="a")
    site.launch("call")
    site.wait_for_log("Waiting for long")
    site.open_gate()
    assert site.process.wait(60) == 2 and site.ledger() == ["2 long", "2 end"]


# rule W8
@slow
@pytest.mark.parametrize("name", ["SIGTERM", "SIGQUIT", "SIGHUP", "every process", "terminal"])
def test_one_stop_signal_lets_jobs_finish(site, name):
    terminal, tty = pty.openpty()
    site.start(program=["setsid", "--ctty", *PROGRAMS["python"]], stdin=tty)
    site.run("a", "long")
    if name == "terminal":
        os.write(terminal, b"\x03")
    elif name == "every process":
        for pid in sorted(site.pids(), key=lambda pid: pid != site.process.pid):
            subprocess.run(["sh", "-c", f"kill {pid}"], capture_output=True)
    else:
        site.process.send_signal(getattr(signal, name))
    site.wait_for_log("Waiting for 1 running job")
    site.wait_for_log("Stopping: shutdown requested")
    site.open_gate()
    assert site.process.wait(60) == 0, site.log()
    assert site.ledger()[-1] == "1 end" and site.log().count("watching") == 2
    os.close(terminal)
    os.close(tty)


@slow
def test_stop_signal_after_a_pool_has_stopped_is_no_failure(site):
    app = site.current / "app.py"
    late = "if 'JOBQUEUE_POOL' in os.environ: os.kill(os.getpid(), 15)"
    app.write_text(f"import atexit; atexit.register(exec, {late!r}, globals())\n{app.read_text()}")
    site.start()
    site.process.terminate()
    assert site.process.wait(60) == 0, site.log()


@slow
def test_second_signal_interrupts_jobs(site):
    site.start()
    site.run("a", "long")
    site.process.send_signal(signal.SIGINT)
    site.wait_for_log("Waiting for 1 running job")
    site.process.send_signal(signal.SIGINT)
    assert site.process.wait(60) == 130


@slow
def test_pause_also_applies_to_restarted_pools(site):
    site.start()
    site.process.send_signal(signal.SIGUSR2)
    site.wait_for_log("Paused", 2)
    site.queue.push("short", queue="a")
    os.kill(site.master("a"), signal.SIGTERM)
    site.wait_for_log("Paused", 3)
    assert len(site.ledger()) == 2
    site.process.send_signal(signal.SIGCONT)
    site.wait_until(lambda: len(site.ledger()) == 3)
    site.finish()


@slow
def test_killed_supervisor_leaves_no_processes(site):
    site.start()
    site.run("a", "long")
    site.process.kill()
    site.wait_until(lambda: site.pids() == [])


@slow
def test_only_the_supervisor_notifies_systemd(site, systemd):  # noqa: F811
    site.launch(env=systemd.environment)
    assert systemd.receive(60) == "READY=1" and site.names() == ["a", "b"]
    site.finish()
    assert systemd.receive(60) == "STOPPING=1"


@slow
def test_long_lines_of_two_pools_do_not_mix(site):
    for queue in "ab":
        site.queue.push("long", queue=queue)
        site.queue.push("print", queue, queue=queue)
    site.launch("work", "--quiet", stdout=subprocess.PIPE, pipesize=4096)
    site.wait_until(lambda: len(site.ledger()) == 2)
    site.open_gate()
    output = b""
    while output.count(b"\n") < 8:
        output += os.read(site.process.stdout.fileno(), 4096)
        time.sleep(0.005)  # a slow reader, so that both pools wait for it
    assert sorted(output.split()) == [b"a" * 20000] * 4 + [b"b" * 20000] * 4
    site.finish()
    site.process.stdout.close()


@pytest.mark.parametrize("language", PROGRAMS)
def test_every_process_survives_a_hangup_under_nohup(site, language):
    site.start(program=["nohup", *PROGRAMS[language]])
    for pid in site.pids():
        ignored = re.search(r"SigIgn:\s*(\w+)", Path(f"/proc/{pid}/status").read_text())[1]
        assert int(ignored, 16) & 1 << (signal.SIGHUP - 1)
        os.kill(pid, signal.SIGHUP)
    site.run("a")
    site.finish()


@pytest.fixture
def private_redis():
    server = Path(__file__).resolve().parents[3] / "tools/server"
    with tempfile.TemporaryDirectory() as parent:
        os.chmod(parent, 0o755)
        start = [server, "start", "redis", f"{parent}/redis", "--owner", str(os.getpid())]
        yield subprocess.check_output(start, text=True).strip()
        subprocess.check_call([server, "remove", f"{parent}/redis"])


# rules K1, W6
@slow
@pytest.mark.parametrize("pools", [named("default", lease=3), {"single": {}}])
def test_the_command_exits_once_its_password_is_rejected_for_a_lease(private_redis, site, pools):
    def redis(command):
        subprocess.check_call(["redis-cli", "-u", private_redis, *command.split()])

    redis("acl setuser app on >old +@all ~* &*")
    site.dsn = private_redis.replace("//", "//app:old@")
    site.queue = jobqueue.Queue(private_redis)
    site.deploy(pools)
    site.launch("work", "--lease=3")
    site.run("default")
    changed = time.monotonic()
    redis("acl setuser app <old >new")
    redis("client kill user app")
    assert site.process.wait(90) == 1, site.log()
    assert time.monotonic() - changed >= 3 and "WRONGPASS" in site.log()
