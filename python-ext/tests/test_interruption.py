# SPDX-License-Identifier: MIT
"""Rules I2, I4 and I5: what happens to a job and to its process after an interruption."""
from __future__ import annotations

import os
import signal
import time
from pathlib import Path

import pytest

from conftest import Program, wait_for
from jobqueue import Queue, QueueError, StoreError, Worker

both_modes = pytest.mark.parametrize("processes", [0, 1], ids=["inline", "pool"])


def kill_if_running(pid: int) -> bool:
    """Returns whether the process was still running."""
    try:
        running = Path(f"/proc/{pid}/stat").read_text().rsplit(") ", 1)[1][0] not in "ZX"
    except OSError:
        return False
    if running:
        os.kill(pid, signal.SIGKILL)
    return running


@both_modes
@pytest.mark.parametrize("place", ["handler", "listener", "cleanup", "cancel"])
def test_interrupted_process_is_not_reused(program: Program, processes: int, place: str) -> None:
    program.queue.push("slow", place, timeout=20 if place == "cancel" else 0.3)
    program.queue.push("next")
    ended = program.run(
        """
        dirty = []
        def hang():
            dirty.append(True)
            time.sleep(60)
        @on("slow", failed=lambda info, error: note("hook", dirty))
        def slow(job, place):
            if place == "cleanup":
                job.defer(hang)
            elif place == "handler":
                hang()
            elif place == "cancel":
                dirty.append(True)
                queue.cancel(job.id, hard=True)
                while True:
                    time.sleep(0.05)
                    signal.raise_signal(signal.SIGURG)  # makes an inline worker ask the store
        worker.on("job.processed", lambda event: event.job.payload == "listener" and hang())
        worker.on("child.stopping", lambda event: note("stopping", dirty))
        worker.handle("next", lambda job, _: note("next", dirty))
        """,
        processes=processes,
    )
    assert [name for name, dirty in ended.ledger() if dirty] == []
    assert (["next", []] in ended.ledger()) == bool(processes)
    assert ended.code == (0 if processes else 13), ended.err


def test_interrupted_failure_hook_is_retried_in_a_new_child(program: Program) -> None:
    program.queue.push("fails")
    ended = program.run(
        """
        def hook(info, error):
            first = not os.path.exists("ledger")
            note(os.getpid())
            try:
                time.sleep(60 if first else 0)
            except JobTimeout:
                return
            worker.stop()
        worker.handle("fails", lambda job, _: job.fail("no"), failed=hook, timeout=0.5)
        """,
        stop_when_empty=False,
        max_time=15,
    )
    assert len(set(ended.ledger())) == 2


@both_modes
def test_only_the_jobs_own_subprocesses_are_killed(program: Program, processes: int) -> None:
    program.queue.push("earlier")
    program.queue.push("slow", timeout=1)
    ended = program.run(
        """
        def daemon(new_session):
            command = "/bin/sleep 60 >/dev/null 2>&1 & echo $!"
            note(int(subprocess.check_output(
                command, shell=True, env={}, start_new_session=new_session)))
        worker.handle("earlier", lambda job, _: daemon(True))
        worker.handle("slow", lambda job, _: (daemon(False), daemon(True), time.sleep(60)))
        """,
        processes=processes,
    )
    assert [kill_if_running(pid) for pid in ended.ledger()] == [True, False, False]


@both_modes
@pytest.mark.parametrize("then", ["return", "raise", "delete"])
def test_swallowed_timeout(program: Program, processes: int, then: str) -> None:
    id = program.queue.push("slow", then, timeout=0.3, track=True)
    ended = program.run(
        """
        @on("slow")
        def slow(job, then):
            try:
                time.sleep(60)
            except Exception:
                pass
            for statement in (lambda: job.execute_fenced(("SELECT 1", [])), job.done_statement):
                try:
                    statement()
                except LeaseLost:
                    note("refused")
            if then == "raise":
                raise ValueError("unrelated")
            if then == "delete":
                job.delete()
        worker.on("job.processed", lambda event: note("processed"))
        """,
        processes=processes,
    )
    info = program.queue.find(id)
    assert info is not None
    if then == "delete":
        assert (info.state, ended.ledger()) == ("done", ["refused", "refused", "processed"])
    else:
        assert (info.reason, ended.ledger()) == ("timed_out", ["refused", "refused"])


