# SPDX-License-Identifier: MIT
"""python -m jobqueue offers the same commands as the jobqueue program."""
from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from conftest import wait_for
from jobqueue import Queue

APP = """
import os, jobqueue
from jobqueue import Queue, Worker, task
@task("greet")
def greet(to: str) -> None:
    print("hello", to, flush=True)
worker = Worker(Queue(os.environ["JOBQUEUE_DSN"]), tasks=[greet], tries=1)
class nested:
    inner = worker
other = 3
"""


def console(
    directory: Path, dsn: str, *arguments: str, **options: Any
) -> subprocess.CompletedProcess[str]:
    """Writes a sample application and runs `python -m jobqueue` with the arguments."""
    (directory / "shop").mkdir(exist_ok=True)
    (directory / "shop/jobs.py").write_text(APP)
    (directory / "shop/fixed.py").write_text(
        APP.replace('os.environ["JOBQUEUE_DSN"]', '"sqlite:fixed.db"')
    )
    (directory / "shop/broken.py").write_text("import missing_dependency\n")
    return subprocess.run(
        [sys.executable, "-m", "jobqueue", *arguments],
        capture_output=True,
        text=True,
        timeout=60,
        cwd=directory,
        env={**os.environ, "JOBQUEUE_DSN": dsn},
        **options,
    )


def test_commands(directory: Path, dsn: str) -> None:
    pushed = console(directory, dsn, "push", "greet", '{"to": "Ada"}')
    assert pushed.returncode == 0 and len(pushed.stdout.strip()) == 36
    assert "default" in console(directory, dsn, "stats").stdout
    version = console(directory, dsn, "--version")
    assert "python 3." in version.stdout and version.returncode == 0
    rejected = console(directory, dsn, "stat")
    assert rejected.returncode == 2 and "stats" in rejected.stderr
    assert "--app" in console(directory, dsn, "work", "--help").stdout


def test_work_runs_the_applications_worker(directory: Path, dsn: str) -> None:
    Queue(dsn).push("greet", {"to": "Ada"})
    result = console(directory, dsn, "work", "--app=shop.jobs:worker", "--stop-when-empty")
    assert result.returncode == 0, result.stderr
    assert "hello Ada" in result.stdout and "Ran 1 job" in result.stdout
    Queue(dsn).push("greet", {"to": "Bea"}, queue="mail")
    result = console(
        directory,
        dsn,
        "work",
        "--app=shop.jobs:nested.inner",
        "--queue=mail",
        "--once",
        "--processes=0",
    )
    assert result.returncode == 0 and "hello Bea" in result.stdout, result.stderr


@pytest.mark.parametrize(
    ("arguments", "fragment"),
    [
        (["work"], "--app"),
        (["work", "--app=shop.jobs"], "MODULE:ATTR"),
        (["work", "--app=shop.missing:worker"], "no module"),
        (["work", "--app=shop.jobs:missing"], "missing"),
        (["work", "--app=shop.jobs:other"], "Worker"),
        (["work", "--app=shop.fixed:worker", "--dsn=memory:"], "uses a different connection"),
        (["work", "--app=shop.jobs:worker", "--bogus"], "bogus"),
    ],
)
def test_usage_errors(directory: Path, dsn: str, arguments: list[str], fragment: str) -> None:
    """Rule J1: a usage error exits with code 2 and no traceback."""
    result = console(directory, dsn, *arguments)
    assert result.returncode == 2 and fragment in result.stderr and "Traceback" not in result.stderr


def test_import_error_shows_its_traceback(directory: Path, dsn: str) -> None:
    result = console(directory, dsn, "work", "--app=shop.broken:worker")
    assert (
        result.returncode == 1
        and "missing_dependency" in result.stderr
        and "Traceback" in result.stderr
    )


def test_work_uses_the_dsn_argument(directory: Path, dsn: str) -> None:
    """The DSN in `work DSN` becomes the default for Queue() in the application."""
    Queue(dsn).push("greet", {"to": "Dee"})
    env_dsn = f"sqlite://{directory}/other.db"
    result = console(directory, env_dsn, "work", dsn, "--app=shop.jobs:worker", "--stop-when-empty")
    assert result.returncode == 0 and "hello Dee" in result.stdout, result.stderr


