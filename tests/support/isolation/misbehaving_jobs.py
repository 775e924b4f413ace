# SPDX-License-Identifier: MIT
"""Misbehaving jobs, and the check that none of them harms the correct jobs that follow (rule D7).

The suite of each framework pushes the result of jobs() in order, with two tries and no backoff. It
runs them in a worker with one process, and passes what it saw to check().

A job is a list of steps, which each framework implements in its own style. A row holds the job's label.

    write         stores a row and commits it, as correct code does
    insert        executes an INSERT, and neither begins nor commits a transaction
    select        reads the table
    begin         begins a transaction with the framework
    raw_begin     executes the statement BEGIN
    native_begin  begins a transaction on the database client's own connection object
    caught_error  executes an INSERT that violates a constraint, and catches the error
    add           adds a row to the ORM's unit of work without flushing it
    failed_flush  flushes a row that violates a constraint, and does not catch the error
    kill_session  has the server end the connection
    alarm         sets an alarm for one second, without a handler
    pause         sleeps for 1.2 seconds, and throws if it is woken early
    throw         throws an exception
    fail          fails the job permanently with the framework's own call or exception
"""
from collections import Counter
from dataclasses import dataclass

DATABASES = ("sqlite", "postgres", "mariadb")
SERVERS = ("postgres", "mariadb")

# The outcomes of a job, and how often it runs. UNCOMMITTED is a failure for a transaction that was left open.
DONE, UNCOMMITTED, FAILED, RETRIED = "done", "uncommitted", "failed", "retried"
RUNS = {DONE: 1, UNCOMMITTED: 1, FAILED: 1, RETRIED: 2}


@dataclass(frozen=True)
class Job:
    label: str
    steps: str
    outcome: str = DONE
    rows: int = 0  # committed by all its runs
    cleanup: str = (
        ""  # steps after the handler, but before the outcome is stored: defer() or a middleware
    )
    listener: str = ""  # steps in a listener for the job's success
    on_failure: str = ""  # steps in the failure hook, or in a listener for the final failure
    databases: tuple = DATABASES
    needs: str = ""  # "orm", "ping" or "pool"


MISBEHAVING = [
    Job("returns in a transaction", "begin insert", UNCOMMITTED),
    Job("returns after a raw BEGIN", "raw_begin insert", UNCOMMITTED),
    Job("returns in a native transaction", "native_begin insert", UNCOMMITTED),
    Job("commits and then returns in a transaction", "write begin insert", UNCOMMITTED, rows=1),
    Job("only reads in a transaction", "begin select", UNCOMMITTED),
    Job("only reads after a raw BEGIN", "write raw_begin select", UNCOMMITTED, rows=1),
    Job("reads after its commit", "write select", rows=1),
    Job(
        "returns in an aborted transaction",
        "begin caught_error",
        UNCOMMITTED,
        databases=("postgres",),
    ),
    Job("catches an error after a write", "begin insert caught_error", UNCOMMITTED),
    Job(
        "loses its connection in a transaction",
        "begin insert kill_session",
        UNCOMMITTED,
        databases=SERVERS,
    ),
    Job("loses its idle connection", "write kill_session", rows=1, databases=SERVERS, needs="ping"),
    Job(
        "throws after losing its connection",
        "kill_session select",
        RETRIED,
        databases=SERVERS,
        needs="ping",
    ),
    Job("throws in a transaction", "begin insert throw", RETRIED),
    Job("throws after a raw BEGIN", "raw_begin insert throw", RETRIED),
    Job("fails in a transaction", "begin insert fail", FAILED),
    Job(
        "leaves a transaction in a cleanup",
        "write",
        UNCOMMITTED,
        rows=1,
        cleanup="raw_begin insert",
    ),
    Job("leaves a transaction in a listener", "write", rows=1, listener="raw_begin insert"),
    Job("leaves a transaction in a failure hook", "fail", FAILED, on_failure="raw_begin insert"),
    Job("throws with an unflushed object", "add throw", RETRIED, needs="orm"),
    Job("throws in a flush", "failed_flush", RETRIED, needs="orm"),
    Job("leaves an alarm", "write alarm", rows=1, needs="pool"),
]


def jobs(database, features):
    """Returns the misbehaving jobs that apply, each followed by two correct ones.

    `features` contains "orm" if there is a unit of work, and "pool" if the worker is jobqueue's.
    It contains "ping" if the worker tests the connection before each job.
    It contains "hides_raw_begin" if the client does not report a transaction that the statement
    BEGIN started, like PDO's SQLite driver before PHP 8.4.
    """
    result = []
    for job in MISBEHAVING:
        all_steps = f"{job.steps} {job.cleanup} {job.listener} {job.on_failure}"
        if "hides_raw_begin" in features and "raw_begin" in all_steps:
            continue
        if database in job.databases and (not job.needs or job.needs in features):
            first = "pause write" if "alarm" in job.steps else "write"
            result += [
                job,
                Job(f"first after: {job.label}", first, rows=1),
                Job(f"second after: {job.label}", "write", rows=1),
            ]
    return result


def check(pushed, runs, rows, errors):
    """Compares what happened with the table.

    `runs` has a label for each start of a handler, and comes from a file. `rows` has a label for each committed row, and
    comes from a new connection. `errors` maps the label of each permanently failed job to its error message.
    """
    runs, rows = Counter(runs), Counter(rows)
    differences = []
    for job in pushed:
        seen = {"runs": runs[job.label], "rows": rows[job.label], "failed": job.label in errors}
        expected = {"runs": RUNS[job.outcome], "rows": job.rows, "failed": job.outcome != DONE}
        if job.listener:  # Some frameworks acknowledge the job before they call the listeners.
            expected["failed"] = seen["failed"]
        if seen != expected or (
            job.outcome == UNCOMMITTED and "transaction" not in errors[job.label]
        ):
            differences.append(
                f"{job.label}: expected {expected}, saw {seen} with the error {errors.get(job.label)!r}"
            )
    assert not differences, "\n".join(differences)
