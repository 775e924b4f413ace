# SPDX-License-Identifier: MIT
"""Rules I2, I4 and I5: what happens to a job and to its process after an interruption.

An interruption is a timeout, a hard cancellation or a hard stop. An inline worker (processes=0)
runs jobs in the calling process. In a pool, the master process forks and supervises the children,
which run the jobs. Exit code 13 means that the worker stopped because a job was interrupted. The
`program` fixture (conftest.py) runs a worker script in a subprocess. In the script, @on(name)
registers a handler and record() passes values to the test.
"""
from __future__ import annotations

import os
import signal
import time
from pathlib import Path

import pytest

from conftest import Program, wait_for
from jobqueue import Queue, QueueError, StoreError, Worker

both_modes = pytest.mark.parametrize("processes", [0, 1], ids=["inline", "pool"])


def is_running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(") ", 1)[1][0] not in "ZX"
    except OSError:
        return False


@both_modes
@pytest.mark.parametrize("location", ["handler", "listener", "cleanup", "cancel"])
def test_interrupted_process_is_not_reused(program: Program, processes: int, location: str) -> None:
    program.queue.push("slow", location, timeout=20 if location == "cancel" else 0.3)
    program.queue.push("next")
    run = program.run(
        """
        dirty = []
        def hang():
            dirty.append(True)
            time.sleep(60)
        @on("slow", failed=lambda info, error: record("hook", dirty))
        def slow(job, location):
            if location == "cleanup":
                job.defer(hang)
            elif location == "handler":
                hang()
            elif location == "cancel":
                dirty.append(True)
                queue.cancel(job.id, hard=True)
                while True:
                    time.sleep(0.05)
                    # On SIGURG, an inline worker queries the store and finds the cancellation.
                    signal.raise_signal(signal.SIGURG)
        worker.on("job.processed", lambda event: event.job.payload == "listener" and hang())
        worker.on("child.stopping", lambda event: record("stopping", dirty))
        worker.handle("next", lambda job, _: record("next", dirty))
        """,
        processes=processes,
    )
    assert [name for name, dirty in run.records() if dirty] == []
    assert (["next", []] in run.records()) == bool(processes)
    assert run.code == (0 if processes else 13), run.err


def test_interrupted_failure_hook_is_retried_in_a_new_child(program: Program) -> None:
    program.queue.push("fails")
    run = program.run(
        """
        def hook(info, error):
            first = not os.path.exists("records")
            record(os.getpid())
            try:
                time.sleep(60 if first else 0)
            except JobTimeout:
                return
            worker.stop()
        worker.handle("fails", lambda job, _: job.fail("no"), failed=hook)
        """,
        stop_when_empty=False,
        timeout=0.5,
    )
    assert len(set(run.records())) == 2


def test_the_childs_process_group_is_killed(program: Program) -> None:
    program.queue.push("earlier")
    program.queue.push("slow", timeout=1)
    run = program.run(
        """
        def daemon(new_session):
            command = "/bin/sleep 60 >/dev/null 2>&1 & echo $!"
            record(int(subprocess.check_output(
                command, shell=True, env={}, start_new_session=new_session)))
        worker.handle("earlier", lambda job, _: daemon(True))
        worker.handle("slow", lambda job, _: (daemon(False), daemon(True), time.sleep(60)))
        """,
    )
    earlier, in_group, in_new_session = run.records()
    wait_for(lambda: not is_running(in_group), "the subprocess to die")
    for pid in earlier, in_new_session:
        assert is_running(pid)
        os.kill(pid, signal.SIGKILL)


@both_modes
@pytest.mark.parametrize("action", ["return", "raise", "delete"])
def test_swallowed_timeout(program: Program, processes: int, action: str) -> None:
    id = program.queue.push("slow", action, timeout=0.3, track=True)
    run = program.run(
        """
        @on("slow")
        def slow(job, action):
            try:
                time.sleep(60)
            except Exception:
                pass
            for statement in (lambda: job.execute_fenced(("return 1", [])), job.done_statement):
                try:
                    statement()
                except LeaseLost:
                    record("rejected")
            if action == "raise":
                raise ValueError("unrelated")
            if action == "delete":
                job.delete()
        worker.on("job.processed", lambda event: record("processed"))
        """,
        processes=processes,
    )
    info = program.queue.find(id)
    assert info is not None
    if action == "delete":
        assert (info.state, run.records()) == ("done", ["rejected", "rejected", "processed"])
    else:
        assert (info.reason, run.records()) == ("timed_out", ["rejected", "rejected"])


