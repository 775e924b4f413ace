# SPDX-License-Identifier: MIT
"""`jobqueue copy` (rule K13). tests/release/compatibility/test_copied_stores.py covers what is
copied.
"""
import json
import os
import signal
import subprocess
import sys
import time
from collections import Counter
from contextlib import closing, contextmanager
from datetime import datetime, timedelta
from urllib.parse import parse_qsl, urlsplit

import pytest
from clients import open_database
from stores import STORES, fresh_store

from jobqueue import Queue, Worker

JOBS = 600  # several pages


@pytest.fixture(params=STORES)
def store(request, tmp_path):
    yield from fresh_store(request.param, tmp_path)


@pytest.fixture
def file(tmp_path):
    return f"sqlite:{tmp_path}/other.db?synchronous=normal"


def copy(source, target, status=0):
    command = [os.environ["JOBQUEUE_BIN"], "copy", source, target]
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == status, result
    return result.stdout + result.stderr


@contextmanager
def unfinished_copy(source, target):
    """Holds a copy after its first page, at which it reports progress to a full pipe."""
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    filling = os.write(writer, bytes(1 << 20))
    os.set_blocking(writer, True)
    queue = Queue(target)
    queue.migrate()
    process = subprocess.Popen([os.environ["JOBQUEUE_BIN"], "copy", source, target], stderr=writer)
    os.close(writer)
    while not queue.stats("default").ready + queue.stats("default").delayed:
        assert process.poll() is None
        time.sleep(0.01)
    with open(reader) as errors:
        yield process
        process.errors = errors.read()[filling:]
    process.wait()


def fill(dsn, **options):
    queue = Queue(dsn)
    queue.push_many([("note", n, {"id": f"job-{n}", **options}) for n in range(JOBS)])
    return queue


def drain(dsn, *queues):
    seen = Counter()
    worker = Worker(Queue(dsn), processes=0, prefetch=100, output="quiet")
    worker.handle("note", lambda job, value: seen.update([value]))
    worker.run(["default", *queues], stop_when_empty=True)
    return seen


def test_copy_reports_progress_and_counts(store, file):
    fill(store).cancel("job-0")
    output = copy(store, file)
    assert "251 of 600 jobs" in output and "599 waiting, 0 dead, 1 cancelled and 0 done" in output


def migrate_compatibly(dsn):
    """Raises the schema version, and leaves the compatible version as it is."""
    Queue(dsn).migrate()
    url = urlsplit(dsn)
    options = dict(parse_qsl(url.query))
    if url.scheme == "redis":
        marker = ["{%s}:schema" % options["prefix"], "schema-99 compatible-1"]
        subprocess.run(["redis-cli", "-u", dsn.partition("?")[0], "SET", *marker], check=True)
        return
    with closing(open_database(dsn)) as db:
        if url.scheme == "sqlite":
            db.execute("DROP VIEW jobqueue_schema_version")
            columns = "99 AS version, 1 AS compatible_version"
            db.execute(f"CREATE VIEW jobqueue_schema_version AS SELECT {columns}")
        elif url.scheme.startswith("postgres"):
            table = f"{options['schema']}.jobqueue_schema_version"
            db.execute(f"ALTER TABLE {table} ALTER version SET DEFAULT 99")
        else:
            comment = "jobqueue schema_version=99 compatible_version=1"
            db.execute(f"ALTER TABLE jobqueue_control COMMENT '{comment}'")
        db.connection.commit()


@pytest.mark.parametrize("direction", ["from", "to"])
def test_store_with_a_newer_schema_is_refused(store, file, direction):
    source, target = (store, file) if direction == "from" else (file, store)
    migrate_compatibly(store)
    Queue(source).push("note")
    error = copy(source, target, 2)
    assert f"cannot copy {direction} " in error and "schema version 99 is newer" in error
    assert "copy with the release that has migrated it" in error
    stats = Queue(target).stats("default")
    assert not stats.ready and not stats.paused


def test_interrupted_copy_starts_again_from_the_current_source(file, store):
    source = fill(file)
    source.chain([("note", name, {"queue": "a", "group": "g"}) for name in ("first", "second")])
    source.schedule("removed", "note", every=3600, queue="a")
    with unfinished_copy(file, store) as process:
        process.kill()
    assert Queue(store).stats("default").paused
    assert "it is an unfinished copy" in copy(store, file, 2)
    source.cancel("job-0")
    source.remove_schedule("removed")
    copy(file, store)
    assert drain(store, "a") == Counter([*range(1, JOBS), "first", "second"])
    assert not Queue(store).schedules()


def test_interrupted_copy_cannot_be_resumed(file, store):
    fill(file)
    with unfinished_copy(file, store) as process:
        process.kill()
    command = [os.environ["JOBQUEUE_BIN"], "resume", "--all", f"--dsn={store}"]
    assert "unfinished copy" in subprocess.run(command, capture_output=True, text=True).stderr
    assert Queue(store).stats("default").paused


