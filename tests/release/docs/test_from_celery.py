# SPDX-License-Identifier: MIT
"""Runs the Celery samples of README.md and doc/switching/celery.md on a private Redis server."""
import hashlib
import os
import re
import shlex
import subprocess
import sys
import time
from contextlib import contextmanager
from pathlib import Path

import pytest
from celery import Celery

ROOT = Path(__file__).resolve().parents[3]
GUIDE = ROOT / "doc/switching/celery.md"
BLOCKS = re.findall(r"^```(.*?)\n(.*?)^```", GUIDE.read_text(), re.S | re.M)
SAMPLES = [code for fence, code in BLOCKS if "test_celery_own_jobs.py" not in fence]


@pytest.fixture
def broker(tmp_path, monkeypatch):
    """Starts Redis, and prepares the directory and environment of the application's commands."""
    socket = tmp_path / "s"
    url = f"redis+socket://{socket}"
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("BROKER_URL", url)
    monkeypatch.setenv("PYTHONPATH", os.environ["JOBQUEUE_PYTHONPATH"])
    monkeypatch.delenv("JOBQUEUE_DSN", raising=False)
    command = ["redis-server", "--port", "0", "--unixsocket", socket, "--save", ""]
    with subprocess.Popen(command) as redis:
        while not socket.exists():
            assert redis.poll() is None
            time.sleep(0.02)
        yield url
        redis.terminate()


def arguments_of(command):
    """Splits a command line that starts with "python"."""
    return [sys.executable, *shlex.split(command, comments=True)[1:]]


def run(command):
    return subprocess.check_output(arguments_of(command), text=True, stderr=subprocess.STDOUT)


@contextmanager
def running(command, log):
    with open(log, "w") as output:
        with subprocess.Popen(arguments_of(command), stdout=output, stderr=output) as process:
            try:
                yield process
            finally:
                process.kill()


def wait_for_invoices(log, expected):
    deadline = time.monotonic() + 90
    while sorted(re.findall(r"sent invoice (\w+)", Path(log).read_text())) != expected:
        assert time.monotonic() < deadline, Path(log).read_text()
        time.sleep(0.02)


def publish_backlog(broker):
    with Celery(broker=broker) as app:

        def send(invoice):
            return app.signature("shop.send_invoice", [invoice], immutable=True)

        send(1).apply_async(priority=6)
        send(2).apply_async(countdown=3600, expires=7200, task_id="later")
        (send(3) | send(4)).delay()
        send(5).apply_async(task_id="revoked")
        send(6).apply_async(compression="zlib")


def test_the_switched_application_runs_the_moved_backlog(broker):
    application, work, _, move, *_ = SAMPLES
    Path("shop.py").write_text(application)
    publish_backlog(broker)
    assert '5 in "celery"' in run(f"{work} --stop-when-empty")
    run("""python -c 'import shop; shop.app.control.revoke("revoked")'""")
    run(move)
    output = run(f"{work} --stop-when-empty")
    assert sorted(re.findall(r"sent invoice (\d)", output)) == ["1", "3", "4", "6"], output
    assert "delayed" in run(f"python -m jobqueue show later --dsn={broker}")


@pytest.mark.parametrize("keeps_history", [True, False])
def test_the_store_keeps_no_argument_without_a_history(broker, keeps_history):
    application, work, without_history, *_ = SAMPLES
    Path("shop.py").write_text(application + ("" if keeps_history else without_history))
    run("""python -c 'import shop; shop.send_invoice.delay("of_alice")'""")
    assert "sent invoice of_alice" in run(f"{work} --stop-when-empty")
    client = ["redis-cli", "-s", broker.removeprefix("redis+socket://")]
    subprocess.run([*client, "config", "set", "rdbcompression", "no"], check=True)
    subprocess.run([*client, "save"], check=True)
    dump, digest = Path("dump.rdb").read_bytes(), hashlib.sha256(b"of_alice").hexdigest()[:8]
    assert (b"of_alice" in dump, digest.encode() in dump) == (False, keeps_history)  # rule P6


