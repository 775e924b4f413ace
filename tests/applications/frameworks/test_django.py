# SPDX-License-Identifier: MIT
"""Runs the project in django_project/ on SQLite and PostgreSQL, through manage.py.

Django's ImmediateBackend is the reference for the task API.
"""
import json
import os
import subprocess
import sys
import textwrap
import uuid
from pathlib import Path
from urllib.parse import quote, unquote, urlparse

import django
import psycopg
import pytest
from databases import empty_database

sys.path.append(str(Path(__file__).resolve().parents[2] / "support/databases"))
from sql_servers import user_with_one_connection  # noqa: E402

HERE = Path(__file__).resolve().parent
PRELUDE = """
import datetime, json, subprocess, sys
import pytest
from asgiref.sync import async_to_sync
from django.db import transaction
from django.utils import timezone
from django.conf import settings
from shop.api import SUCCESSFUL, InvalidTask, default_task_backend as backend, exceptions
from shop.models import notes
from shop.tasks import *

def work(*options):
    command = [sys.executable, sys.argv[0], "jobqueue", "work", "--stop-when-empty-for=0.3"]
    subprocess.run([*command, "--backoff=0", "--tries=1", *options], check=True)

def refreshed(result):
    result.refresh()
    return result

def signals_of(result):
    with open("signals.jsonl") as file:
        return [line[1:] for line in map(json.loads, file) if line[0] == result.id]
"""
on_sqlite = pytest.mark.parametrize("project", ["sqlite"], indirect=True)
on_postgresql = pytest.mark.parametrize("project", ["postgresql"], indirect=True)


class Project:
    """The test project with an empty database. Change the attributes to change its settings."""

    def __init__(self, directory, database):
        self.directory, self.database = directory, database
        self.options, self.use_tz = {}, True

    def _command(self, arguments):
        settings = {"database": self.database, "options": self.options, "use_tz": self.use_tz}
        return {
            "args": [sys.executable, HERE / "django_project/manage.py", *arguments],
            "cwd": self.directory,
            "env": {**os.environ, "TEST_SETTINGS": json.dumps(settings)},
        }

    def start(self, *arguments):
        return subprocess.Popen(**self._command(arguments))

    def manage(self, *arguments, code=0):
        run = subprocess.run(
            **self._command(arguments),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=240,
            check=False,
        )
        assert run.returncode == code, run.stdout
        return run.stdout

    def run(self, script, migrates=True):
        """Migrates the database, then runs the script and its assertions inside the project."""
        migrate = "from django.core.management import call_command\n"
        migrate += "call_command('migrate', run_syncdb=True, verbosity=0)\n"
        path = self.directory / "script.py"
        path.write_text((migrate if migrates else "") + PRELUDE + textwrap.dedent(script))
        command = f"exec(compile(open('{path}').read(), '{path}', 'exec'), {{}})"
        return self.manage("shell", "--no-imports", "-c", command)


@pytest.fixture(params=["sqlite", "postgresql"])
def project(request, tmp_path):
    if request.param == "sqlite":
        database = {
            "ENGINE": "django.db.backends.sqlite3",
            "NAME": str(tmp_path / "shop 100%?.db"),
            "OPTIONS": {"transaction_mode": "IMMEDIATE"},
        }
        yield Project(tmp_path, database)
        return
    if request.param == "mariadb":
        with empty_database("mariadb", tmp_path) as dsn:
            url = urlparse(dsn)
            database = {
                "ENGINE": "django.db.backends.mysql",
                "NAME": url.path[1:],
                "HOST": url.hostname,
                "PORT": url.port,
                "USER": url.username,
                "OPTIONS": {"charset": "utf8mb4", "init_command": "SET sql_mode = 'TRADITIONAL'"},
            }
            yield Project(tmp_path, database)
        return
    server = os.environ["JOBQUEUE_TEST_POSTGRES"]
    url, name = urlparse(server), f"django_{uuid.uuid4().hex}"
    database = {
        "ENGINE": "django.db.backends.postgresql",
        "NAME": name,
        "HOST": url.hostname,
        "PORT": url.port,
        "USER": url.username,
        "PASSWORD": unquote(url.password or "se/cr&et @"),
        "OPTIONS": {"sslmode": "prefer", "server_side_binding": False, "assume_role": url.username},
    }
    with psycopg.connect(server, autocommit=True) as admin:
        admin.execute(f"CREATE DATABASE {name}")
        yield Project(tmp_path, database)
        admin.execute(f"DROP DATABASE {name} WITH (FORCE)")


def test_results_and_signals_match_the_immediate_backend(project):
    project.run(
        """
        def enqueue_all(alias):
            return [
                echo.using(backend=alias).enqueue(1, (2.5, None), b"x", key={"a": "100%s ?"}),
                describe.using(backend=alias, priority=-30).enqueue("value"),
                async_to_sync(anote.using(backend=alias).aenqueue)("async"),
                *(t.using(backend=alias).enqueue() for t in (fail, afail, unserializable)),
                note.using(backend=alias).enqueue("too", "many"),
            ]

        def observe(r):
            assert r.enqueued_at and r.started_at <= r.last_attempted_at <= r.finished_at, r
            errors = [(e.exception_class, e.traceback.splitlines()[-1]) for e in r.errors]
            value = r.return_value if r.status == SUCCESSFUL else None
            task = r.task.func, r.task.priority, r.task.queue_name
            return task, r.status, r.args, r.kwargs, r.attempts, value, errors, signals_of(r)

        results = enqueue_all("default")
        assert {refreshed(result).status for result in results} == {"READY"}
        work()
        for result, reference in zip(results, enqueue_all("reference")):
            expected = observe(reference)
            for actual in observe(refreshed(result)), observe(backend.get_result(result.id)):
                assert actual == expected, (actual, expected)

        assert async_to_sync(echo.aget_result)(results[0].id).is_finished
        pytest.raises(exceptions.TaskResultMismatch, note.get_result, results[0].id)
        for id in ("unknown", "not an id", "", native_note.delay(text="native")):
            pytest.raises(exceptions.TaskResultDoesNotExist, backend.get_result, id)
        for alias in ("default", "reference"):
            pytest.raises(TypeError, note.using(backend=alias).enqueue, timezone.now())
            pytest.raises(InvalidTask, note.using, backend=alias, queue_name="unknown")
        """
    )


@on_sqlite
@pytest.mark.parametrize("use_tz", [True, False])
def test_priority_and_run_after(project, use_tz):
    project.use_tz = use_tz
    project.run(
        """
        for priority in (-100, -1, 0, 1, 10, 100):
            note.using(priority=priority).enqueue(str(priority))
        for text in "abcde":
            note.enqueue(text)
        hour = datetime.timedelta(hours=1)
        later = note.using(run_after=timezone.now() + hour).enqueue("later")
        note.using(run_after=timezone.now() - hour, priority=-20).enqueue("due")
        work()
        assert notes() == ["100", "10", "1", "0", *"abcde", "-1", "due", "-100"], notes()
        assert refreshed(later).status == "READY"
        assert note.get_result(later.id).task.run_after == later.task.run_after
        """
    )