@pytest.mark.parametrize("concurrency", [1, 4])
@pytest.mark.parametrize("awaits, children", [("sleep", 1), ("thread", 2), ("subprocess", 2)])
def test_cancelled_task(program: Program, concurrency: int, awaits: str, children: int) -> None:
    """The child is replaced only if the cancelled task leaves something running."""
    program.queue.push("slow", awaits, timeout=0.3, tries=2, backoff=0)
    run = program.run(
        """
        @on("slow")
        async def slow(job, awaits):
            record(os.getpid())
            if job.attempt == 2:
                return
            if awaits == "thread":
                await asyncio.to_thread(time.sleep, 600)
            if awaits == "subprocess":
                await (await asyncio.create_subprocess_exec("sleep", "60")).wait()
            await asyncio.sleep(60)
        """,
        async_concurrency=concurrency,
    )
    assert (len(run.records()), len(set(run.records()))) == (2, children)


@both_modes
def test_job_interrupted_at_the_drain_deadline(program: Program, processes: int) -> None:
    """Rule H1: the job is requeued even if it swallows the exception, and the exit code is 13."""
    id = program.queue.push("slow")
    process = program.start(
        """
        @on("slow")
        def slow(job, _):
            try:
                record("started")
                time.sleep(60)
            except Exception:
                pass
        """,
        processes=processes,
        drain=0.2,
    )
    wait_for(program.records_path.exists, "the job to start")
    process.send_signal(signal.SIGINT)
    run = program.wait(process)
    info = program.queue.find(id)
    assert info is not None and (info.state, info.failures) == ("ready", 0)
    assert run.code == 13 and "Waiting for 1 running job" in run.out


def test_subprocesses_do_not_outlive_a_killed_master(program: Program) -> None:
    program.queue.push("slow")
    run = program.run(
        """
        @on("slow")
        def slow(job, _):
            record(int(subprocess.check_output("sleep 60 >/dev/null 2>&1 & echo $!", shell=True)))
            os.kill(os.getppid(), signal.SIGKILL)
            time.sleep(60)
        """
    )
    wait_for(lambda: not is_running(run.records()[0]), "the subprocess to die")


@pytest.mark.parametrize("limit", ["stop_when_empty", "once"])
def test_timeout_event_reaches_the_next_child(program: Program, limit: str) -> None:
    program.queue.push("slow", timeout=0.3, tries=2, backoff=60)
    run = program.run(
        """
        worker.handle("slow", lambda job, _: time.sleep(60))
        worker.on("child.started", lambda event: time.sleep(0.3))
        worker.on("job.timed_out", lambda event: record("timed out"))
        """,
        **{limit: True},
    )
    assert run.records() == ["timed out"]


def test_inline_exit_is_not_a_success(program: Program) -> None:
    program.queue.push("exits")
    assert program.run('worker.handle("exits", lambda job, _: sys.exit())', processes=0).code == 13


def test_run_next_raises_after_an_interrupt(queue: Queue) -> None:
    worker = Worker(queue, tries=1, timeout=0.1)
    worker.handle("slow", lambda job, _: time.sleep(60))
    queue.push_many([("slow", None)] * 2)
    for _ in range(2):
        with pytest.raises(QueueError, match="restart the process") as raised:
            worker.run_next()
        assert raised.value.error_code == "restart_required"
    assert [info.reason for info in queue.jobs(state="dead")] == ["timed_out"]


def test_run_next_reports_an_unusable_store(directory: Path) -> None:
    (directory / "text").write_text("not a database" * 100)
    with pytest.raises(StoreError):
        Worker(Queue(f"sqlite://{directory}/text")).run_next()


def test_inline_job_without_timeout_keeps_its_lease(queue: Queue, dsn: str) -> None:
    """Rule G8: the lease is renewed while the handler runs."""
    stolen = []

    def outlast_lease(job: object, payload: object) -> None:
        time.sleep(3)
        stolen.append(Queue(dsn).reserve())

    worker = Worker(queue, timeout=0, lease=2, backoff=0)
    worker.handle("long", outlast_lease)
    queue.push("long")
    assert worker.run_next() and stolen == [None]


def test_deleted_job_stays_deleted_when_its_child_dies(program: Program) -> None:
    job_id = program.queue.push("deletes")
    run = program.run(
        """
        @on("deletes")
        def deletes(job, _):
            job.delete()
            os.kill(os.getpid(), signal.SIGKILL)
        """,
        processes=1,
    )
    assert program.queue.find(job_id) is None
    assert "a child died after settling" in run.err