def cron_mail(options=""):
    """Returns what cron would mail with the recipe of the alerts page."""
    [command] = re.findall(
        r"\* /srv/\S+/(python .*)", (ROOT / "doc/operations/alerts.md").read_text()
    )
    done = subprocess.run(
        arguments_of(f"{command} --grace=0.01 {options}"), capture_output=True, text=True
    )
    return done.stdout + done.stderr


def wait_for_mail(text, options=""):
    deadline = time.monotonic() + 90
    while text not in (mail := cron_mail(options)):
        assert time.monotonic() < deadline, mail


def test_cron_mails_each_problem_and_nothing_else(broker, monkeypatch):
    monkeypatch.setenv("JOBQUEUE_DSN", broker)
    Path("shop.py").write_text(SAMPLES[0])
    run("python -c 'import shop; shop.send_invoice.delay(1)'")
    assert "no live worker" in cron_mail()
    with running("python -m celery -A shop worker -c 1", "worker.log"):
        wait_for_invoices("worker.log", ["1"])
        assert cron_mail() == ""
        run("""python -c 'import shop; shop.send_invoice.apply_async([2], queue="celry")'""")
        assert 'queue "celry": no live worker' in cron_mail()
        run("""python -c 'import shop; shop.app.send_task("shop.send_invoice", [])'""")
        wait_for_mail("1 job died")
        run("""python -c 'import shop; shop.app.send_task("shop.removed", task_id="old")'""")
        wait_for_mail("no worker has its handler", "--max-age=0")
        run("python -m jobqueue cancel old")
        run("python -m jobqueue limit celery --rate=1 --per=1h")
        run("python -c 'import shop; shop.send_invoice.delay(3); shop.send_invoice.delay(4)'")
        wait_for_mail("rate limit is reached", "--max-age=0")
    assert "error: " in cron_mail(f"--dsn={broker}-gone")


def test_going_back_runs_the_waiting_delayed_and_failed_tasks(broker, monkeypatch):
    application, work, _, _, steps = SAMPLES
    drain, retry, stats, shutdown = steps.splitlines()
    monkeypatch.setenv("JOBQUEUE_DSN", broker)  # both releases have the same environment
    Path("previous.py").write_text(application.replace("jobqueue.celery", "celery"))
    Path("shop.py").write_text(application.replace("print(", "undefined("))
    run("""python -c 'import shop; shop.send_invoice.delay("failed")'""")
    assert "NameError" in run(f"{work} --stop-when-empty")
    Path("shop.py").write_text(application)
    run("""python -c 'import shop; shop.send_invoice.delay("waiting")'""")
    run("""python -c 'import shop; shop.send_invoice.apply_async(["delayed"], countdown=3600)'""")

    with (
        running("python -m celery -A previous worker -P solo --without-mingle", "previous.log"),
        running(drain.removesuffix("&"), "drain.log") as worker,
    ):
        run(retry)
        wait_for_invoices("drain.log", ["failed", "waiting"])
        assert "celery" in run(stats)
        run(retry.replace("--all", "--all --state=delayed"))
        wait_for_invoices("drain.log", ["delayed", "failed", "waiting"])
        run(shutdown)
        assert worker.wait(90) == 0
        run("""python -c 'import previous; previous.send_invoice.delay("new")'""")
        wait_for_invoices("previous.log", ["new"])


def test_celery_worker_runs_the_task_of_the_readme(broker):
    readme = (ROOT / "README.md").read_text()
    application = re.search(r"from jobqueue.celery [^`]*", readme)[0]
    application += 'app.conf.jobqueue_worker = {"stop_when_empty": True}\n'
    Path("shop.py").write_text(application.replace("redis://localhost", broker))
    run("python -c 'import shop; shop.send_invoice.delay(7)'")
    assert "sent invoice 7" in run("python -m celery -A shop worker")


@pytest.mark.slow
def test_sqlalchemys_pool_reconnects_in_a_child(broker):
    Path("shop.py").write_text((ROOT / "tests/release/docs/templates/celery_pool.py").read_text())
    run("python -m celery -A shop call ping")
    assert "+PONG" in run("python -m jobqueue work --app=shop:app --stop-when-empty")