@pytest.mark.parametrize(
    "options, visible, expected",
    [
        ({}, 0, ["committed", "native"]),
        ({"DSN": "sqlite:queue.db"}, 0, ["committed", "native"]),
        (
            {"DSN": "sqlite:queue.db", "ENQUEUE": "immediately"},
            3,
            ["committed", "savepoint", "native", "rolled back"],
        ),
    ],
    ids=["in_transaction", "on_commit", "immediately"],
)
def test_transactions(project, options, visible, expected):
    project.options = options
    project.run(
        f"""
        with transaction.atomic():
            note.enqueue("committed")
            with transaction.atomic():
                note.enqueue("savepoint")
                transaction.set_rollback(True)
            backend.push(*native_note.message(text="native"))
            assert backend.queue.stats("default").ready == {visible}
            pytest.raises(jobqueue.PayloadError, note.enqueue, 2**70)
        with transaction.atomic():
            note.enqueue("rolled back")
            transaction.set_rollback(True)
        work()
        assert sorted(notes()) == sorted({expected}), notes()

        backend.queue.set_capacity("mail", 1)
        echo.enqueue()
        pytest.raises(jobqueue.QueueFull, echo.enqueue)
        once = native_note.using(unique="key", on_duplicate="error").message(text="once")
        backend.push(*once)
        pytest.raises(jobqueue.DuplicateJob, backend.push, *once)
        """
    )


@pytest.mark.parametrize("options", [{}, {"DSN": "sqlite:queue.db?queue=mail"}], ids=["own", "dsn"])
def test_a_flow_starts_after_the_commit(project, options):
    project.options = options
    project.run(
        """
        queue = backend.queue
        def create_all(text):
            job = backend.message(note, text)
            ids = queue.chain([job]), queue.batch(iter([job])), queue.graph({"a": job}, then=job)
            job[1]["args"][0] = "changed"
            return ids

        with transaction.atomic():
            note.func("data")
            ids = create_all("committed")
            ids += (async_to_sync(queue.achain)([("missing", None, {"delay": 600})]),)
            with transaction.atomic():
                create_all("savepoint")
                transaction.set_rollback(True)
            assert not queue.flows() and not queue.stats("default").backlog
            pytest.raises(jobqueue.PayloadError, queue.batch, ["a"], then=("b", "x" * 2**26))
            pytest.raises(ValueError, queue.graph, {"a": ("a", None, {"after": "a"})})
        with transaction.atomic():
            create_all("rolled back")
            queue.batch(["a"] * 600)
            transaction.set_rollback(True)
        work()
        assert notes() == ["data"] + ["committed"] * 4, notes()
        assert [queue.find_flow(id).done for id in ids] == [1, 1, 1, 0] and len(queue.flows()) == 4
        """
    )


@pytest.mark.parametrize("options", [{}, {"DSN": "sqlite:queue.db"}], ids=["own", "dsn"])
def test_every_push_method_follows_the_transaction(project, options):
    project.options = options
    project.run(
        """
        queue, pushed = backend.queue, []
        queue.on("job.pushed", lambda event: pushed.append(event.data["id"]))
        for text in "rolled back", "committed":
            pushed.clear()
            with transaction.atomic():
                note.func("data")
                ids = [
                    note.enqueue(text).id,
                    native_note.delay(text),
                    async_to_sync(native_note.adelay)(text),
                    queue.push("note.native", {"text": text}),
                    *queue.push_many([native_note.message(text)]),
                    *async_to_sync(queue.apush_many)([native_note.message(text)]),
                ]
                transaction.set_rollback(text == "rolled back")
        assert pushed == ids
        work()
        assert notes() == ["data"] + ["committed"] * 6, notes()
        """
    )


def test_enqueue_works_inside_an_iterator(project):
    project.run(
        """
        from shop.models import Note
        Note.objects.bulk_create(Note(text="old") for _ in range(3))
        for row in Note.objects.iterator(chunk_size=1):
            echo.enqueue()
            Note.objects.filter(pk=row.pk).update(text="new")
        assert backend.queue.stats("mail").ready == 3
        """
    )


def test_the_store_does_not_follow_the_connection_to_a_tenant(project):
    project.run(
        """
        db, home = transaction.get_connection(), connection.settings_dict["NAME"]
        def select(name):
            db.close()
            db.settings_dict["NAME"] = name

        if db.vendor == "postgresql":
            db.cursor().execute("SET search_path = tenant")
        note.enqueue("search path")
        central = bill.enqueue(7)
        select("postgres" if db.vendor == "postgresql" else "tenant.db")
        note.enqueue("plain")
        assert central.id != bill.enqueue(7).id == bill.enqueue(7).id
        for text in "committed", "rolled back":
            with transaction.atomic():
                note.enqueue(text)
                transaction.set_rollback(text == "rolled back")
        joining = jobqueue.django.Backend("default", {"OPTIONS": {"ENQUEUE": "in_transaction"}})
        pytest.raises(jobqueue.StoreError, joining.push, "lost")
        select(home)
        work()
        assert notes() == ["search path", "plain", "committed"], notes()
        """
    )


@pytest.mark.parametrize(
    "project, server", [("postgresql", "POSTGRES"), ("mariadb", "MARIADB")], indirect=["project"]
)
def test_a_transaction_needs_no_second_connection(project, server):  # rule B14
    project.manage("migrate", "--run-syncdb")
    with user_with_one_connection(os.environ[f"JOBQUEUE_TEST_{server}"]) as url:
        limited = Project(project.directory, project.database | {"USER": urlparse(url).username})
        limited.run(
            """
            with transaction.atomic():
                note.enqueue("plain")
                note.using(run_after=timezone.now() + datetime.timedelta(hours=1)).enqueue("later")
                bill.enqueue(7)  # unique and grouped
                backend.queue.batch(["a", "b"], id="import")
            """,
            migrates=False,
        )
    project.run(
        """
        stats = backend.queue.stats("default")
        assert (stats.ready + stats.blocked, stats.delayed) == (4, 1)
        assert len(backend.queue.flows()) == 1
        """
    )


def test_added_members_follow_the_transaction(project):
    project.run(
        """
        backend.queue.batch([add_notes])
        work()
        assert notes() == ["committed"], notes()
        """
    )


@pytest.mark.parametrize("project", ["mariadb"], indirect=True)
def test_mariadb_needs_no_dsn(project):
    project.run(
        """
        with pytest.raises(KeyError), transaction.atomic():
            note.enqueue("rolled back")
            raise KeyError
        with transaction.atomic():
            note.enqueue("committed")
        work()
        assert backend.in_transaction and notes() == ["committed"], notes()
        """
    )


