# SPDX-License-Identifier: MIT
"""Application-side database clients, connected to the database that holds the queue."""
from __future__ import annotations

import sqlite3
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest


class Database:
    """An application connection with its own transactions and a table `app (n int)`."""

    placeholder = "%s"  # the client's placeholder syntax

    def __init__(self, dsn: str) -> None:
        self.connection = self.connect(dsn)
        self.execute("CREATE TABLE IF NOT EXISTS app (n integer)")
        self.connection.commit()

    def connect(self, dsn: str) -> Any:
        raise NotImplementedError

    def execute(self, sql: str, params: Any = ()) -> Any:
        """Executes a statement in the open transaction and returns the first row, or None."""
        cursor = self.connection.cursor()
        try:
            cursor.execute(sql, params)
            return cursor.fetchone() if cursor.description else None
        finally:
            cursor.close()

    def insert(self, n: int) -> None:
        self.execute(f"INSERT INTO app (n) VALUES ({self.placeholder})", (n,))

    def committed_values(self) -> list[int]:
        """Rolls back the open transaction and returns the values in the table."""
        self.connection.rollback()
        cursor = self.connection.cursor()
        cursor.execute("SELECT n FROM app ORDER BY n")
        values = [row[0] for row in cursor.fetchall()]
        cursor.close()
        self.connection.rollback()
        return values

    def disable_snapshot_isolation(self) -> None:
        """Lets the session lock rows that changed after its snapshot, which MariaDB may refuse."""

    def enable_snapshot_isolation(self) -> None:
        """Sets the default of MariaDB 11.8, if the server has that setting."""

    def close(self) -> None:
        self.connection.close()


class Sqlite(Database):
    placeholder = "?"

    def connect(self, dsn: str) -> Any:
        return sqlite3.connect(urlsplit(dsn).path, timeout=30)


class Postgres(Database):
    def connect(self, dsn: str) -> Any:
        psycopg = pytest.importorskip("psycopg")
        base, _, query = dsn.partition("?")
        connection = psycopg.connect(base)
        schema = parse_qs(query)["schema"][0]
        connection.execute(f"CREATE SCHEMA IF NOT EXISTS app_{schema}")
        connection.execute(f"SET search_path = app_{schema}")
        connection.commit()
        return connection


class Mariadb(Database):
    def connect(self, dsn: str) -> Any:
        pymysql = pytest.importorskip("pymysql")
        url = urlsplit(dsn)
        return pymysql.connect(
            host=url.hostname, port=url.port, user=url.username, database=url.path.strip("/")
        )

    def disable_snapshot_isolation(self) -> None:
        if self.execute("SHOW VARIABLES LIKE 'innodb_snapshot_isolation'"):
            self.execute("SET innodb_snapshot_isolation = OFF")

    def enable_snapshot_isolation(self) -> None:
        if self.execute("SHOW VARIABLES LIKE 'innodb_snapshot_isolation'"):
            self.execute("SET innodb_snapshot_isolation = ON")


def open_database(dsn: str) -> Database:
    scheme = dsn.split(":")[0]
    clients = {"sqlite": Sqlite, "postgresql": Postgres, "mysql": Mariadb}
    if scheme not in clients:
        pytest.skip("this store has no SQL transactions")
    return clients[scheme](dsn)