@pytest.mark.parametrize("concurrency", [1, 4])
@pytest.mark.parametrize("awaits, children", [("sleep", 1), ("thread", 2), ("subprocess", 2)])
def test_cancelled_task(program: Program, concurrency: int, awaits: str, children: int) -> None:
    """The child is replaced only if the cancelled task leaves something running."""
    program.queue.push("slow", awaits, timeout=0.3, tries=2, backoff=0)
    ended = program.run(
        f"""
        @on("slow", async_concurrency={concurrency})
        async def slow(job, awaits):
            note(os.getpid())
            if job.attempt == 2:
                return
            if awaits == "thread":
                await asyncio.to_thread(time.sleep, 600)
            if awaits == "subprocess":
                os.system("sleep 5 &")
            await asyncio.sleep(60)
        """
    )
    assert (len(ended.ledger()), len(set(ended.ledger()))) == (2, children)


@both_modes
def test_job_cut_short_by_drain(program: Program, processes: int) -> None:
    """Rule H1: the job is requeued even if it swallows the exception, and the exit code says so."""
    id = program.queue.push("slow")
    process = program.start(
        """
        @on("slow")
        def slow(job, _):
            try:
                note("began")
                time.sleep(60)
            except Exception:
                pass
        """,
        processes=processes,
        drain=0.2,
    )
    wait_for((program.folder / "ledger").exists, "the job to start")
    process.send_signal(signal.SIGINT)
    ended = program.end(process)
    info = program.queue.find(id)
    assert info is not None and (info.state, info.failures) == ("ready", 0)
    assert ended.code == 13 and "Waiting for 1 running job" in ended.out


def test_subprocesses_do_not_outlive_a_killed_master(program: Program) -> None:
    program.queue.push("slow")
    ended = program.run(
        """
        @on("slow")
        def slow(job, _):
            note(int(subprocess.check_output("sleep 60 >/dev/null 2>&1 & echo $!", shell=True)))
            os.kill(os.getppid(), signal.SIGKILL)
            time.sleep(60)
        """
    )
    assert [kill_if_running(pid) for pid in ended.ledger()] == [False]


@pytest.mark.parametrize("limit", ["stop_when_empty", "once"])
def test_timeout_event_reaches_the_next_child(program: Program, limit: str) -> None:
    program.queue.push("slow", timeout=0.3, tries=2, backoff=60)
    ended = program.run(
        """
        worker.handle("slow", lambda job, _: time.sleep(60))
        worker.on("child.started", lambda event: time.sleep(0.3))
        worker.on("job.timed_out", lambda event: note("timed out"))
        """,
        **{limit: True},
    )
    assert ended.ledger() == ["timed out"]


def test_inline_exit_is_not_a_success(program: Program) -> None:
    program.queue.push("exits")
    assert program.run('worker.handle("exits", lambda job, _: sys.exit())', processes=0).code == 13


def test_run_next_refuses_to_continue(queue: Queue) -> None:
    worker = Worker(queue, tries=1, timeout=0.1)
    worker.handle("slow", lambda job, _: time.sleep(60))
    queue.push_many([("slow", None)] * 2)
    for _ in range(2):
        with pytest.raises(QueueError, match="restart the process") as raised:
            worker.run_next()
        assert raised.value.error_code == "restart_required"
    assert [info.reason for info in queue.dead()] == ["timed_out"]


def test_run_next_reports_an_unusable_store(folder: Path) -> None:
    (folder / "text").write_text("not a database" * 100)
    with pytest.raises(StoreError):
        Worker(Queue(f"sqlite://{folder}/text")).run_next()


def test_inline_job_without_timeout_keeps_its_lease(queue: Queue, dsn: str) -> None:
    """Rule G8."""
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
    ended = program.run(
        """
        @on("deletes")
        def deletes(job, _):
            job.delete()
            os.kill(os.getpid(), signal.SIGKILL)
        """,
        processes=1,
    )
    assert program.queue.find(job_id) is None
    assert "a child died after settling" in ended.err