@on_sqlite
def test_the_quota_is_charged_for_children_and_retries(project):
    """rule U12"""
    project.options["LIMITS"] = [{"queue": "default", "quota": 300, "per": 3600}]
    project.run(
        """
        ask_twice.enqueue(cost=9.99)
        ask.enqueue(100, fails=True)
        work()
        assert backend.queue.limits()[0]["quota_used"] == 10 + 20 + 2 * 100, backend.queue.limits()
        held = ask.enqueue(100)
        work()
        assert backend.queue.find(held.id).blocked_by == "queue_quota"
        with pytest.raises(ValueError, match='cost: the argument "tokens"'):
            ask.enqueue(1.5)
        """
    )
    assert "230 of 300" in project.manage("jobqueue", "limit")


@on_sqlite
def test_a_declared_prefix_gives_each_group_a_quota(project):
    """rule U14"""
    project.options["LIMITS"] = [{"queue": "default", "group": "free:*", "quota": 300, "per": 60}]
    project.run(
        """
        work()
        assert backend.queue.quota("default", "free:ada").quota == 300
        """
    )


@on_sqlite
def test_a_reported_cost_replaces_the_estimate(project):
    """rule U15"""
    project.options["LIMITS"] = [{"queue": "default", "quota": 300, "per": 3600}]
    project.run(
        """
        report.enqueue(1)
        report.enqueue(20, fails=True)
        immediate = report.using(backend="reference").enqueue(5)
        assert immediate.is_finished and not immediate.errors, immediate.errors
        work()
        assert backend.queue.limits()[0]["quota_used"] == 21, backend.queue.limits()
        """
    )


@on_sqlite
def test_a_limit_that_leaves_the_settings_is_removed(project):
    project.options["LIMITS"] = [
        {"queue": "default", "tag": "kept", "rate": 1},
        {"queue": "default", "tag": "removed", "rate": 1, "note": "for now"},
        {"queue": "unserved", "tag": "elsewhere", "rate": 1},
    ]
    project.run("work(); backend.queue.limit('default', tag='manual', rate=1)")
    del project.options["LIMITS"][1:]
    project.run(
        """
        work()
        tags = {limit["tag"] for limit in backend.queue.limits()}
        assert tags == {"kept", "elsewhere", "manual"}, tags
        """
    )


@on_sqlite
def test_a_dsn_of_the_database_joins_its_transactions(project):
    project.options = {"DSN": "sqlite:" + quote(project.database["NAME"])}
    project.run("assert backend.in_transaction")


@on_postgresql
@pytest.mark.parametrize("options", ["-c search_path=staging,public", "--search-path=staging"])
def test_a_project_with_its_own_schema_must_name_its_store(project, options):  # rule B13
    project.database["OPTIONS"]["options"] = options
    assert "?schema=staging" in project.manage("migrate", code=1)


@on_postgresql
def test_a_search_path_that_starts_with_public_needs_no_dsn(project):
    project.database["OPTIONS"]["options"] = '-c search_path="$user",public,extensions'
    project.run("note.enqueue('stored')")


@on_postgresql
def test_a_store_in_the_schema_of_the_project_joins_its_transactions(project):
    server = urlparse(os.environ["JOBQUEUE_TEST_POSTGRES"])
    dsn = server._replace(path=project.database["NAME"], query="schema=staging").geturl()
    project.database["OPTIONS"]["options"] = "-c search_path=staging,public"
    project.options = {"DSN": dsn}
    project.run("assert backend.in_transaction; note.enqueue('stored')")


@on_sqlite
def test_a_flow_can_start_immediately(project):
    project.options = {"DSN": "sqlite:queue.db", "ENQUEUE": "immediately"}
    project.run(
        "with transaction.atomic(): assert backend.queue.find_flow(backend.queue.chain(['a']))"
    )


@pytest.mark.parametrize("autocommit", [True, False])
def test_a_manual_transaction_has_no_commit_to_wait_for(project, autocommit):
    project.options = {"DSN": "sqlite:queue.db"}
    project.run(
        f"""
        transaction.get_connection().settings_dict["AUTOCOMMIT"] = {autocommit}
        transaction.set_autocommit(False)
        calls = lambda: backend.queue.chain(["a"]), lambda: note.enqueue("a")
        note.func("data")
        for call in calls:
            pytest.raises(transaction.TransactionManagementError, call)
            if not {autocommit}:
                pytest.raises(transaction.TransactionManagementError, transaction.atomic(call))
        transaction.commit()
        for call in calls:
            call()
        assert backend.queue.stats("default").ready == 2
        """
    )


@on_sqlite
def test_a_failure_is_a_dead_job_that_the_dashboard_can_retry(project):
    project.options["TASK_OPTIONS"] = {"shop.tasks.fail": {"tries": 2}}
    project.run(
        f"""
        result = fail.enqueue()
        work()
        [dead] = backend.queue.jobs(state="dead")
        assert (dead.id, dead.name) == (result.id, "shop.tasks.fail")
        assert "tasks.py" in dead.last_error["trace"]
        assert ["tasks.py" in error.traceback for error in refreshed(result).errors] == [True, True]
        backend.queue.retry(dead.id)
        assert refreshed(result).status == "READY"
        check = "{HERE.parents[1]}/release/package/check-serve"
        subprocess.run([check, sys.executable, sys.argv[0], "jobqueue", "serve"], check=True)
        """
    )


@on_sqlite
def test_a_keyword_named_like_the_other_arguments_does_not_displace_them_from_the_key(project):
    """Rule A13."""
    project.options["TASK_OPTIONS"] = {"shop.tasks.echo": {"unique": True}}
    project.run(
        """
        keys = [backend.message(echo, first, args=0)[2]["unique"] for first in (1, 2, 1)]
        assert keys[0] == keys[2] != keys[1]
        """
    )


@on_sqlite
def test_retries_crashes_and_timeouts(project):
    project.options["TASK_OPTIONS"] = {
        "shop.tasks.succeed_on_retry": {"tries": 2},
        "shop.tasks.note": {"tries": 2},
        "shop.tasks.hang": {"timeout": 2},
        "shop.tasks.ahang": {"timeout": 2},
    }
    project.run(
        """
        retried = succeed_on_retry.enqueue()
        dead = [task.enqueue() for task in (crash, hang, ahang)]
        note.enqueue("break the receiver")
        cancelled = note.enqueue("cancelled")
        backend.queue.cancel(cancelled.id)
        work()
        assert refreshed(retried).return_value == retried.attempts == 2
        assert [error.exception_class for error in retried.errors] == [ValueError]
        assert [status for _, status in signals_of(retried)][1:] == [
            "RUNNING", "RUNNING", SUCCESSFUL]
        for result in [*dead, cancelled]:
            assert refreshed(result).status == "FAILED" and result.finished_at
            assert signals_of(result)[-1] == ["task_finished", "FAILED"]
        classes = [result.errors[0].exception_class for result in dead]
        assert classes == [jobqueue.RecordedError, jobqueue.JobTimeout, jobqueue.JobTimeout], dead
        assert notes() == ["break the receiver"]
        """
    )


