# SPDX-License-Identifier: MIT
"""Runs the table of misbehaving jobs with Python's database libraries (rule D7)."""
import dataclasses
import json
import re
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

from databases import SYSTEM_PYTHON, empty_database, query
from jobqueue import Queue

HERE = Path(__file__).resolve().parent
sys.path.append(str(HERE.parents[1] / "support/isolation"))
import misbehaving_jobs  # noqa: E402

# The database, the library and its variant, the worker's mode, and the steps whose transactions the
# client reports as explicit: all of them, only the framework's `begin`, or none.
CASES = """
    sqlite    sqlite3                              pool        none
    sqlite    sqlite3-autocommit                   concurrent  all
    sqlite    sqlite3-manual                       inline      none
    postgres  psycopg                              pool        none
    postgres  psycopg-autocommit                   inline      all
    postgres  psycopg-async                        pool        all
    postgres  psycopg-async                        concurrent  all
    postgres  psycopg2                             inline      none
    postgres  psycopg2-autocommit                  pool        all
    mariadb   pymysql                              pool        none
    mariadb   pymysql-autocommit                   concurrent  all
    mariadb   MySQLdb                              inline      none
    mariadb   MySQLdb-autocommit                   pool        none
    sqlite    sqlalchemy-scoped-pysqlite           pool        begin
    sqlite    sqlalchemy-session-pysqlite          inline      begin
    sqlite    sqlalchemy-async-aiosqlite           pool        begin
    postgres  sqlalchemy-scoped-psycopg2           pool        begin
    postgres  sqlalchemy-session-psycopg           inline      begin
    postgres  sqlalchemy-async-psycopg             concurrent  begin
    mariadb   sqlalchemy-scoped-pymysql            inline      begin
    mariadb   sqlalchemy-session-mysqldb           pool        none
    mariadb   sqlalchemy-scoped-pymysql-debian     pool        none
    sqlite    django-tasks                         pool        all
    sqlite    django-persistent-manual-debian      inline      begin
    sqlite    django-tasks-async                   concurrent  all
    postgres  django-tasks-persistent              pool        all
    postgres  django-manual                        inline      begin
    postgres  django-tasks-async                   pool        all
    postgres  django-async-persistent-manual       concurrent  begin
    mariadb   django-tasks-persistent-manual       pool        begin
    mariadb   django-persistent-debian             inline      begin
    mariadb   django-tasks-async                   concurrent  all
"""
KEYS = {"sqlite": "integer", "postgres": "serial", "mariadb": "int AUTO_INCREMENT"}


def expected(job, explicit):
    """A transaction that counts as implicit is rolled back too, but its job is done."""
    is_reported = explicit == "all" or explicit in job.steps.split()
    if job.outcome == misbehaving_jobs.UNCOMMITTED and not is_reported:
        return dataclasses.replace(job, outcome=misbehaving_jobs.DONE)
    return job


@pytest.mark.parametrize(
    "kind, library, mode, explicit", [case.split() for case in CASES.strip().splitlines()]
)
def test_misbehaving_jobs_harm_no_other_job(tmp_path, kind, library, mode, explicit):
    features = {"orm"} if library.startswith("sqlalchemy") else set()
    if not re.search("sqlalchemy|django|async", library):
        features.add("ping")
    jobs = misbehaving_jobs.jobs(kind, features | ({"pool"} if "tasks" in library else set()))
    jobs = [expected(job, explicit) for job in jobs]
    (tmp_path / "jobs.json").write_text(json.dumps([dataclasses.asdict(job) for job in jobs]))
    python = SYSTEM_PYTHON if re.search("(?i)mysqldb|debian", library) else sys.executable
    with empty_database(kind, tmp_path) as url:
        query(url, f"CREATE TABLE note (id {KEYS[kind]} PRIMARY KEY, label text NOT NULL)")
        dsn = url if mode == "pool" else f"sqlite:{tmp_path}/queue.db?synchronous=normal"
        command = [python, HERE / "misbehaving_worker.py", library, url, dsn, mode]
        code = subprocess.call(command, cwd=tmp_path, timeout=120)
        while code == 13 and mode == "inline":  # it cannot replace a driver's lost connection
            assert not library.startswith(("django", "sqlalchemy"))
            code = subprocess.call(command, cwd=tmp_path, timeout=120)
        assert code == 0
        with Queue(dsn) as queue:
            errors = {
                job.payload["args"][0]: job.last_error["message"]
                for job in queue.jobs(state="dead")
            }
        runs = (tmp_path / "runs").read_text().splitlines()
        misbehaving_jobs.check(jobs, runs, query(url, "SELECT label FROM note"), errors)


def run_script(directory, source, python=sys.executable):
    subprocess.run([python, "-c", textwrap.dedent(source)], cwd=directory, check=True)


