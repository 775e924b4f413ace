# SPDX-License-Identifier: MIT
"""`celery worker` executes itself again after Celery has changed its directory or user (rule L4)."""
import json
import os
import signal
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parent))
from test_celery_adapter import FIXTURES, Project, without_default_store  # noqa: E402, F401
from test_celery_deployment import occupy, wait_until  # noqa: E402

WORKER = "-Aapplication worker -c2 --pidfile=pid --logfile=log"
SCRIPTS = {
    "manage": "from celery.__main__ import main; main()",
    "embedded": "from application import app; app.worker_main(['worker', '-c2', '--uid=nobody'])",
}


@pytest.fixture
def project():
    """A project in releases/1, to which `current` leads. Any user can write to it."""
    previous_umask = os.umask(0)
    with tempfile.TemporaryDirectory() as name:
        root = Path(name)
        root.chmod(0o755)
        (root / "releases/1").mkdir(parents=True)
        (root / "current").symlink_to("releases/1")
        (root / "current/queue.db").touch()
        for script, code in SCRIPTS.items():
            (root / script).write_text(f"#!{sys.executable}\n{code}")
            (root / script).chmod(0o755)
        project = Project(root / "releases/1")
        project.root = root
        yield project
    os.umask(previous_umask)


@contextmanager
def service(project, command):
    """Runs the command like a service manager, which does not set $PWD."""
    if "--uid" in command or "embedded" in command:
        if os.geteuid() != 0:
            pytest.skip("changing the user needs root")
    environment = os.environ | {"SETTINGS": json.dumps(project.settings), "PWD": "/"}
    environment["PYTHONPATH"] += f":{FIXTURES}"
    words = command.replace("python", sys.executable).split()
    directory = project.root if "--workdir" in command else project.directory
    with subprocess.Popen(words, cwd=directory, env=environment) as process:
        try:
            yield process
        finally:
            (project.directory / "gate").touch()
            process.terminate()


commands = pytest.mark.parametrize(
    "command",
    [
        f"python -m celery {WORKER} --uid=nobody --gid=daemon",
        f"python -m celery --workdir=releases/1 {WORKER}",
        f"./manage --workdir current {WORKER} --uid 1 --gid 1 --pool=threads",
        "../../embedded",
    ],
    ids=["uid", "workdir", "both", "worker_main"],
)


@commands
def test_a_rolling_restart_starts_the_new_worker(project, command):
    with service(project, command) as worker:
        occupy(project)
        project.queue.restart_workers()
        wait_until(lambda: any(each["pid"] != worker.pid for each in project.queue.workers()))
        project.app.send_task("note", ["new"]).get(90, interval=0.02)
    assert (project.ledger(), worker.returncode) == (["started", "new"], 0)


@commands
def test_sighup_restarts_the_worker(project, command):
    with service(project, command) as worker:
        (old,) = wait_until(project.queue.workers)
        worker.send_signal(signal.SIGHUP)
        wait_until(lambda: any(each["id"] != old["id"] for each in project.queue.workers()))


@commands
def test_a_child_can_load_the_application(project, command):
    project.settings["jobqueue_worker"] = {"preload": False}
    with service(project, command):
        occupy(project)


def test_a_rolling_restart_follows_a_relative_workdir_to_the_next_release(project):
    with service(project, f"python -m celery --workdir=current {WORKER}") as worker:
        occupy(project)
        (project.root / "releases/2").mkdir()
        (project.root / "current").unlink()
        (project.root / "current").symlink_to("releases/2")
        project.queue.restart_workers()
        wait_until(lambda: any(each["pid"] != worker.pid for each in project.queue.workers()))
        project.app.send_task("note", ["new"])
        wait_until((project.root / "releases/2/ledger").exists)