def test_doctor_reports_an_interrupted_copy(file, store):
    fill(file)
    with unfinished_copy(file, store) as process:
        process.kill()
    command = [os.environ["JOBQUEUE_BIN"], "doctor", f"--dsn={store}"]
    result = subprocess.run(command, capture_output=True, text=True)
    assert "unfinished copy" in result.stdout and "jobqueue resume" not in result.stdout
    assert result.returncode == 3


def test_job_pushed_to_an_interrupted_copy_is_not_deleted(file, store):
    fill(file)
    with unfinished_copy(file, store) as process:
        process.send_signal(signal.SIGTERM)
    job_id = Queue(store).push("note")
    assert f"job {job_id} was pushed to it" in copy(file, store, 2)
    assert Queue(store).find(job_id)


def test_interrupted_copy_starts_again_once_a_pushed_job_is_moved_to_the_source(file, store):
    fill(file)
    with unfinished_copy(file, store) as process:
        process.kill()
    job_id = Queue(store).push("note", "late")
    jobqueue = os.environ["JOBQUEUE_BIN"]
    job = subprocess.check_output([jobqueue, "show", job_id, "--raw", "--json", f"--dsn={store}"])
    subprocess.run([jobqueue, "push", "--raw", f"--dsn={file}"], input=job, check=True)
    subprocess.run([jobqueue, "delete", job_id, "--state=waiting", f"--dsn={store}"], check=True)
    copy(file, store)
    assert drain(store) == Counter([*range(JOBS), "late"])


def test_push_during_the_copy_fails_it(store, file):
    source = fill(store)
    with unfinished_copy(store, file) as process:
        source.push("note", queue="new")
    assert process.returncode == 1
    assert f"the copy has {JOBS} of {JOBS + 1} waiting jobs" in process.errors
    assert Queue(file).stats("default").paused


def test_job_that_comes_due_during_the_copy_is_copied_once(store, file):
    source = fill(store, delay=0.7)
    with unfinished_copy(store, file) as process:
        while source.stats("default").delayed:
            time.sleep(0.05)
    assert process.returncode == 0, process.errors
    assert drain(file) == Counter(range(JOBS))


def test_live_worker_is_refused(store, file):
    job = fill(store).reserve("default", 600)
    assert "has live workers" in copy(store, file, 1)
    job.done()


def test_completed_copy_is_not_overwritten(file, store):
    Queue(file).push("note")
    copy(file, store)
    assert "it already has jobs" in copy(file, store, 2)
    assert "it already has jobs" in copy(store, store, 2)
    assert not Queue(store).stats("default").paused


def test_missing_source_is_not_created(store, file):
    for _ in range(2):
        assert "no store of this version" in copy(store, file, 2)


def test_global_pause_and_capacity_of_an_empty_queue_are_copied(store, file):
    source = Queue(store)
    source.push("note")
    source.set_capacity("empty", 5)
    subprocess.check_call([os.environ["JOBQUEUE_BIN"], "pause", "--all", f"--dsn={store}"])
    copy(store, file)
    assert Queue(file).stats("default").paused and Queue(file).stats("empty").capacity == 5


def test_replacement_from_a_transaction_is_applied(store, tmp_path):
    import psycopg

    for dsn in fresh_store("postgres", tmp_path):
        source = Queue(dsn)
        source.push("note", "old", unique="key")
        with psycopg.connect(dsn.partition("?")[0]) as connection:
            source.using(connection).push("note", "new", unique="key", on_duplicate="replace")
        assert "and 1 records" in copy(dsn, store)
    assert drain(store) == Counter(["new"])


@pytest.fixture(params=["from", "to"])
def stores(request, store, file):
    """A source and a target, so that every kind of store is both."""
    return (store, file) if request.param == "from" else (file, store)


def push_ordered(dsn, count, padding="", **options):
    """Returns the queue and the ids. The jobs share their times, and the ids sort in reverse."""
    queue, ids = Queue(dsn), [f"job-{999 - n}" for n in range(count)]
    queue.limit("default", "g", ordered=True)
    queue.push_many(
        [("note", [n, padding], {"id": ids[n], "group": "g", **options}) for n in range(count)]
    )
    return queue, ids


def run_in_order(dsn, count):
    seen = []
    worker = Worker(Queue(dsn), processes=0, output="quiet")
    worker.handle("note", lambda job, payload: seen.append(payload[0]))
    worker.run(["default"], max_jobs=count)
    return seen


def test_ordered_group_still_waits_for_its_retry(stores):
    queue, ids = push_ordered(stores[0], 5)
    queue.reserve("default").release(3600)
    queue.close()
    copy(*stores)
    target = Queue(stores[1])
    assert target.reserve("default") is None
    target.retry(ids[0], state="delayed")
    assert run_in_order(stores[1], 5) == list(range(5))