@on_sqlite
def test_a_message_runs_only_declared_tasks(project):
    project.run(
        """
        queue = backend.queue
        names = ("os.abort", "shop.tasks.undeclared", "shop.never_imported.hidden")
        unknown = [queue.push(name, {"args": []}) for name in names]
        payloads = ("text", {"args": "text"}, {"kwargs": []}, {"args": [timezone.now()]})
        malformed = [queue.push("shop.tasks.note", payload) for payload in payloads]
        queue.push("shop.tasks.note", {"args": ["from another language"]})
        work("--unknown-handler-timeout=0")
        assert notes() == ["from another language"]
        for id in unknown:
            assert queue.find(id).state == "dead" and queue.find(id).crashes == 0
            pytest.raises(exceptions.TaskResultDoesNotExist, backend.get_result, id)
        for id in malformed:
            assert queue.find(id).reason == "undecodable"
            assert backend.get_result(id).status == "FAILED"
        """
    )
    assert not (project.directory / "imported").exists()
    project.options["IMPORTS"] = ["shop.never_imported"]
    project.manage("jobqueue", "retry", "--name=shop.never_imported.hidden")
    assert "Processed" in project.manage("jobqueue", "work", "--once", "--output=jobs")


@on_postgresql
@pytest.mark.parametrize("max_age", [0, None])
def test_a_dropped_connection_affects_only_its_job(project, max_age):
    project.database["CONN_MAX_AGE"] = max_age
    project.run(
        """
        dropped = [drop_connection.enqueue()]
        note.enqueue("sync")
        dropped.append(adrop_connection.enqueue())
        anote.enqueue("async")
        work()
        assert [refreshed(result).status for result in dropped] == ["FAILED", "FAILED"]
        assert notes() == ["sync", "async"], notes()
        """
    )


@on_postgresql
def test_a_timeout_ends_the_query_and_releases_its_locks(project):
    project.options["TASK_OPTIONS"] = {"shop.tasks.hang_in_query": {"timeout": 2}}
    project.run(
        """
        result = hang_in_query.enqueue(1)
        work()
        assert backend.queue.find(result.id).reason == "timed_out"
        query("SELECT set_config('lock_timeout', '30s', false)")
        Note.objects.create(id=1, text="retry")
        """
    )


@on_postgresql
@pytest.mark.parametrize("configured, expected", [(0, "1s"), (5000, "5s")])
def test_every_connection_of_the_worker_is_checked(project, configured, expected):
    project.database["CONN_MAX_AGE"] = None
    project.database["OPTIONS"]["options"] = f"-c client_connection_check_interval={configured}"
    project.run(
        f"""
        results = [task.enqueue("client_connection_check_interval") for task in (show, ashow)]
        os.environ["QUERY_AT_IMPORT"] = "1"
        work("--preload=false")
        assert [refreshed(result).return_value for result in results] == ["{expected}"] * 2
        """
    )


@on_postgresql
def test_a_server_may_reject_the_connection_check(project):
    project.run(
        """
        from jobqueue.django._worker_connections import _enable_connection_check

        def reject(execute, sql, *arguments):
            return execute("SET client_connection_check_interval = -1", *arguments)

        for autocommit in (True, False):
            connection.set_autocommit(autocommit)
            with connection.execute_wrapper(reject):
                _enable_connection_check(connection)
            assert query("SHOW client_connection_check_interval") == "0"
        _enable_connection_check(connection)
        connection.rollback()
        assert query("SHOW client_connection_check_interval") == "1s"
        """
    )


@on_postgresql
def test_children_never_share_a_connection(project):
    project.database["CONN_MAX_AGE"] = None
    project.run(
        """
        results = [select.enqueue(number) for number in range(40)]
        os.environ["QUERY_AT_IMPORT"] = "1"
        work("--processes=3")
        numbers, children, sessions = zip(*(refreshed(r).return_value for r in results))
        assert list(numbers) == list(range(40))
        assert len(set(children)) == len(set(sessions)) == len(set(zip(children, sessions)))
        """
    )


@on_postgresql
@pytest.mark.parametrize("preload", ["true", "false"])
def test_a_child_closes_its_connections_at_exit(project, preload):  # rule K7
    project.database["CONN_MAX_AGE"] = None
    project.run(
        f"""
        results = [select.enqueue(number) for number in range(3)]
        work("--recycle-jobs=2", "--preload={preload}")
        assert [refreshed(result).status for result in results] == [SUCCESSFUL] * 3
        backend.queue.close()
        here = "WHERE datname = current_database()"
        while query(f"SELECT count(*) FROM pg_stat_activity {{here}} AND usename IS NOT NULL") > 1:
            time.sleep(0.01)
        assert query(f"SELECT sessions_abandoned FROM pg_stat_database {{here}}") == 0
        """
    )


@on_sqlite
def test_a_project_that_connects_while_loading_is_loaded_in_each_child(project):
    project.run("note.enqueue('a')")
    project.options["IMPORTS"] = ["shop.connects"]
    work = "jobqueue", "work", "--stop-when-empty"
    refusal = project.manage(*work, "--preload=true", code=1)
    assert "error: cannot start the worker" in refusal and "Traceback" not in refusal
    assert project.manage(*work).count("Loading the application in each child") == 1
    project.run("assert notes() == ['a']")


def test_an_unfinished_atomic_block_does_not_swallow_later_writes(project):
    project.run(
        """
        leave_atomic_open.enqueue()
        note.enqueue("committed")
        work()
        assert notes() == ["committed"]
        """
    )


@pytest.mark.parametrize("processes", [0, 1])
def test_a_task_that_returns_inside_a_transaction_fails(project, processes):
    project.run(
        f"""
        results = [leave_atomic_open.enqueue(), aleave_atomic_open.enqueue()]
        implicit = write_without_autocommit.enqueue(commit=False)
        native_leave_atomic_open.delay()
        native_aleave_atomic_open.delay()
        write_without_autocommit.enqueue(commit=True)
        work("--processes={processes}")
        errors = [str(job.last_error) for job in backend.queue.jobs(state="dead")]
        assert len(errors) == 4 and all("transaction open on the Django" in e for e in errors), errors
        for result in results:
            assert [status for _, status in signals_of(result)] == ["READY", "RUNNING", "FAILED"]
        assert notes() == ["commit=True"] and refreshed(implicit).status == SUCCESSFUL
        """
    )


