# SPDX-License-Identifier: MIT
"""Alembic's autogenerate in a database that is also the store."""
import re
import subprocess
import sys

import pytest

from databases import SYSTEM_PYTHON, empty_database, query
from jobqueue import Queue

ENV = """
import jobqueue.alembic
import sqlalchemy as sa
from alembic import context

metadata = sa.MetaData()
for name in "orders", "notes":
    sa.Table(name, metadata, sa.Column("id", sa.Integer, primary_key=True))
with sa.create_engine({url!r}).connect() as connection:
    context.configure(
        connection,
        target_metadata=metadata,
        include_schemas={all_schemas},
        include_name=jobqueue.alembic.include_name,
    )
    with context.begin_transaction():
        context.run_migrations()
"""
DRIVERS = {"sqlite:": "sqlite:/", "postgresql:": "postgresql+psycopg:", "mysql:": "mysql+pymysql:"}


@pytest.mark.parametrize(
    "kind, option, python",
    [
        ("sqlite", "", sys.executable),
        ("mariadb", "", SYSTEM_PYTHON),
        ("postgres", "", sys.executable),  # in the search path, because the role has its name
        ("postgres", "?schema=jobqueue_2", sys.executable),
        ("postgres", "?schema=public", sys.executable),
    ],
)
def test_autogenerate_sees_only_the_tables_of_the_application(tmp_path, kind, option, python):
    def alembic(*arguments):
        command = [python, "-c", "import alembic.config; alembic.config.main()", *arguments]
        subprocess.run(command, cwd=tmp_path, check=True)

    with empty_database(kind, tmp_path) as url, Queue(url + option) as queue:
        id = queue.push("a")
        query(url, "CREATE TABLE old (n int)")
        query(url, "CREATE TABLE notes (id integer NOT NULL PRIMARY KEY)")
        alembic("init", "migrations")
        engine_url = re.sub(r"^\w+:", lambda scheme: DRIVERS[scheme[0]], url)
        env = ENV.format(url=engine_url, all_schemas="schema" in option)
        (tmp_path / "migrations/env.py").write_text(env)
        alembic("revision", "--autogenerate")
        [revision] = (tmp_path / "migrations/versions").glob("*.py")
        upgrade = revision.read_text().partition("def downgrade")[0]
        operations = re.findall(r"op\.(\w+)\('(\w+)", upgrade)
        assert operations == [("create_table", "orders"), ("drop_table", "old")]
        alembic("upgrade", "head")
        assert queue.find(id)