def test_jobs_that_are_due_together_keep_their_order(stores):
    push_ordered(stores[0], 5, delay=0.2)
    copy(*stores)
    assert run_in_order(stores[1], 5) == list(range(5))


def test_jobs_that_die_before_and_after_the_copy_are_retried_in_order(stores):
    queue, ids = push_ordered(stores[0], 8)
    for job_id in ids[::2]:
        queue.cancel(job_id)
    copy(*stores)
    target = Queue(stores[1])
    for job_id in ids[1::2]:
        target.cancel(job_id)
    assert target.retry(reason="cancelled") == 8
    assert run_in_order(stores[1], 8) == list(range(8))


@pytest.mark.slow
def test_group_that_is_too_large_for_the_memory_keeps_its_order(file, tmp_path):
    target, padding = f"sqlite:{tmp_path}/target.db?synchronous=normal", "x" * 250_000
    _, ids = push_ordered(file, JOBS, padding)
    copy(file, target)
    assert Queue(target).find(ids[-1]).payload == [JOBS - 1, padding]
    assert run_in_order(target, JOBS) == list(range(JOBS))


def test_admitted_job_of_a_killed_worker_counts_a_crash_and_stays_first(store, file):
    queue, ids = push_ordered(file, 3, tries=3)
    code = f"import jobqueue, os; job = jobqueue.Queue({file!r}).reserve('default', 1); os._exit(0)"
    subprocess.run([sys.executable, "-c", code], check=True)
    while queue.workers():
        time.sleep(0.05)
    copy(file, store)
    assert [Queue(store).find(job_id).crashes for job_id in ids] == [1, 0, 0]
    assert run_in_order(store, 3) == [0, 1, 2]


def read_pause_end(dsn):
    command = [os.environ["JOBQUEUE_BIN"], "stats", "default", "--json", f"--dsn={dsn}"]
    end = json.loads(subprocess.check_output(command))["queues"][0]["paused_until"]
    assert end, "the pause has no end"
    return datetime.fromisoformat(end)


@pytest.mark.parametrize("paused", ["default", None], ids=["queue", "all"])
def test_timed_pause_keeps_its_end(store, file, paused):
    source = Queue(file)
    source.push("note")
    source.pause(paused, 3600)
    end = read_pause_end(file)
    copy(file, store)
    assert abs(read_pause_end(store) - end) < timedelta(minutes=5)


def test_timed_pauses_of_some_jobs_keep_their_ends(store, file):
    source = Queue(file)
    for selector in "group", "name", "tag":
        source.pause("default", 3600, **{selector: "paused"})
    copy(file, store)
    pauses = Queue(store).pauses("default")
    assert pauses == source.pauses("default")
    assert [bool(pause["until"]) for pause in pauses] == [True] * 3


@pytest.mark.slow
def test_blocked_jobs_run_when_their_copied_pauses_end(store, file):
    source = Queue(file)
    source.push("note", [0], group="paused")
    source.push("note", [1], tags=["paused"])
    source.pause("default", 3, group="paused")
    source.pause("default", 3, tag="paused")
    if job := source.reserve("default"):  # blocks the jobs, unless a pause has ended already
        job.release(0)
    source.close()
    copy(file, store)
    assert sorted(run_in_order(store, 2)) == [0, 1]


def test_group_keeps_its_order_after_a_pause_of_some_of_its_jobs(stores):
    source = Queue(stores[0])
    source.pause("default", tag="odd")
    source.pause("default", tag="even")
    tags = ["even", "odd"] * 3
    source.push_many([("note", [n], {"group": "g", "tags": [tag]}) for n, tag in enumerate(tags)])
    assert source.reserve("default") is None
    source.close()
    copy(*stores)
    target = Queue(stores[1])
    target.limit("default", "g", ordered=True)
    target.resume("default", tag="odd")
    target.resume("default", tag="even")
    assert run_in_order(stores[1], 6) == list(range(6))


def test_worker_on_the_source_repeats_no_job(stores):
    Queue(stores[0]).push("note", "once")
    assert "the old store is now paused" in copy(*stores)
    assert (drain(stores[0]), drain(stores[1])) == (Counter(), Counter(["once"]))


def test_source_can_be_resumed(store, file):
    Queue(store).push("note", "once")
    copy(store, file)
    subprocess.check_call([os.environ["JOBQUEUE_BIN"], "resume", "--all", f"--dsn={store}"])
    assert drain(store) == Counter(["once"])


@pytest.mark.parametrize("was_paused", [False, True])
def test_second_copy_has_only_an_operators_pause(store, file, tmp_path, was_paused):
    Queue(store).push("note")
    if was_paused:
        Queue(store).pause(None)
    copy(store, f"sqlite:{tmp_path}/first.db")
    copy(store, file)
    assert Queue(file).stats("default").paused == was_paused


def test_failed_copy_does_not_pause_the_source(store, file):
    Queue(store).push("note")
    Queue(file).push("note")
    copy(store, file, 2)
    assert not Queue(store).stats("default").paused
