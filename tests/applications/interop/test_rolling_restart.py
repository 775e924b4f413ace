# SPDX-License-Identifier: MIT
"""The rolling restart of C, PHP and Python workers (rule L4 in doc/internals/rules/).

Each test deploys releases into releases/N and switches the symbolic link `current`. A job appends
"RELEASE NAME" to a ledger. The job "long" then waits for the file "gate", and adds "RELEASE end".
"""
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

import jobqueue
import pytest

pytestmark = pytest.mark.slow

HANDLER = """#!/bin/sh
echo "@RELEASE@ $JOBQUEUE_NAME" >>$SITE/ledger
[ $JOBQUEUE_NAME = long ] || exit 0
until [ -e $SITE/gate ]; do sleep 0.05; done
echo "@RELEASE@ end" >>$SITE/ledger
"""
# Like dotenv libraries, both applications set a variable only if it is not set already.
PHP_APP = """<?php
getenv('RELEASE') || putenv('RELEASE=@RELEASE@');
chdir('/');
$record = fn ($text) =>
    file_put_contents(getenv('SITE') . '/ledger', getenv('RELEASE') . " $text\\n", FILE_APPEND);
$worker = new JobQueue\\Worker(new JobQueue\\Queue());
$worker->handle('short', fn () => $record('short'));
$worker->handle('restart', fn () => $worker->restart());
$worker->handle('long', function () use ($record) {
    $record('long');
    while (!file_exists(getenv('SITE') . '/gate')) usleep(50000);
    $record('end');
});
exit(JobQueue\\Console::run($argv, $worker));
"""
PYTHON_APP = """import os, sys, time
os.environ.setdefault("RELEASE", "@RELEASE@")
site = os.environ["SITE"]
import jobqueue.console
os.chdir("/")

def record(text):
    with open(f"{site}/ledger", "a") as ledger:
        print(os.environ["RELEASE"], text, file=ledger)

def wait_for(name):
    while not os.path.exists(f"{site}/{name}"):
        time.sleep(0.05)

def listen(host):
    import socket
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    servers.append(socket.create_server((host, 0), family=family))
    with open(f"{site}/port", "w") as file:
        file.write(str(servers[-1].getsockname()[1]))

tasks, servers, listeners = [], [], {}
@BOOT@
worker = jobqueue.Worker(jobqueue.Queue(), tasks=tasks)
for event, listener in listeners.items():
    worker.on(event, listener)
worker.handle("short", lambda job, _: record("short"))
worker.handle("long", lambda job, _: (record("long"), wait_for("gate"), record("end")))
worker.handle("restart", lambda job, _: worker.restart())
worker.handle("stop", lambda job, _: worker.stop())
sys.exit(jobqueue.console.run(sys.argv, worker))
"""
RESTARTED = "starting the worker as process "
SLOW_BOOT = 'record("loading"); wait_for("loaded")'
PHP = [os.environ["TEST_PHP_EXECUTABLE"], f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"]
COMMANDS = {
    "c": [os.environ["JOBQUEUE_BIN"], "work", "--exec=./handler"],
    "php": [*PHP, "app.php", "work"],
    "python": [sys.executable, "app.py", "work"],
}


class Site:
    def __init__(self, root):
        self.root, self.current, self.ready = root, root / "current", root / "ready"
        # "hunter2" looks like a password, so it is masked in the command line that `ps` shows.
        self.dsn = f"sqlite://{root}/user:hunter2@host.db"
        self.queue = jobqueue.Queue(self.dsn)
        self.queue.migrate()
        self.releases, self.process = 0, None
        (root / "ledger").touch()
        self.deploy()

    def deploy(self, boot=""):
        self.releases += 1
        release = self.root / f"releases/{self.releases}"
        release.mkdir(parents=True)
        for name, text in {"handler": HANDLER, "app.php": PHP_APP, "app.py": PYTHON_APP}.items():
            text = text.replace("@RELEASE@", str(self.releases)).replace("@BOOT@", boot)
            (release / name).write_text(text)
            (release / name).chmod(0o755)
        (self.root / "next").symlink_to(release)
        (self.root / "next").rename(self.current)
        return release

    def launch(self, *options, command=COMMANDS["python"], cwd=None, env={}, **popen):
        with open(self.root / "log", "w") as log:
            self.process = subprocess.Popen(
                [*command, self.dsn, "--processes=2", f"--ready-file={self.ready}", *options],
                cwd=cwd or self.current,
                env={**os.environ, "SITE": str(self.root), "PWD": str(self.current), **env},
                stdout=log,
                stderr=log,
                **popen,
            )

    def start(self, *options, **arguments):
        """Starts the worker and occupies one of its two children."""
        self.launch(*options, **arguments)
        self.run("long")

    def run(self, name):
        """Pushes a job and waits until the newest release has started it."""
        count = len(self.ledger())
        self.queue.push(name)
        self.wait_until(lambda: len(self.ledger()) > count)
        assert self.ledger()[count:] == [f"{self.releases} {name}"], self.log()

    def roll(self, name="short"):
        self.deploy()
        self.restart()
        self.run(name)

    def restart(self):
        """Requests a restart, and waits until a new process is loading."""
        count = self.log().count("starting ")
        self.queue.restart_workers()
        self.wait_for_log("starting ", count + 1)

    def command(self, name):
        words = [os.environ["JOBQUEUE_BIN"], name, "--json", f"--dsn={self.dsn}"]
        return json.loads(subprocess.run(words, stdout=subprocess.PIPE).stdout)

    def ledger(self):
        return (self.root / "ledger").read_text().splitlines()

    def log(self):
        return (self.root / "log").read_text()

    def wait_until(self, condition):
        deadline = time.monotonic() + 90
        while not condition():
            assert time.monotonic() < deadline, self.log()
            time.sleep(0.02)

    def wait_for_log(self, text, count=1):
        self.wait_until(lambda: self.log().count(text) >= count)

    def open_gate(self):
        (self.root / "gate").touch()

    def pids(self):
        """Returns the live processes that were started for this site."""
        found = []
        for path in Path("/proc").glob("[0-9]*/environ"):
            try:
                if f"SITE={self.root}".encode() in path.read_bytes().split(b"\0"):
                    found.append(int(path.parent.name))
            except OSError:
                pass
        return found

    def newest_master(self):
        return int(self.log().rsplit(RESTARTED, 1)[1].split(",")[0])

    def finish(self):
        self.open_gate()
        self.process.terminate()
        assert self.process.wait(60) == 0, self.log()
        assert not self.ready.exists()


@pytest.fixture
def site(tmp_path):
    site = Site(tmp_path.resolve())
    yield site
    site.open_gate()
    if site.process:  # a skipped test starts none
        site.process.kill()
        site.process.wait()


class Systemd:
    """Receives a worker's notifications. After STOPPING=1, systemd would start its stop timeout."""

    def __init__(self, listener):
        self.listener = listener
        listener.bind(f"\0jobqueue-test-{os.getpid()}")
        self.environment = {"NOTIFY_SOCKET": f"@jobqueue-test-{os.getpid()}"}

    def receive(self, seconds=0):
        self.listener.settimeout(seconds)
        try:
            return self.listener.recv(100).decode()
        except (TimeoutError, BlockingIOError):
            return None

    def messages(self):
        """Returns the messages that have arrived since the last call."""
        return list(iter(self.receive, None))


@pytest.fixture
def systemd():
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
        yield Systemd(listener)


@pytest.mark.parametrize(
    "language, preload", [("c", True), ("php", True), ("php", False), ("python", False)]
)
def test_new_code_takes_jobs_while_old_jobs_finish(site, language, preload):
    """Also shows that `drain` does not apply, and that the environment is the original one."""
    site.start("--drain=0.1", f"--preload={str(preload).lower()}", command=COMMANDS[language])
    site.roll("long")
    site.roll()
    site.wait_until(site.ready.exists)
    assert "hunter2" not in Path(f"/proc/{site.newest_master()}/cmdline").read_text()

    site.open_gate()
    assert site.process.wait(60) == 0 and not site.ready.exists()
    assert sorted(site.ledger()[3:]) == ["1 end", "2 end"]
    assert site.log().count(RESTARTED) == 2


def test_command_stays_while_the_new_code_has_a_job(site):
    site.start()
    (old_job,) = site.queue.jobs(state="reserved")
    site.roll("long")
    site.queue.cancel(old_job.id)
    site.wait_until(lambda: len(site.queue.workers()) == 1)
    shutil.rmtree(site.root / "releases/1")
    site.run("short")
    assert site.ready.exists() and site.log().count(RESTARTED) == 1
    site.open_gate()
    assert site.process.wait(60) == 0 and site.ledger()[-1] == "2 end"


@pytest.mark.parametrize("language", ["php", "python"])
def test_handler_restarts_its_worker(site, language):
    site.start(command=COMMANDS[language])
    site.deploy()
    site.queue.push("restart")
    site.wait_for_log(RESTARTED)
    site.run("short")
    site.finish()


@pytest.mark.parametrize("language", ["php", "python"])
def test_idle_worker_exits(site, language):
    site.launch(command=COMMANDS[language])
    site.queue.push("restart")
    assert site.process.wait(60) == 0 and "Stopping: restart requested" in site.log()


@pytest.mark.parametrize("option", ["--processes=1", "--once", "--stop-when-empty"])
def test_serial_or_finite_worker_gets_no_successor(site, option):
    site.queue.push("long")
    site.launch(option, "--drain=0.1")
    site.wait_until(site.ledger)
    site.queue.restart_workers()
    site.wait_for_log("Waiting for long")
    time.sleep(2)  # a successor would have started by now
    site.open_gate()
    assert site.process.wait(60) == 0 and RESTARTED not in site.log()
    assert site.ledger() == ["1 long", "1 end"]


# rules G4, H1
def test_time_limit_waits_for_the_running_job_and_names_it(site, systemd):
    job = site.queue.push("long", timeout=0)
    site.launch("--max-time=5", "--drain=0.1", "--output=quiet", env=systemd.environment)
    site.wait_for_log(f"Waiting for long {job} before exiting (max_time reached")
    assert "no timeout" in site.log() and systemd.messages() == ["READY=1"]
    site.open_gate()
    assert site.process.wait(60) == 0 and site.ledger() == ["1 long", "1 end"]


# rules G4, H1
@pytest.mark.parametrize("way", ["signal", "command"])
def test_stop_request_during_a_restart_starts_the_drain_period(site, systemd, way):
    site.start("--processes=1", "--drain=0.1", "--output=quiet", env=systemd.environment)
    (job,) = site.queue.jobs(state="reserved")
    site.queue.restart_workers()
    site.wait_for_log(f"Waiting for long {job.id} before exiting (restart requested)")
    assert systemd.messages() == ["READY=1"]
    if way == "signal":
        site.process.terminate()
    else:
        stop = [os.environ["JOBQUEUE_BIN"], "stop", socket.gethostname(), f"--dsn={site.dsn}"]
        subprocess.run(stop, check=True)
    assert site.process.wait(60) == 13 and systemd.messages() == ["STOPPING=1"]
    assert f"Requeued: long {job.id} was stopped and will run again" in site.log()


def test_worker_that_never_reached_its_store_follows_the_link(site):  # rule L2
    site.dsn = "redis://127.0.0.1:1"
    site.launch()
    site.wait_for_log("refused")
    site.deploy()
    assert site.process.wait(60) == 0


def test_sigterm_only_stops(site):
    site.start("--drain=3")
    site.process.terminate()
    site.queue.restart_workers()
    assert site.process.wait(60) == 13 and RESTARTED not in site.log()


def test_selected_restart_happens_once(site):
    site.start("--name=shop")
    for count in (1, 2):
        site.deploy()
        site.queue.restart_workers(name="shop")
        site.wait_for_log(RESTARTED, count)  # a worker may take a moment to read the request
        site.run("short")
    site.finish()
    assert site.log().count(RESTARTED) == 2


def test_old_pool_does_not_restore_its_declared_schedules(site):
    def old_dispatcher():
        site.process.send_signal(signal.SIGUSR1)
        pid = re.findall(r"dispatcher (\d+): stopping", site.log())
        return int(pid[-1]) if pid else 0

    declare = 'tasks = [jobqueue.task("report", cron="0 {} 1 1 *")(lambda: None)]'
    site.deploy(declare.format(1))
    site.start()
    site.deploy(declare.format(2))
    site.restart()
    site.run("short")
    site.wait_until(old_dispatcher)
    os.kill(old_dispatcher(), signal.SIGKILL)  # a new dispatcher normally stores the declarations
    site.open_gate()
    site.wait_for_log("Stopping: restart requested")
    assert [schedule["cron"] for schedule in site.queue.schedules()] == ["0 2 1 1 *"]


# ---- the old pool --------------------------------------------------------------------------------


def shrink_old_pool(site):
    """Restarts the worker, and returns the old pool's record once its idle child has exited."""

    def workers():
        listed = site.command("workers")["workers"]
        return sorted(listed, key=lambda worker: worker["pid"] != site.process.pid)

    def has_shrunk():
        states = [(worker["state"], worker["processes"]) for worker in workers()]
        return states == [("stopping", 1), ("running", 2)] and workers()[0]["jobs"]

    site.roll()
    site.wait_until(has_shrunk)
    return workers()[0]


@pytest.mark.parametrize("language", ["c", "php", "python"])
def test_old_pool_keeps_only_its_running_job_and_is_listed_as_stopping(site, language):
    """Rules H1, N4 and N12."""
    site.start("--lease=3600", command=COMMANDS[language])
    old = shrink_old_pool(site)
    assert old["children"] == [old["jobs"][0]["pid"]]
    status = site.command("status")
    assert (status["workers"], status["workers_stopping"], status["problems"]) == (1, 1, [])
    site.finish()


@pytest.mark.parametrize("preload", ["true", "false"])
def test_old_code_reports_a_crash_after_its_idle_children_have_exited(site, preload):  # rule M1
    site.deploy('listeners["job.crashed"] = lambda event: record("crashed")')
    site.start(f"--preload={preload}")
    os.kill(shrink_old_pool(site)["jobs"][0]["pid"], signal.SIGKILL)
    assert site.process.wait(60) == 0 and site.ledger()[-1] == "2 crashed"


@pytest.mark.parametrize("code", ["raise SystemExit(3)", "import time; time.sleep(3600)"])
def test_old_pool_exits_if_no_child_can_start_for_an_event(site, code):  # rule M1
    site.start("--preload=false", "--timeout-grace=1")
    old = shrink_old_pool(site)
    (site.root / "releases/1/app.py").write_text(code)
    os.kill(old["jobs"][0]["pid"], signal.SIGKILL)
    assert site.process.wait(60) == 0 and "Crashed: long" in site.log()


@pytest.mark.parametrize(
    "boot",
    [
        'listen("127.0.0.1")',
        'listen("::1")',
        'listeners["child.started"] = lambda event: listen("127.0.0.1")',
    ],
    ids=["ipv4", "ipv6", "child"],
)
def test_restart_warns_about_the_applications_port(site, boot):
    """The second warning comes from a worker that a supervisor has started."""
    site.deploy(boot)
    site.start("--processes=1", "--max-processes=2")
    for count in 1, 2:
        port = (site.root / "port").read_text()
        site.deploy(boot)
        site.restart()
        site.run("long")
        site.wait_for_log(f"warning: the application listens on TCP port {port}, which")
        assert site.log().count("TCP port") == count
    site.finish()


def test_restart_does_not_warn_about_other_sockets(site):
    with socket.create_server(("127.0.0.1", 0)) as inherited:
        site.deploy(
            f"""import socket
client = socket.create_connection({inherited.getsockname()})
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.bind(("127.0.0.1", 0))"""
        )
        site.start("--preload=true", pass_fds=[inherited.fileno()])
        site.roll()
    assert "TCP port" not in site.log()


# ---- finding the new release ---------------------------------------------------------------------


@pytest.mark.parametrize("cwd", ["/", None], ids=["elsewhere", "in-the-release"])
def test_script_names_the_link(site, cwd):
    site.start(command=[*PHP, f"{site.current}/app.php", "work"], cwd=cwd, env={"PWD": "/"})
    site.roll()
    assert f", in {cwd or site.current}\n" in site.log() and "warning" not in site.log()


def test_option_names_the_working_directory(site):
    site.start(command=[*PHP, f"-ddoc_root={site.current}", "app.php", "work"], env={"PWD": "/"})
    site.roll()


@pytest.mark.parametrize("resolved", ["directory", "PWD", "command", "only command"])
def test_worker_that_cannot_follow_the_link_exits_after_its_jobs(site, resolved):
    release = str(site.current.resolve())
    command = [*PHP, f"{release}/app.php", "work"]
    add_pwd, edit_command = f'"PWD={site.current}" ', f"{site.current} instead of {release}"
    arguments, advice = {
        "directory": ({"env": {"PWD": "/"}}, add_pwd),
        "PWD": ({"env": {"PWD": release}}, add_pwd),
        "command": ({"command": command}, edit_command),
        "only command": ({"command": command, "cwd": "/"}, edit_command),
    }[resolved]
    site.start(**arguments)
    site.deploy()
    site.queue.restart_workers()
    site.wait_for_log(advice)
    site.queue.push("short")
    site.open_gate()
    assert site.process.wait(60) == 0 and site.ledger() == ["1 long", "1 end"]


def test_working_directory_need_not_be_accessible(site):
    (site.root / "private").mkdir()
    without_root = ["setpriv", "--bounding-set=-all"] if os.getuid() == 0 else []
    lock = ["sh", "-c", 'chmod 0 . && exec "$@"', "sh", *without_root]
    command = [*lock, os.environ["JOBQUEUE_BIN"], "work", f"--exec={site.current}/handler"]
    site.start("--preload=false", command=command, cwd=site.root / "private")
    site.finish()


def test_update_in_place_needs_no_pwd(site):
    site.start(env={"PWD": "/"})
    site.restart()
    site.run("short")
    site.finish()


@pytest.mark.parametrize("words", [["venv/bin/python", "app.py"], ["venv/bin/app"]])
def test_virtualenv_of_the_new_release_is_used(site, words):
    def install(release):
        venv = release / "venv"
        subprocess.run([sys.executable, "-m", "venv", "--without-pip", venv], check=True)
        # pip writes the resolved path of the interpreter into scripts.
        (venv / "bin/app").write_text(f"#!{venv}/bin/python\n{(release / 'app.py').read_text()}")
        (venv / "bin/app").chmod(0o755)

    boot = 'os.environ["RELEASE"] = os.path.realpath(sys.prefix).split("/")[-2]'
    install(site.deploy(boot))
    site.start(command=[*(f"{site.current}/{word}" for word in words), "work"], cwd="/")
    install(site.deploy(boot))
    site.restart()
    site.run("short")


def test_signal_state_and_descriptors_are_the_original_ones(site):
    boot = """import signal
own = os.environ.get("JOBQUEUE_SUPERVISOR", "0").split()[0]
fds = [fd for fd in range(3, 101) if str(fd) != own and os.path.exists(f"/proc/self/fd/{fd}")]
blocked = signal.pthread_sigmask(signal.SIG_BLOCK, [])
print("state", fds, int(signal.getsignal(signal.SIGALRM)), blocked, flush=True)
os.dup2(os.open("/dev/null", os.O_RDONLY), 100)
signal.signal(signal.SIGALRM, signal.SIG_IGN)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGWINCH])
"""
    site.deploy(boot)
    site.start(command=["sh", "-c", 'exec "$@" 9</dev/null', "sh", *COMMANDS["python"]])
    site.deploy(boot)
    site.restart()
    site.run("short")
    states = [line for line in site.log().splitlines() if line.startswith("state")]
    assert states == ["state [9] 0 set()"] * 2


# ---- new code that does not start ----------------------------------------------------------------


@pytest.mark.parametrize("boot", ["sys.exit(2)", "sys.exit(0)"])
def test_failed_start_is_logged_and_retried_while_old_jobs_run(site, boot):
    site.start()
    site.deploy(boot)
    site.queue.restart_workers()
    site.wait_for_log("before its worker started; starting it again")
    assert not site.ready.exists()
    site.deploy()
    site.run("short")
    site.finish()
    assert site.ledger()[-1] == "1 end"


def test_failed_start_ends_the_worker_after_the_old_jobs(site):
    site.start()
    site.deploy("sys.exit(2)")
    site.queue.restart_workers()
    site.wait_for_log("exited with code 2 before its worker started")
    site.open_gate()
    assert site.process.wait(60) == 0 and site.ledger() == ["1 long", "1 end"]


def test_missing_release_is_reported(site):
    site.start()
    site.current.unlink()
    site.queue.restart_workers()
    site.wait_for_log(f"{site.current} no longer exists")
    site.open_gate()
    assert site.process.wait(60) == 0


def test_stop_during_loading(site):
    site.start()
    site.deploy(SLOW_BOOT)
    site.queue.restart_workers()
    site.wait_until(lambda: "2 loading" in site.ledger())
    site.finish()
    assert site.ledger()[-1] == "1 end"


def test_exit_of_the_new_worker_does_not_wait_for_old_jobs(site):
    site.start()
    site.roll()
    os.kill(site.newest_master(), signal.SIGKILL)
    site.wait_for_log("exited with code 137")
    site.run("short")
    site.finish()


# ---- signals and service managers ----------------------------------------------------------------


def test_first_term_lets_all_jobs_finish_even_if_every_process_gets_it(site):
    site.start()
    site.roll("long")
    os.kill(site.newest_master(), signal.SIGTERM)
    site.process.terminate()
    site.wait_for_log("Waiting for 1 running job", 2)
    site.process.send_signal(signal.SIGUSR1)
    site.wait_for_log(": running long", 2)
    site.open_gate()
    assert site.process.wait(60) == 0 and sorted(site.ledger()[2:]) == ["1 end", "2 end"]


@pytest.mark.parametrize("second, code", [(signal.SIGTERM, 13), (signal.SIGINT, 130), (None, 13)])
def test_second_signal_or_drain_requeues_the_jobs_of_every_pool(site, second, code):
    site.start("--drain=0" if second else "--drain=0.2")
    site.roll("long")
    site.process.terminate()
    site.wait_for_log("Waiting for 1 running job", 2)
    if second:
        site.process.send_signal(second)
    assert site.process.wait(60) == code and site.queue.stats("default").ready == 2


def test_nothing_survives_the_supervised_process(site):
    site.start()
    site.roll("long")
    site.deploy(SLOW_BOOT)
    site.queue.restart_workers()
    site.wait_until(lambda: "3 loading" in site.ledger())
    site.process.kill()
    site.wait_until(lambda: not site.pids())


def test_pause_by_signal_outlasts_a_restart(site):
    site.start()
    site.process.send_signal(signal.SIGUSR2)
    site.wait_for_log("Paused")
    site.deploy()
    site.queue.push("short")
    site.queue.restart_workers()
    site.wait_until(lambda: len(site.queue.workers()) == 2)
    site.process.send_signal(signal.SIGUSR1)
    site.wait_for_log("paused by USR2")
    assert site.ledger() == ["1 long"]
    site.process.send_signal(signal.SIGCONT)
    site.wait_until(lambda: site.ledger() == ["1 long", "2 short"])


def test_systemd_sees_one_service(site, systemd):
    site.start(env={**systemd.environment, "WATCHDOG_USEC": "2000000"})
    site.roll()
    assert [message for message in systemd.messages() if message != "WATCHDOG=1"] == ["READY=1"]
    assert systemd.receive(30) == "WATCHDOG=1"
    site.finish()
    assert "STOPPING=1" in systemd.messages()


def test_worker_as_pid_1(site):
    unshare = ["unshare", "--pid", "--kill-child", "--mount-proc"]
    if subprocess.run([*unshare, "true"]).returncode:
        pytest.skip("cannot create a PID namespace")
    site.start(command=[*unshare, *COMMANDS["python"]])
    site.roll()
    site.open_gate()
    assert site.process.wait(60) == 0