@pytest.mark.parametrize("processes", [0, 1])
def test_without_autocommit_a_task_must_commit(project, processes):
    project.run(
        """
        write_and_fail.enqueue(), note.enqueue("sync"), anote.enqueue("async")
        write_without_autocommit.enqueue(commit=True)
        """
    )
    database = project.database
    project.database = {**database, "AUTOCOMMIT": False, "CONN_MAX_AGE": 600}
    project.manage("jobqueue", "work", "--stop-when-empty", "--tries=1", f"--processes={processes}")
    project.database = database
    project.run(
        'assert notes() == ["commit=True"] and len(backend.queue.jobs(state="dead")) == 1, notes()'
    )


def test_a_dead_task_is_reported_beside_running_async_tasks(project):
    """Rule G12. The receiver of task_finished can use the ORM."""
    project.run(
        """
        result = await_failure.enqueue()
        work("--async-concurrency=2", "--tries=1")
        assert refreshed(result).status == SUCCESSFUL
        """
    )


def test_native_async_tasks_use_the_orm_concurrently(project):
    project.run(
        """
        for text in "abc":
            concurrent_note.delay(text=text)
        work("--preload=false", "--async-concurrency=3")
        assert sorted(notes()) == ["a", "b", "c"] and not backend.queue.jobs(state="dead")
        """
    )


@pytest.mark.parametrize("options", [[], ["--parallel=2"]], ids=["serial", "parallel"])
def test_tests_share_no_jobs_with_each_other_or_the_real_database(project, options):
    project.run("")
    in_memory = "sqlite" in project.database["ENGINE"]
    options = options if in_memory else [*options, "--exclude-tag=memory"]
    output = project.manage("test", "shop", "--noinput", *options)
    assert f"Ran {8 if in_memory else 5} tests" in output
    project.run("assert backend.queue.queues() == [] and notes() == []")


@pytest.mark.parametrize("project", ["mariadb"], indirect=True)
def test_tests_share_no_jobs_in_mariadb(project):
    assert "Ran 5 tests" in project.manage("test", "shop", "--noinput", "--exclude-tag=memory")


@on_sqlite
def test_tests_share_no_jobs_in_a_sqlite_file(project):
    project.database["TEST"] = {"NAME": "test.db"}
    assert "Ran 5 tests" in project.manage("test", "shop", "--noinput", "--exclude-tag=memory")


@on_sqlite
def test_migrate_fails_if_another_sql_store_is_unreachable(project):  # rule B12
    project.options = {"DSN": "postgresql://127.0.0.1:1/jobs"}
    assert "StoreError" in project.manage("migrate", code=1)


@on_sqlite
@pytest.mark.parametrize("scheme", ["redis", "redis-cluster"])
def test_migrate_only_warns_if_redis_is_unreachable(project, scheme):  # rule B12
    project.options = {"DSN": f"{scheme}://:hunter2@127.0.0.1:1"}
    output = project.manage("migrate")
    assert 'Warning: cannot check the store of TASKS["default"]' in output
    assert "Connection refused" in output and "hunter2" not in output


@on_sqlite
def test_migrate_fails_if_redis_refuses_the_login(project):  # rule B12
    project.options = {"DSN": os.environ["JOBQUEUE_TEST_REDIS"].replace("//", "//nobody:wrong@")}
    assert "WRONGPASS" in project.manage("migrate", code=1)


def test_creating_a_test_database_leaves_another_store_alone(project):
    project.options = {"DSN": "redis://127.0.0.1:1"}
    script = "from django.test import utils\n"
    script += "utils.teardown_databases(utils.setup_databases(0, interactive=False), 0)"
    project.manage("shell", "--no-imports", "-c", script)


@pytest.mark.parametrize("project", ["mariadb"], indirect=True)
def test_migrate_needs_routines_only_if_enqueue_does(project):  # rule B12
    user = "u" + project.database["NAME"][-20:]
    grant = f"GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, INDEX, DROP ON * TO {user}"
    project.run(f"for sql in 'CREATE USER {user}', '{grant}': connection.cursor().execute(sql)")
    project.database["USER"] = user
    assert "stored routines" in project.manage("migrate", code=1)
    project.options = {"ENQUEUE": "on_commit"}
    project.run("note.enqueue('stored')")


def test_flush_keeps_the_jobs(project):
    project.run("note.enqueue('a')")
    project.manage("flush", "--noinput")
    project.run("assert backend.queue.stats('default').ready == 1")


def test_a_result_follows_its_moved_task(project):
    project.run(
        """
        import os, subprocess
        result = echo.enqueue()
        move = [os.environ["JOBQUEUE_BIN"], "move", result.id, "--to=slow"]
        subprocess.run([*move, f"--dsn={backend.queue.dsn}"], check=True)
        backend.create_worker().run("slow", stop_when_empty=True, processes=0)
        assert refreshed(result).status == SUCCESSFUL
        """
    )


@on_sqlite
def test_a_stored_result_equals_the_enqueued_one(project):
    project.run("result = echo.enqueue(1); assert echo.get_result(result.id) == result")


@on_sqlite
def test_without_a_list_of_queues_all_declared_ones_are_served(project):
    project.run(
        """
        backend = jobqueue.django.Backend("default", {"QUEUES": []})
        result = echo.enqueue()
        backend.create_worker().run(stop_when_empty=True, processes=0)
        assert refreshed(result).status == SUCCESSFUL
        """
    )


@on_sqlite
def test_a_middleware_may_wrap_tasks_in_a_transaction(project):
    project.run(
        """
        result = note.enqueue("a")
        worker = backend.create_worker()
        worker.middleware(transaction.atomic(lambda job, payload, call_next: call_next()))
        worker.run_next()
        assert notes() == ["a"] and signals_of(result)[-1] == ["task_finished", SUCCESSFUL]
        """
    )


@on_sqlite
def test_new_code_takes_jobs_during_a_rolling_restart(project):
    project.run(
        """
        command = [sys.executable, sys.argv[0], "jobqueue"]
        worker = subprocess.Popen([*command, "work", "--processes=2"])
        try:
            long = wait_for_note.enqueue("new")
            while refreshed(long).status == "READY":
                time.sleep(0.05)
            subprocess.run([*command, "restart"], check=True)
            note.enqueue("new")
            backend.queue.wait(long.id, 50)
            assert refreshed(long).attempts == 1 and worker.wait(50) == 0
        finally:
            worker.terminate()
        assert worker.wait() == 0
        """
    )


@on_sqlite
def test_command_line(project):
    project.manage("jobqueue", "push", "shop.tasks.note", "--settings=settings", "--queue=mail")
    assert "mail" in project.manage("jobqueue", "stats", "--json", "--backend", "default")
    assert "$ python manage.py jobqueue stats" in project.manage("jobqueue", "help")
    assert "stats" in project.manage("jobqueue", "stast", code=2)
    assert "available: default" in project.manage(
        "jobqueue", "--backend=reference", "stats", code=2
    )


