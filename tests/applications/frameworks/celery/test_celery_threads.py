# SPDX-License-Identifier: MIT
"""Celery's threads pool. It is apart from test_celery.py so that .ci/run need not run it."""
import os
import signal
import sys
from pathlib import Path

import celery
import pytest
from jobqueue import Secret
from jobqueue.celery import Celery

sys.path.append(str(Path(__file__).resolve().parent))
from test_celery import THREAD_PROGRAMS, adapter, compare, reference  # noqa: E402, F401
from test_celery_adapter import project, without_default_store  # noqa: E402, F401
from test_celery_deployment import CELERY, occupy, redis_url, running  # noqa: E402, F401
from test_celery_deployment import wait_for_liveness_files, wait_until  # noqa: E402

THREADS = *CELERY, "worker", "--pool=threads", "--concurrency=2"
LIFECYCLE = "celery", "-Alifecycle", "worker", "-Qcelery", "--without-mingle"


@pytest.mark.parametrize("program", THREAD_PROGRAMS)
def test_program_behaves_as_in_celerys_threads(adapter, reference, program):
    compare(adapter, reference, program)


@pytest.mark.parametrize("threads", [1, 8])
def test_each_task_has_its_own_log_without_secrets(project, monkeypatch, threads):
    """Rules N11 and P3."""
    monkeypatch.setenv("JOBQUEUE_KEYS", "A" * 43 + "=")
    project.settings |= {
        "worker_pool": "threads",
        "worker_concurrency": threads,
        "result_backend_thread_safe": True,
    }
    results = [project.app.send_task("quote_secret", [Secret.of("swordfish")]) for _ in range(40)]
    project.work()
    for result in results:
        log = project.queue.find(result.id).history[0]["log"]
        assert log.count("logged") == log.count(f"[{result.id}]: logged key=***") == 1
        assert str(result.result) == "key=***"


@pytest.mark.parametrize(
    "library, command",
    [
        ("celery", LIFECYCLE),
        ("jobqueue.celery", LIFECYCLE),
        ("jobqueue.celery", (*LIFECYCLE, "--concurrency=1")),
        ("jobqueue.celery", ("lifecycle",)),
        ("jobqueue.celery", ("jobqueue", "work", "--app=lifecycle:app", "--queue=celery")),
    ],
    ids=["reference", "celery worker", "one thread", "worker_main", "jobqueue work"],
)
def test_everything_happens_once_in_one_process(project, monkeypatch, redis_url, library, command):
    """Rule G10."""
    monkeypatch.setenv("LIBRARY", library)
    project.settings = {"broker": redis_url, "worker_pool": "threads", "worker_concurrency": 2}
    with (celery.Celery if library == "celery" else Celery)(broker=redis_url) as producer:
        producer.send_task("work", queue="added")
    with running(project, *command) as worker:
        wait_until(lambda: "started@" in "".join(project.ledger()))
    expected = """import celeryd_init worker_init celeryd_after_setup start worker_ready started
        worker_shutting_down stop worker_shutdown exit"""
    assert project.ledger() == [f"{name}@{worker.pid}" for name in expected.split()]
    assert (project.directory / "audit.log").read_text() == "finished\n"
    assert worker.returncode == 0


def test_the_garbage_collector_does_not_copy_the_applications_memory(project):
    """Rule G10."""
    project.settings["include"] = ["large"]
    with running(project, *THREADS):
        copied, size = project.app.send_task("collect").get(90, interval=0.02)
    assert copied < size / 4


def test_the_application_gets_its_objects_back_from_the_garbage_collector(project):
    """Rule G10."""
    project.settings["include"] = ["large"]
    with running(project, *THREADS):
        project.app.send_task("collect").get(90, interval=0.02)
    assert project.ledger() == ["finalized"]


def test_the_worker_survives_a_task_that_exits(project, monkeypatch):
    monkeypatch.setenv("LIBRARY", "jobqueue.celery")
    with running(project, *LIFECYCLE, "--pool=threads", "-c2") as worker:
        for _ in range(2):
            error = project.app.send_task("leave").get(90, interval=0.02, propagate=False)
            assert type(error).__name__ == "WorkerLostError"
    assert worker.returncode == 0


def test_a_rolling_restart_shuts_the_application_down_after_its_tasks(project):
    """Rules G10 and L4."""
    project.settings["include"] = ["probes"]
    ready = project.directory / "ready"
    with running(project, *THREADS, "--pidfile=pid", "--beat") as worker:
        old = occupy(project)
        project.queue.restart_workers()
        new = project.app.send_task("wait_for_file", ["pid"])
        wait_until(lambda: new.ready() or not ready.exists())
        assert int(ready.read_text()) == new.get(90) != worker.pid
        wait_for_liveness_files(project)
        (project.directory / "gate").touch()
        assert (worker.wait(90), old.get(90)) == (0, worker.pid)
    assert not (project.directory / "pid").exists()


def test_a_killed_dispatcher_is_replaced_while_a_task_runs(project):
    with running(project, *THREADS) as worker:
        result = occupy(project)
        (dispatcher,) = Path(f"/proc/{worker.pid}/task/{worker.pid}/children").read_text().split()
        os.kill(int(dispatcher), signal.SIGKILL)
        project.app.send_task("note", ["next"]).get(90, interval=0.02)
    assert (worker.returncode, result.get(90)) == (0, worker.pid)


def test_tasks_that_crashed_together_twice_run_one_at_a_time(project):
    """Rule C5."""
    project.settings["task_acks_late"] = True
    command = *THREADS, "--concurrency=4"
    results = [project.app.send_task("wait_for_file", ["gate"]) for _ in range(3)]
    for starts in 3, 6:
        worker = project.start(*command)
        try:
            wait_until(lambda: project.ledger().count("started") == starts)
        finally:
            worker.kill()
            worker.communicate(timeout=90)
    with running(project, *command):
        project.app.send_task("note", ["new"]).get(90, interval=0.02)
        wait_until(lambda: project.ledger().count("started") > 6)
        project.app.send_task("note", ["newer"]).get(90, interval=0.02)
        assert project.ledger().count("started") == 7
        (project.directory / "gate").touch()
        for result in results:
            result.get(90, interval=0.02)


@pytest.mark.parametrize("resists", [False, True])
def test_the_timeout_of_a_native_task_ends_the_worker(project, resists):
    """Rule G10."""
    project.settings |= {"include": ["overdue"], "jobqueue_worker": {"timeout_grace": 1}}
    project.queue.push("overdue", {"resists": resists}, queue="celery")
    project.run(*THREADS, code=13)
    assert [job.reason for job in project.queue.jobs(state="dead")] == ["timed_out"]


@pytest.mark.parametrize("options", [{"processes": 2}, {"recycle_jobs": 1}, {"preload": False}])
def test_options_for_children_move_the_threads_to_children(project, options):
    """Rule G10."""
    project.settings["jobqueue_worker"] = options
    with running(project, *THREADS) as worker:
        result = occupy(project)
    assert result.get(90) != worker.pid


def test_repeated_ctrl_c_gives_up_a_stuck_task(project):
    with running(project, *THREADS) as worker:
        occupy(project)
        wait_until(lambda: worker.send_signal(signal.SIGINT) or worker.poll() is not None)
    wait_until(lambda: project.queue.jobs(state="dead"))