def test_reload_restarts_when_a_module_changes(directory: Path, dsn: str) -> None:
    """--reload also watches the modules that the application imports, here settings.py."""
    queue = Queue(dsn)
    console(directory, dsn, "migrate")
    (directory / "settings.py").write_text("MESSAGE = 'before'\n")
    (directory / "live.py").write_text(
        "import settings\nfrom jobqueue import Queue, Worker\n"
        "def show(job, payload): print(settings.MESSAGE, flush=True)\n"
        f"worker = Worker(Queue({dsn!r})).handle('show', show)\n"
    )
    env = {**os.environ, "JOBQUEUE_DSN": dsn, "PYTHONDONTWRITEBYTECODE": "1"}
    process = subprocess.Popen(
        [sys.executable, "-m", "jobqueue", "work", "--app=live:worker", "--reload"],
        cwd=directory,
        env=env,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    queue.push("show")
    wait_for(lambda: queue.stats("default").backlog == 0, "the first job")
    (directory / "settings.py").write_text("MESSAGE = 'changed and longer'\n")
    first = queue.workers()[0]["id"]
    wait_for(lambda: any(w["id"] != first for w in queue.workers()), "another worker")
    queue.push("show")
    wait_for(lambda: queue.stats("default").backlog == 0, "the second job")
    process.send_signal(signal.SIGTERM)
    out, _ = process.communicate(timeout=60)
    assert "before" in out and "changed and longer" in out, out


def test_application_script_with_its_own_worker(directory: Path, dsn: str) -> None:
    (directory / "manage.py").write_text(
        "import sys\nfrom shop.jobs import worker\nimport jobqueue\n"
        "sys.exit(jobqueue.console.run(sys.argv, worker))\n"
    )
    console(directory, dsn, "push", "greet", '{"to": "Cy"}')
    manage = [sys.executable, "manage.py"]
    env = {**os.environ, "JOBQUEUE_DSN": dsn}
    result = subprocess.run(
        [*manage, "work", "--stop-when-empty"],
        cwd=directory,
        env=env,
        capture_output=True,
        text=True,
    )
    assert result.returncode == 0 and "hello Cy" in result.stdout, result.stderr
    rejected = subprocess.run(
        [*manage, "work", "--app=x:y"], cwd=directory, env=env, capture_output=True, text=True
    )
    assert rejected.returncode == 2 and "app" in rejected.stderr


def test_ctrl_c_stops_work_gracefully(directory: Path, dsn: str) -> None:
    console(directory, dsn, "push", "greet", '{"to": "Ada"}')
    env = {**os.environ, "JOBQUEUE_DSN": dsn, "PYTHONUNBUFFERED": "1"}
    process = subprocess.Popen(
        [sys.executable, "-m", "jobqueue", "work", "--app=shop.jobs:worker"],
        cwd=directory,
        env=env,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    wait_for(lambda: Queue(dsn).stats("default").backlog == 0, "the job to be done")
    process.send_signal(signal.SIGINT)
    out, err = process.communicate(timeout=60)
    assert process.returncode == 0 and "shutdown requested" in out and "Traceback" not in err


def test_work_selects_a_connection_for_the_applications_worker(program: Any) -> None:
    program.queue.push("a")
    run = program.run(
        """
        from jobqueue import console
        os.environ["JOBQUEUE_DSN_OTHER"] = queue.dsn
        os.environ["JOBQUEUE_DSN"] = "sqlite:first.db?queue=first"
        # Usage error: this worker's Queue has an explicit DSN, so "other" cannot replace it.
        assert console.run(["app", "work", "other"], worker) == 2
        queue = Queue()
        worker = Worker(queue).handle("a", lambda *_: record(queue.connection, Queue().connection))
        assert not os.path.exists("first.db")
        sys.exit(console.run(["app", "work", "other", "--once"], worker))
        """
    )
    assert run.records() == [["other", "other"]], run.err


@pytest.mark.parametrize(
    "command",
    [
        "resume {}",
        "clear --force --json {}",
        "work --app=shop.jobs:worker --once --queue={}",
        "work --app=shop.jobs:worker --once --processes=0 --queue={}",
    ],
)
def test_misspelled_queue_gets_a_suggestion(directory: Path, dsn: str, command: str) -> None:
    Queue(dsn).push("greet", {"to": "you"}, queue="invoices")
    wrong = console(directory, dsn, *command.format("invoises").split())
    assert wrong.returncode == 0 and 'did you mean "invoices"?' in wrong.stderr
    assert console(directory, dsn, *command.format("invoices").split()).stderr == ""
