"""Workers whose rounds of the coordinator fail. The unit test test_damage covers the records."""

from __future__ import annotations

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from conftest import Program, wait_for

RECORD_NAMES = """
    for name in ("plain", "grouped", "limited", "start", "rejected", "accepted"):
        on(name)(lambda job, payload: record(job.name))
    """


@pytest.fixture
def program(directory: Path) -> Program:
    program = Program(directory, f"sqlite:{directory}/q.db")
    program.queue.migrate()
    return program


def execute(program: Program, sql: str) -> None:
    with closing(sqlite3.connect(program.directory / "q.db", isolation_level=None)) as database:
        database.execute(sql)


def reject(program: Program, event: str) -> None:
    execute(program, f"CREATE TRIGGER reject BEFORE {event} BEGIN SELECT RAISE(ABORT, 'no'); END")


def problems(program: Program) -> str:
    return " ".join(f["text"] for f in program.queue.doctor() if f["severity"] == "problem")


@pytest.mark.parametrize("processes", [0, 1])
def test_only_the_failing_queue_backs_off(program: Program, processes: int) -> None:
    """Rule K10. Every admission of the group fails."""
    queue = program.queue
    queue.limit("default", group="g", concurrency=1)
    for _ in range(2):
        queue.push("grouped", group="g")
    queue.reserve("default").done()  # leaves no journal entry that could be set aside
    reject(program, "DELETE ON jobqueue_blocked WHEN old.group_name = 'g'")
    worker = program.start(
        RECORD_NAMES, queues=["default", "other"], processes=processes, stop_when_empty=False
    )
    try:
        wait_for(lambda: 'queue "default"' in problems(program), "the finding")
        queue.push("plain")
        queue.push("limited", queue="other", group="h")
        wait_for(lambda: {"plain", "limited"} <= set(program.records()), "the other jobs")
        execute(program, "DROP TRIGGER reject")
        wait_for(lambda: "grouped" in program.records(), "the job of the group")
    finally:
        worker.terminate()
        run = program.wait(worker)
    log = run.out + run.err
    assert log.count('flows of queue "default"') == 1 and "store call failed" not in log


@pytest.mark.parametrize("processes", [0, 1])
def test_rejected_flow_is_set_aside_and_resumes(program: Program, processes: int) -> None:
    """Rule K10. The second flow's message overtakes that of the first, which is not lost."""
    queue = program.queue
    reject(program, "INSERT ON jobqueue_job WHEN new.name = 'rejected'")
    flow = queue.chain(["start", ("rejected", None, {"queue": "other"})])
    worker = program.start(
        RECORD_NAMES, queues=["default", "other"], processes=processes, stop_when_empty=False
    )
    try:
        wait_for(lambda: f'flow "{flow}" is set aside' in problems(program), "the finding")
        queue.chain(["start", ("accepted", None, {"queue": "other"})])
        wait_for(lambda: "accepted" in program.records(), "the second flow")
        execute(program, "DROP TRIGGER reject")
        wait_for(lambda: queue.find_flow(flow).state == "done", "the first flow")
    finally:
        worker.terminate()
        run = program.wait(worker)
    assert program.records().count("rejected") == 1 and problems(program) == ""
    assert f'queue "other" has set aside a message of flow "{flow}"' in run.out + run.err
