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
sys.path.append(str(HERE.parent / "isolation"))
import misbehaving_jobs  # noqa: E402

# The database, the library and its variant, and the worker's mode.
CASES = """
    sqlite    sqlite3                              pool
    sqlite    sqlite3-autocommit                   concurrent
    sqlite    sqlite3-manual                       inline
    postgres  psycopg                              pool
    postgres  psycopg-autocommit                   inline
    postgres  psycopg2                             inline
    postgres  psycopg2-autocommit                  pool
    postgres  asyncpg                              pool
    postgres  asyncpg                              concurrent
    mariadb   pymysql                              pool
    mariadb   pymysql-autocommit                   concurrent
    mariadb   MySQLdb                              inline
    mariadb   MySQLdb-autocommit                   pool
    sqlite    sqlalchemy-session-pysqlite          pool
    sqlite    sqlalchemy-connection-pysqlite       inline
    sqlite    sqlalchemy-async-aiosqlite           pool
    postgres  sqlalchemy-session-psycopg2          pool
    postgres  sqlalchemy-connection-psycopg        inline
    postgres  sqlalchemy-async-asyncpg             concurrent
    postgres  sqlalchemy-async-psycopg             pool
    mariadb   sqlalchemy-session-pymysql           inline
    mariadb   sqlalchemy-connection-mysqldb        pool
    mariadb   sqlalchemy-session-pymysql-debian    pool
    sqlite    django-tasks                         pool
    sqlite    django-persistent-manual-debian      inline
    sqlite    django-tasks-async                   concurrent
    postgres  django-tasks-persistent              pool
    postgres  django-manual                        inline
    postgres  django-tasks-async                   pool
    postgres  django-async-persistent-manual       concurrent
    mariadb   django-tasks-persistent-manual       pool
    mariadb   django-persistent-debian             inline
    mariadb   django-tasks-async                   concurrent
"""
KEYS = {"sqlite": "integer", "postgres": "serial", "mariadb": "int AUTO_INCREMENT"}


@pytest.mark.parametrize("kind, library, mode", [c.split() for c in CASES.strip().splitlines()])
def test_misbehaving_jobs_harm_no_other_job(tmp_path, kind, library, mode):
    features = {"orm"} if library.startswith(("sqlalchemy-session", "sqlalchemy-async")) else set()
    jobs = misbehaving_jobs.jobs(kind, features | ({"pool"} if "tasks" in library else set()))
    (tmp_path / "jobs.json").write_text(json.dumps([dataclasses.asdict(job) for job in jobs]))
    python = SYSTEM_PYTHON if re.search("(?i)asyncpg|mysqldb|debian", library) else sys.executable
    with empty_database(kind, tmp_path) as url:
        query(url, f"CREATE TABLE note (id {KEYS[kind]} PRIMARY KEY, label text NOT NULL)")
        dsn = url if mode == "pool" else f"sqlite:{tmp_path}/queue.db?synchronous=normal"
        command = [python, HERE / "misbehaving_worker.py", library, url, dsn, mode]
        code = subprocess.call(command, cwd=tmp_path, timeout=120)
        if code == 13 and mode == "inline":  # it cannot replace a driver's lost connection
            assert not library.startswith(("django", "sqlalchemy"))
            code = subprocess.call(command, cwd=tmp_path, timeout=120)
        assert code == 0
        with Queue(dsn) as queue:
            errors = {job.payload["args"][0]: job.last_error["message"] for job in queue.dead()}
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
        worker = jobqueue.Worker(queue)
        worker.handle("a", lambda *_: session.execute(sa.text("INSERT INTO t VALUES (1)")) and None)
        queue.push("a"), worker.run_next()
        assert connection.scalar(sa.text("SELECT count(*) FROM t")) == 1 and not queue.dead()
        """
    run_script(tmp_path, source)


def test_django_transaction_of_a_test_is_left_alone(tmp_path):
    """Django's and pytest-django's test cases replace ensure_connection(), and later restore it."""
    source = """
        import os, django, jobqueue, psycopg
        from django.conf import settings
        server = psycopg.conninfo.conninfo_to_dict(os.environ["JOBQUEUE_TEST_POSTGRES"])
        database = dict(ENGINE="django.db.backends.postgresql", NAME=server.pop("dbname"))
        settings.configure(DATABASES={"default": dict(database, OPTIONS=server)})
        django.setup()
        from django.db import connection, transaction
        from django.test import SimpleTestCase
        queue = jobqueue.Queue("memory:")
        worker = jobqueue.Worker(queue)
        worker.handle("a", lambda *_: connection.cursor().execute("CREATE TEMP TABLE t ()") and None)
        SimpleTestCase.setUpClass(), worker.run_next(), SimpleTestCase.doClassCleanups()
        with transaction.atomic():
            queue.push("a"), worker.run_next()
            assert not queue.dead()
            connection.cursor().execute("SELECT * FROM t")
        """
    run_script(tmp_path, source)


def test_text_in_a_mysql_query_is_not_taken_for_a_write(tmp_path):
    source = """
        import os, jobqueue, pymysql
        from urllib.parse import urlsplit
        url = urlsplit(os.environ["JOBQUEUE_TEST_MARIADB"])
        db = pymysql.connect(host=url.hostname, port=url.port, user=url.username, db=url.path[1:])
        db.cursor().execute("CREATE TEMPORARY TABLE t (n text)"), db.commit()
        queue, text = jobqueue.Queue("memory:"), "it's late; delete it"
        worker = jobqueue.Worker(queue).handle("a", lambda _, sql: db.cursor().execute(sql, [text]))
        write = "/* it's */ INSERT INTO t VALUES (%s)"
        for sql in "SELECT %s FROM t", "WITH a AS (SELECT %s `update` FROM t) SELECT * FROM a", write:
            queue.push("a", sql), worker.run_next()
        assert [job.payload for job in queue.dead()] == [write]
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
        queue.push("a"), jobqueue.Worker(queue).handle("a", commit_while_reading).run_next()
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


def test_flask_sample_of_the_guide_reports_a_missing_commit(tmp_path):
    guide = (HERE.parents[1] / "doc/guides/python.md").read_text()
    sample = re.search(r"needs Flask.*?\n(.*?)```", guide, re.DOTALL)[1]
    source = f"""
        import functools, flask, flask_sqlalchemy, jobqueue
        app, queue = flask.Flask("shop"), jobqueue.Queue()
        app.config["SQLALCHEMY_DATABASE_URI"] = "sqlite:///{tmp_path}/app.db"
        db, worker = flask_sqlalchemy.SQLAlchemy(app), jobqueue.Worker(queue, processes=1)
        class Note(db.Model):
            id = db.Column(db.Integer, primary_key=True)
        with app.app_context():
            db.create_all()
        exec({sample!r})
        worker.handle("careless", lambda *_: db.session.add(Note(id=1)))
        worker.handle("correct", lambda *_: db.session.add(Note(id=2)) or db.session.commit())
        queue.push("careless"), queue.push("correct"), worker.run(stop_when_empty=True)
        with app.app_context():
            assert [note.id for note in Note.query] == [2]
        assert [job.name for job in queue.dead()] == ["careless"]
        """
    run_script(tmp_path, source)