@on_sqlite
@pytest.mark.parametrize(
    "options, message",
    [
        ({"DNS": "memory:"}, 'unknown option "DNS"'),
        ({"ENQUEUE": "later"}, "ENQUEUE must be one of"),
        ({"DATABASE": "other"}, "jobqueue.E002"),
        ({"DSN": "nosql://host"}, 'DSN: unknown store "nosql"'),
        ({"IMPORTS": "shop.jobs"}, "IMPORTS must be a list of strings, got 'shop.jobs'"),
        ({"POOLS": {"a": {"processes": -1}}}, 'POOLS: pool "a": option "processes"'),
        ({"LIMITS": [{"queue": "mail", "rate": 0}]}, 'LIMITS[0]: option "rate"'),
        ({"LIMITS": [{"queue": "mail", "tag": "a", "quota": 1}]}, "to a queue or to groups"),
        ({"LIMITS": [{"queue": "mail", "name": "note", "rate": 1}]}, 'write "shop.tasks.note"'),
        ({"TASK_OPTIONS": {"shop.tasks.note": {"max_retries": 1}}}, 'note"]: unknown option'),
        ({"WORKER": {"proceses": 2}}, "processes"),
        ({"TASK_OPTIONS": {"shop.tasks.nope": {}}}, 'no task "shop.tasks.nope"'),
        ({"DSN": "redis://host", "ENQUEUE": "in_transaction"}, "jobqueue.E004"),
    ],
)
def test_invalid_settings_are_reported(project, options, message):
    project.options = options
    assert message in project.manage("check", code=1)


def test_checks_pass_for_valid_settings(project):
    assert "no issues" in project.manage("check")


@on_sqlite
def test_deferred_sqlite_transactions_get_a_warning(project):
    project.database["OPTIONS"] = {"transaction_mode": "DEFERRED"}
    project.options["POOLS"] = {"only": {"queues": ["default"]}}
    output = project.manage("check")
    assert "jobqueue.W001" in output and 'no worker serves the queue "mail"' in output


@on_sqlite
def test_sqlite_defaults_do_not_depend_on_the_process(project):
    project.database["OPTIONS"] = {}
    project.run(
        """
        assert connection.transaction_mode == "IMMEDIATE"
        settings.BASE_DIR = "/srv/shop"
        other = jobqueue.django.Backend("default", {"OPTIONS": {"DSN": "sqlite:queue.db"}})
        assert "/srv/shop/queue.db" in other.queue.dsn
        """
    )


@on_sqlite
def test_a_dsn_with_spaces_around_it_is_relative_to_the_project(project):
    """Rule A12."""
    project.run(
        """
        settings.BASE_DIR = "/srv/shop"
        other = jobqueue.django.Backend("default", {"OPTIONS": {"DSN": " sqlite:queue.db "}})
        assert other.queue.dsn.endswith("/srv/shop/queue.db")
        """
    )


def test_decorator_options_limits_and_pools(project):
    project.options["POOLS"] = {"mail": {"queues": ["mail"]}, "rest": {"queues": ["default"]}}
    project.options["LIMITS"] = [{"queue": "default", "group": "shop:*", "concurrency": 2}]
    project.run(
        """
        queue = backend.queue
        first, same, other = bill.enqueue(1), bill.enqueue(shop=1), bill.enqueue(2)
        assert first.id == same.id != other.id
        job = queue.find(first.id)
        assert (job.priority, job.group, job.options["tags"]) == (7, "shop:1", ["shop:1"])
        edits = [index.enqueue(1, text) for text in ("old", "new")]
        mail = echo.enqueue()
        work()
        assert [refreshed(edit).return_value for edit in edits] == ["new", "new"]
        assert [(e["outcome"], e["class"]) for e in queue.find(first.id).history] == [
            ("failed", "KeyError")] * 2
        assert sum(minute["failed"] for minute in queue.stats("default").per_minute) >= 2
        assert refreshed(mail).worker_ids != refreshed(edits[0]).worker_ids
        assert [limit["concurrency"] for limit in queue.limits()] == [2]
        assert index.using(backend="reference").enqueue(1, "a").return_value == "a"
        """
    )


@on_sqlite
def test_a_long_wait_sends_a_signal(project):
    project.options["WORKER"] = {"long_wait": 1, "prefetch": 0}
    project.run(
        """
        waiting = cause_long_wait.enqueue()
        work()
        assert refreshed(waiting).status == SUCCESSFUL
        """
    )


@on_sqlite
def test_system_checks_do_not_open_the_store(project):
    project.options["WORKER"] = {"processes": 2}
    project.manage("check")
    assert not Path(project.database["NAME"]).exists()


def test_importing_jobqueue_does_not_import_django():
    script = "import jobqueue, sys; assert 'django' not in sys.modules"
    subprocess.run([sys.executable, "-c", script], check=True)