def test_open_psycopg_pool_keeps_the_worker_from_forking(tmp_path):
    source = """
        import os, jobqueue, psycopg_pool, pytest
        with psycopg_pool.ConnectionPool(os.environ["JOBQUEUE_TEST_POSTGRES"], min_size=0, max_size=1):
            with pytest.raises(jobqueue.QueueError, match="psycopg_pool"):
                jobqueue.Worker(jobqueue.Queue()).handle("a", print).run(stop_when_empty=True)
        """
    run_script(tmp_path, source)


def test_sqlalchemy_transaction_of_a_test_is_left_alone(tmp_path):
    source = """
        import jobqueue, sqlalchemy as sa, sqlalchemy.orm
        connection = sa.create_engine("sqlite://").connect()
        connection.execute(sa.text("CREATE TABLE t (n)"))
        session, queue = sa.orm.Session(connection), jobqueue.Queue("memory:")
        worker = jobqueue.Worker(queue).add_connection(session)
        worker.handle("a", lambda *_: session.execute(sa.text("INSERT INTO t VALUES (1)")) and None)
        queue.push("a"), worker.run_next()
        assert connection.scalar(sa.text("SELECT count(*) FROM t")) == 1 and not queue.jobs(state="dead")
        """
    run_script(tmp_path, source)


def test_django_transaction_of_a_test_is_left_alone(tmp_path):
    source = """
        import os, django, jobqueue, psycopg
        from django.conf import settings
        server = psycopg.conninfo.conninfo_to_dict(os.environ["JOBQUEUE_TEST_POSTGRES"])
        database = dict(ENGINE="django.db.backends.postgresql", NAME=server.pop("dbname"))
        settings.configure(DATABASES={"default": dict(database, OPTIONS=server)})
        django.setup()
        from django.db import connection, transaction
        queue = jobqueue.Queue("memory:")
        worker = jobqueue.Worker(queue)
        worker.handle("a", lambda *_: connection.cursor().execute("CREATE TEMP TABLE t ()") and None)
        with transaction.atomic():
            queue.push("a"), worker.run_next()
            assert not queue.jobs(state="dead")
            connection.cursor().execute("SELECT * FROM t")
        """
    run_script(tmp_path, source)


def test_mysql_transaction_is_rolled_back_after_a_failed_commit(tmp_path):
    source = """
        import os, jobqueue, MySQLdb, MySQLdb.cursors
        from urllib.parse import urlsplit
        url = urlsplit(os.environ["JOBQUEUE_TEST_MARIADB"])
        db = MySQLdb.connect(host=url.hostname, port=url.port, user=url.username, db=url.path[1:])
        db.cursor().execute("CREATE TEMPORARY TABLE t (n int)"), db.commit()
        def commit_while_reading(*_):
            with db.cursor(MySQLdb.cursors.SSCursor) as cursor:
                cursor.execute("INSERT INTO t VALUES (1)"), cursor.execute("SELECT 1"), db.commit()
        queue = jobqueue.Queue("memory:")
        worker = jobqueue.Worker(queue).add_connection(db).handle("a", commit_while_reading)
        queue.push("a"), worker.run_next()
        assert db.cursor().execute("SELECT * FROM t") == 0
        """
    run_script(tmp_path, source, SYSTEM_PYTHON)


def test_each_job_has_its_own_scope_in_the_current_sentry(tmp_path):
    source = """
        import jobqueue, sentry_sdk
        events, queue = [], jobqueue.Queue("memory:")
        sentry_sdk.init("http://key@127.0.0.1:9/1", before_send=lambda event, _: events.append(event))
        worker = jobqueue.Worker(queue).handle("a", lambda *_: sentry_sdk.set_user({"id": 1}))
        worker.handle("b", lambda *_: 1 / 0)
        queue.push("a"), queue.push("b"), worker.run_next(), worker.run_next()
        assert events and not any("user" in event for event in events)
        """
    run_script(tmp_path, source)


def test_flask_sample_of_the_guide_gives_each_job_its_own_session(tmp_path):
    guide = (HERE.parents[2] / "doc/frameworks/flask.md").read_text()
    sample = re.search(r"needs Flask.*?\n(.*?)```", guide, re.DOTALL)[1]
    source = f"""
        import functools, flask, flask_sqlalchemy, jobqueue
        app, queue = flask.Flask("shop"), jobqueue.Queue("sqlite:queue.db")
        app.config["SQLALCHEMY_DATABASE_URI"] = "sqlite:///{tmp_path}/app.db"
        db, worker = flask_sqlalchemy.SQLAlchemy(app), jobqueue.Worker(queue, processes=1)
        class Note(db.Model):
            id = db.Column(db.Integer, primary_key=True)
        with app.app_context():
            db.create_all()
        exec({sample!r})
        worker.add_connection(db.session)  # not needed, but harmless
        worker.handle("careless", lambda *_: db.session.add(Note(id=1)))
        worker.handle("correct", lambda *_: db.session.add(Note(id=2)) or db.session.commit())
        queue.push("careless"), queue.push("correct"), worker.run(stop_when_empty=True)
        with app.app_context():
            assert [note.id for note in Note.query] == [2]
        assert not queue.jobs(state="dead")
        """
    run_script(tmp_path, source)
