# SPDX-License-Identifier: MIT
"""Empty databases on SQLite and on the test servers."""
import os
import sqlite3
import uuid
from contextlib import closing, contextmanager
from urllib.parse import urlsplit

# It has older versions of the libraries, also asyncpg, and a mysqlclient that can log in to MariaDB.
SYSTEM_PYTHON = os.environ.get("PYTHON", "/usr/bin/python3")


def connect(url):
    """Opens a connection in autocommit mode."""
    parts = urlsplit(url)
    if parts.scheme == "sqlite":
        return sqlite3.connect(parts.path, isolation_level=None, timeout=30)
    if parts.scheme == "postgresql":
        import psycopg

        return psycopg.connect(url, autocommit=True)
    import pymysql

    return pymysql.connect(**mysql_arguments(url), autocommit=True)


def mysql_arguments(url):
    parts = urlsplit(url)
    return dict(host=parts.hostname, port=parts.port, user=parts.username, database=parts.path[1:])


def query(url, sql):
    """Returns the first column of a statement's rows, using a new connection."""
    with closing(connect(url)) as connection:
        cursor = connection.cursor()
        cursor.execute(sql)
        return [row[0] for row in cursor.fetchall()] if cursor.description else []


@contextmanager
def empty_database(kind, directory):
    """Provides the URL of a new database. `kind` is sqlite, postgres or mariadb."""
    if kind == "sqlite":
        yield f"sqlite://{directory}/app.db"
        return
    server, name = os.environ[f"JOBQUEUE_TEST_{kind.upper()}"], f"app_{uuid.uuid4().hex}"
    query(server, f"CREATE DATABASE {name}")
    try:
        yield f"{server.rpartition('/')[0]}/{name}"
    finally:
        query(server, f"DROP DATABASE {name}" + (" WITH (FORCE)" if kind == "postgres" else ""))