@pytest.mark.skipif(django.VERSION < (6, 0), reason="the guide imports django.tasks")
def test_the_guide_leads_from_a_new_project_to_a_finished_job(tmp_path):
    environment = {**os.environ, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    command = [sys.executable, HERE.parents[1] / "release/package/follow-page", "django"]
    output = subprocess.check_output(command, cwd=tmp_path, env=environment, text=True)
    assert "add db.sqlite3* to .gitignore" in output


@on_sqlite
def test_weights_follow_the_order_of_the_queues_setting(project):
    project.options["WORKER"] = {"max_jobs": 16}
    project.run(
        """
        for name in ["default", "mail"] * 20:
            note.using(queue_name=name).enqueue(name)
        work("--weights=3,1", "--max-processes=2", "--prefetch=0")
        assert (notes().count("default"), notes().count("mail")) == (12, 4), notes()
        """
    )


@on_sqlite
def test_max_jobs_and_max_time_replace_single_children(project):
    project.run(
        """
        command = [sys.executable, sys.argv[0], "jobqueue", "work"]
        def output(*options):
            return subprocess.check_output([*command, *options], stderr=subprocess.STDOUT, text=True)
        for _ in range(5):
            note.enqueue("a")
        output("--max-jobs=2", "--processes=0")
        assert len(notes()) == 2
        assert "recycle_jobs" in output("--max-jobs=1", "--processes=1")
        assert len(notes()) == 3
        assert "being recycled" in output("--max-time=0.3")
        assert "this many jobs in one process" in " ".join(output("--help").split())
        """
    )


def test_groups_schedules_and_flows(project):
    project.options["TASK_OPTIONS"] = {
        "shop.tasks.sync_shop": {"group": "shop", "cron": "@yearly", "tries": 1}
    }
    project.run(
        """
        queue = backend.queue
        queue.limit("default", "shop:*", rate=1, per=3600)
        first, second, other = sync_shop.enqueue(1), sync_shop.enqueue(shop=1), sync_shop.enqueue()
        assert [queue.find(r.id).group for r in (second, other)] == ["shop:1", "shop:0"]
        with pytest.raises(ValueError, match='argument "shop"'):
            sync_shop.enqueue(None)
        flow = queue.chain([backend.message(sync_shop, 2), backend.message(sync_shop, shop=3)])
        queue.schedule("four", backend.message(sync_shop, 4), cron="@yearly")
        scheduled = queue.run_schedule("four")
        assert queue.find(scheduled).group == "shop:4"
        misplaced = queue.push("shop.tasks.sync_shop", {"shop": 5})
        work()
        statuses = [refreshed(r).status for r in (first, second, other)]
        assert statuses == [SUCCESSFUL, "READY", SUCCESSFUL]
        assert queue.flow_result(flow) == 3
        assert 'unknown key "shop"' in queue.find(misplaced).last_error["message"]
        assert {s["name"] for s in queue.schedules()} == {"four", "shop.tasks.sync_shop"}
        """
    )


@on_sqlite
@pytest.mark.parametrize(
    "options, message",
    [({"group": "shp"}, 'no parameter "shp"'), ({"cron": "61 * * * *"}, 'invalid minute "61"')],
)
def test_check_rejects_a_bad_group_or_schedule(project, options, message):
    project.options["TASK_OPTIONS"] = {"shop.tasks.sync_shop": options}
    assert message in project.manage("check", code=1)


def test_tasks_run_steps_call_tasks_and_wait_for_a_committed_signal(project):
    project.run(
        """
        results = [ship.enqueue(1), aship.enqueue(2)]
        work()
        assert sorted(notes()) == ["label", "label", "shipping 1", "shipping 2"], notes()
        for result in map(refreshed, results):
            assert (result.status, result.errors) == ("READY", []), result
            with transaction.atomic():
                backend.queue.signal(result.id, "approved", "rolled back")
                transaction.set_rollback(True)
            with transaction.atomic():
                backend.queue.signal(result.id, "approved", "yes")
        refused = step_in_atomic.enqueue()
        work()
        for result in map(refreshed, results):
            assert (result.return_value, result.attempts, result.errors) == (["yes", 1], 1, [])
            names = [name for name, status in signals_of(result)]
            assert names == ["task_enqueued", *["task_started"] * 3, "task_finished"], names
        (error,) = refreshed(refused).errors
        assert error.exception_class is jobqueue.UncommittedTransaction, error
        assert 'step "inside": a transaction is open' in error.traceback, error
        assert notes()[4:] == ["committed"], notes()
        """
    )


def test_a_saga_compensates_only_for_a_permanent_failure(project):
    project.run(
        """
        actions = ["reserve", "charge", "ship"]
        undone = {
            "reserve always": [],
            "charge always": ["reserve", "release"],
            "ship always": ["reserve", "charge", "refund", "release"],
        }
        faults = "once", "always", "killed"
        results = [saga.enqueue(f"{action} {fault}") for action in actions for fault in faults]
        while not all(refreshed(result).is_finished for result in results):
            work("--tries=3")
        for result in results:
            (order,) = result.args
            done = [text.split()[-1] for text in notes() if text.startswith(order)]
            assert done == undone.get(order, actions), (order, done)
            assert result.status == ("FAILED" if order in undone else SUCCESSFUL), result
            if order in undone:
                assert [e.exception_class for e in result.errors] == [ConnectionError], result
        """
    )


@on_sqlite
def test_overrides_accept_and_forward_new_parameters(project):
    project.run(
        f"""
        sys.path.append({str(HERE)!r})
        from overrides import find_problems
        assert not (problems := find_problems("jobqueue.django", "django")), problems
        """
    )


@on_sqlite
def test_native_tasks_run_on_the_immediate_backend(project):
    project.manage("test", "shop.immediate_cases")


@on_sqlite
def test_steps_run_in_place_on_the_immediate_backend(project):
    project.run(
        """
        with transaction.atomic():
            (error,) = fan_out.using(backend="reference").enqueue().return_value
        assert "SignalTimedOut" in error, error
        assert notes() == ["shipping 3", "label", "native"], notes()
        (error,) = saga.using(backend="reference").enqueue("charge once").errors
        assert error.exception_class is jobqueue.StepFailed and "in act" in error.traceback, error
        assert notes()[-1] == "charge once: release", notes()
        """
    )


@on_sqlite
def test_the_job_tester_runs_tasks_with_steps(project):
    project.options = {"DSN": "memory:"}
    project.run(
        """
        from jobqueue.testing import JobTester

        with JobTester(backend.create_worker()) as tester:
            result = ship.enqueue(1)
            tester.run_pending()
            assert notes() == ["shipping 1", "label"], notes()
            tester.signal(result.id, "approved", "yes")
            tester.run_pending()
            assert refreshed(result).return_value == ["yes", 1]
        """
    )


@on_sqlite
def test_debug_does_not_open_the_dashboard(project):
    project.run(
        """
        from django.test import Client, override_settings

        with override_settings(DEBUG=True, ROOT_URLCONF="jobqueue.django.urls"):
            assert Client(SERVER_NAME="localhost").get("/api/jobs").status_code == 403
        """
    )


@on_postgresql
def test_a_connection_that_the_server_closed_between_tasks_is_replaced(project):
    project.database["CONN_MAX_AGE"] = None
    project.run(
        """
        def disconnect(event):
            pid, other = query("SELECT pg_backend_pid()"), connection.copy()
            other.cursor().execute(f"SELECT pg_terminate_backend({pid}, 60000)")
            other.close()

        note.enqueue("a"), note.enqueue("b")
        backend.create_worker().on("job.processed", disconnect).run(stop_when_empty=True)
        assert notes() == ["a", "b"], notes()
        """
    )


@on_sqlite
@pytest.mark.parametrize("options", [{}, {"DSN": "sqlite:queue.db"}], ids=["own", "dsn"])
def test_enqueue_continues_the_trace(project, options):
    project.options = options
    project.run(
        """
        from jobqueue.opentelemetry import instrument_queue
        from opentelemetry.sdk.trace import TracerProvider

        instrument_queue(backend.queue, provider := TracerProvider())
        with transaction.atomic(), provider.get_tracer("a").start_as_current_span("view") as span:
            result = note.enqueue("a")
        assert f"{span.context.trace_id:x}" in backend.queue.find(result.id).context["traceparent"]
        """
    )


def run_pytest(project, module):
    arguments = ["-c", os.devnull, "-p", "no:cacheprovider", "-p", "pytest_django.plugin"]
    arguments += ["-p", "jobqueue.pytest_plugin", "--disable-plugin-autoload"]
    arguments += [str(HERE / f"django_project/shop/{module}.py")]
    script = f"os.environ.pop('PYTEST_ADDOPTS', None); assert pytest.main({arguments}) == 0"
    return project.run(script)


def test_the_job_tester_works_with_pytest_django(project):
    assert "6 passed" in run_pytest(project, "pytest_cases")


@pytest.mark.parametrize("runner", ["django", "pytest"])
def test_tests_accept_the_code_of_the_guides(project, runner):
    project.options = {
        "IMPORTS": ["shop.guide_cases"],
        "WORKER": {"processes": 4, "timeout": 120},
        "POOLS": {"mail": {"queues": ["mail"], "processes": 2}, "main": {"max_processes": 16}},
        "LIMITS": [{"queue": "default", "group": "shop:*", "concurrency": 2}],
    }
    if runner == "pytest":
        assert "36 passed" in run_pytest(project, "guide_cases")
    else:
        assert "Ran 36 tests" in project.manage("test", "shop.guide_cases", "--noinput")


@on_sqlite
def test_tasks_of_the_backport_run_on_every_django_version(project, tmp_path, monkeypatch):
    # Installing it in both environments would leave Django 6 without it untested.
    packages = HERE.parents[2] / "build/frameworks-django52/lib/python3.11/site-packages"
    for package in packages.glob("django_*"):
        (tmp_path / package.name).symlink_to(package)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    project.options["IMPORTS"] = ["shop.backport_cases"]
    assert "Ran 2 tests" in project.manage("test", "shop.backport_cases")


@on_sqlite
def test_a_failure_is_logged_with_its_cause_and_reaches_sentry_once(project):
    project.run(
        """
        import logging, sentry_sdk

        events = []
        sentry_sdk.init("http://key@127.0.0.1:9/1", before_send=lambda e, _: events.append(e))
        logging.getLogger(settings.TASK_API).addHandler(logging.FileHandler("tasks.log"))
        with sentry_sdk.isolation_scope(), transaction.atomic():
            request = sentry_sdk.continue_trace({})
            result = fail.enqueue()
        backend.create_worker().run(stop_when_empty=True, processes=0, tries=2, backoff=0)
        assert {event["contexts"]["trace"]["trace_id"] for event in events} == {request.trace_id}
        assert [event["tags"]["job.name"] for event in events] == ["shop.tasks.fail"] * 2, events
        assert refreshed(result).errors[-1].traceback.strip() in open("tasks.log").read()
        """
    )


@on_sqlite
def test_a_revealed_secret_is_masked_in_the_error_and_the_log(project, monkeypatch):
    """Rules N11 and P3."""
    monkeypatch.setenv("JOBQUEUE_KEYS", "A" * 43 + "=")
    project.run(
        """
        from jobqueue import Secret

        result = quote_secret.enqueue(Secret.of("swordfish"))
        work()
        assert "OSError: key=***" in refreshed(result).errors[-1].traceback
        assert backend.queue.find(result.id).history[0]["log"] == "key=***"
        """
    )


@on_sqlite
def test_a_secret_is_an_encrypted_argument_and_result(project, monkeypatch):
    monkeypatch.setenv("JOBQUEUE_KEYS", "A" * 43 + "=")
    project.run(
        """
        from jobqueue import Secret

        for alias in ("default", "reference"):
            result = reverse_secret.using(backend=alias).enqueue(Secret.of("swordfish"))
            if alias == "default":
                work()
                result = backend.get_result(result.id)
            assert "swordfish" not in str(result.args)
            assert Secret(result.return_value).reveal() == "hsifdrows"
        """
    )


def test_arguments_are_named_after_parameters(project):  # rule A10
    project.run(
        """
        assert backend.queue.find(describe.enqueue(42).id).arguments == {"value": 42}
        result = echo.enqueue(1, {"id": 7}, to=["é"])
        assert backend.queue.find(result.id).arguments == {"0": 1, "to": ["é"], "1.id": 7}
        """
    )


@on_sqlite
def test_a_rerun_and_a_retry_get_edited_arguments(project):
    project.run(
        """
        def run(*arguments):
            command = [sys.executable, sys.argv[0], "jobqueue", *arguments]
            output = subprocess.check_output(command, text=True).strip()
            work()
            return output

        old = note.enqueue(None)
        work()
        assert refreshed(old).status == "FAILED"
        run("retry", old.id, "--set=text=01234")
        new = note.get_result(run("rerun", old.id, "--set=text=5"))
        old = note.get_result(old.id)
        assert (old.args, old.attempts, len(old.errors)) == (["01234"], 2, 1)
        assert (new.args, new.attempts, new.status) == (["5"], 1, SUCCESSFUL)
        assert new.enqueued_at > old.finished_at
        assert notes() == ["01234", "5"]
        """
    )


@pytest.mark.parametrize(
    "project, max_age, has_dsn, kept",
    [
        ("postgresql", 0, False, 0),
        ("mariadb", 0, False, 0),
        ("postgresql", 600, False, 2),
        ("postgresql", 0, True, 1),
    ],
    indirect=["project"],
)
def test_derived_store_disconnects_when_django_does(project, max_age, has_dsn, kept):  # rule K9
    project.database["CONN_MAX_AGE"] = max_age
    if has_dsn:
        project.options["DSN"] = "postgresql://{USER}@{HOST}:{PORT}/{NAME}".format(
            **project.database
        )
    project.run(
        f"""
        from pathlib import Path
        from django.core.signals import request_finished
        from django.db import connection

        def sockets():
            return sum(path.is_socket() for path in Path("/proc/self/fd").iterdir())

        connection.close()
        before = sockets()
        for _ in range(2):
            echo.enqueue().refresh()
            assert sockets() == before + 2
            request_finished.send(None)
            assert sockets() == before + {kept}
        """
    )


@on_postgresql
def test_end_of_a_request_does_not_wait_for_another_thread(project):  # rule K9
    project.run(
        """
        from threading import Thread
        from django.core.signals import request_finished
        from django.db import connection

        reader = Thread(target=echo.enqueue().refresh)
        finisher = Thread(target=request_finished.send, args=[None])
        with transaction.atomic(), connection.cursor() as cursor:
            def is_reader_blocked():
                return cursor.execute(
                    "SELECT 1 FROM pg_locks WHERE pg_backend_pid() = ANY(pg_blocking_pids(pid))"
                ).fetchone()

            cursor.execute("DROP SCHEMA jobqueue CASCADE")  # locks all its tables
            reader.start()
            while not is_reader_blocked():
                assert reader.is_alive()
            finisher.start()
            finisher.join()
            reader.join(0.1)
            assert reader.is_alive()
            transaction.set_rollback(True)
        reader.join()
        """
    )
