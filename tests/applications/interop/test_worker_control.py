# SPDX-License-Identifier: MIT
"""Pausing, resuming and stopping one worker or a host (rule L6)."""
import os
import signal
import socket
import subprocess
import time

import jobqueue
import pytest
from stores import STORES, fresh_store
from test_pools import PROGRAMS, PoolSite

HOST = socket.gethostname()
PAUSED = "pause of this worker or its host has begun"
MODES = {
    "forking": [],
    "inline": ["--processes=0"],
    "reloading": ["--processes=0", "--reload"],
}


def command(dsn, *arguments, code=0):
    result = subprocess.run(
        [os.environ["JOBQUEUE_BIN"], *arguments, f"--dsn={dsn}"], capture_output=True, text=True
    )
    assert result.returncode == code, result.stderr
    return result.stdout + result.stderr


def ids(site, name=None):
    return [worker["id"] for worker in site.queue.workers() if worker["name"] == name]


def start_single(site, *options):
    site.deploy({"single": {}})
    site.start("work", "--queue=a,b", *options)


@pytest.fixture
def site(tmp_path):
    site = PoolSite(tmp_path.resolve())
    yield site
    site.open_gate()
    site.process.kill()
    site.process.wait()


@pytest.fixture(params=STORES)
def dsn(request, tmp_path):
    yield from fresh_store(request.param, tmp_path)


@pytest.fixture
def caller(dsn):
    """A handle that is listed as a worker, because it has called reserve()."""
    with jobqueue.Queue(dsn) as queue:
        queue.reserve(lease=600)
        yield queue


@pytest.mark.parametrize("mode", MODES)
def test_the_pause_of_a_host_holds_for_a_later_worker(site, mode):
    start_single(site, *MODES[mode])
    command(site.dsn, "pause", f"--worker={HOST}", "--note=disk full")
    command(site.dsn, "stop", HOST)
    assert site.process.wait(90) == 0
    job = site.queue.push("short", queue="a")
    site.launch("work", "--queue=a", "--force", *MODES[mode])
    site.wait_for_log(PAUSED)
    assert "disk full" in command(site.dsn, "status", "a", code=3)
    assert site.queue.find(job).deliveries == 0
    command(site.dsn, "resume", f"--worker={HOST}")
    site.wait_until(lambda: not site.queue.find(job))


@pytest.mark.parametrize("mode", MODES)
def test_a_stopped_worker_finishes_its_running_job(site, mode):
    start_single(site, *MODES[mode])
    site.run("a", "long")
    command(site.dsn, "stop", ids(site)[0][-6:])
    assert [worker["state"] for worker in site.queue.workers()] == ["stopping"]
    site.open_gate()
    assert site.process.wait(90) == 0
    assert site.ledger()[-1].endswith("end") and "stopped by an operator" in site.log()


def test_a_paused_worker_keeps_only_its_running_job(site):
    start_single(site)
    site.queue.push_many([(name, None, {"queue": "a"}) for name in ["long"] + ["short"] * 5])
    site.wait_until(lambda: site.ledger()[-1].endswith("long"))
    command(site.dsn, "pause", f"--worker={ids(site)[0]}")
    site.wait_for_log(PAUSED)
    site.open_gate()
    site.wait_until(lambda: site.queue.stats("a").reserved == 0)
    assert site.queue.stats("a").ready == 5
    command(site.dsn, "pause", f"--worker={ids(site)[0]}", "--ttl=1")
    site.wait_until(lambda: site.queue.stats("a").backlog == 0)


@pytest.mark.slow
def test_a_paused_worker_outlasts_max_time(site):
    start_single(site, "--max-time=10")
    (worker,) = ids(site)
    command(site.dsn, "pause", f"--worker={worker}")
    time.sleep(11)
    assert site.process.poll() is None
    command(site.dsn, "resume", f"--worker={worker}")
    assert site.process.wait(90) == 0


@pytest.mark.parametrize("language", PROGRAMS)
def test_the_pause_of_one_pool_survives_its_process(site, language):
    site.start(program=PROGRAMS[language])
    (old,) = ids(site, "a")
    command(site.dsn, "pause", f"--worker={old}")
    site.wait_for_log(PAUSED)
    job = site.queue.push("short", queue="a")
    os.kill(site.master("a"), signal.SIGTERM)
    site.wait_for_log(PAUSED, 2)
    site.run("b")
    assert site.queue.find(job).deliveries == 0
    (new,) = set(ids(site, "a")) - {old}
    command(site.dsn, "resume", f"--worker={new}")
    site.wait_until(lambda: not site.queue.find(job))


def test_the_supervisor_does_not_start_a_stopped_pool_again(site):
    site.start()
    command(site.dsn, "stop", *ids(site, "a"))
    site.wait_until(lambda: site.names() == ["b"])
    site.run("b")
    command(site.dsn, "stop", HOST)
    assert site.process.wait(90) == 0
    assert "starting pool" not in site.log()


def test_a_caller_of_reserve_is_paused_but_cannot_be_stopped(dsn, caller):
    worker = caller.workers()[0]["id"]
    assert "runs its own loop" in command(dsn, "stop", worker, code=1)
    command(dsn, "pause", f"--worker={worker}")
    caller.push("mail")
    assert caller.reserve() is None
    caller.close()  # its next worker record has another id
    assert caller.reserve() is None
    assert [worker["state"] for worker in caller.workers()] == ["paused"]
    command(dsn, "resume", f"--worker={worker}")
    assert jobqueue.Queue(dsn).reserve()


def test_resume_ends_only_the_pause_that_it_names(dsn, caller):
    worker = caller.workers()[0]["id"]
    for target in (HOST, worker):
        command(dsn, "pause", f"--worker={target}")
    caller.resume()
    assert f"resume --worker={HOST}" in command(dsn, "resume", f"--worker={worker}", code=1)
    (finding,) = [finding for finding in caller.doctor() if finding["check"] == "paused"]
    assert finding["text"].startswith(f"{HOST} is paused, with 1 live worker; set by ")
    command(dsn, "resume", f"--worker={HOST}")
    assert "not paused" in command(dsn, "resume", f"--worker={HOST}", code=1)


def test_a_part_of_a_host_matches_nothing(dsn, caller):
    assert "no live worker" in command(dsn, "pause", f"--worker={HOST[:-1]}", code=1)
    assert "no live worker" in command(dsn, "stop", HOST[:-1], code=1)


def test_a_paused_host_runs_no_failure_hook(dsn, caller):
    failed = []
    worker = jobqueue.Worker(jobqueue.Queue(dsn), processes=0, output="quiet")
    worker.handle("mail", lambda job, payload: None)
    worker.on("job.failed", failed.append)
    caller.cancel(caller.push("mail"))
    command(dsn, "pause", f"--worker={HOST}")
    worker.run(stop_when_empty=True)
    assert not worker.run_next() and not failed
    command(dsn, "resume", f"--worker={HOST}")
    worker.run(stop_when_empty=True)
    assert len(failed) == 1
