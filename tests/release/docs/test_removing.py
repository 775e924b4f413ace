# SPDX-License-Identifier: MIT
"""The commands of doc/switching/removing.md leave exactly what was there before the store.

Each block is marked with "not-run: test_removing.py runs it on DSN". The test creates the store
of that DSN beside objects of an application that have similar names. The SQL database `shop` and
the Redis server `localhost:6379` stand for those of the test.
"""
import os
import re
import secrets
import subprocess
import sys
from urllib.parse import urlsplit

import pytest
import redis

from samples import ROOT, TEMPLATES, run_command, samples_of

sys.path.append(str(ROOT / "python-ext" / "tests"))
from stores import private_server

MARK = "test_removing.py runs it on "
PAGE = ROOT / "doc/switching/removing.md"
SWITCHING_PAGES = sorted(set(PAGE.parent.glob("*.md")) - {PAGE})
REMOVALS = list(samples_of(PAGE))
TABLES = "".join(
    f"CREATE TABLE {name} (n int); INSERT INTO {name} VALUES (1);"
    for name in ("jobs", "jobqueue", "jobqueues", "jobqueuex_log", "my_jobqueue_notes")
)
VIEW = "CREATE VIEW jobqueueview AS SELECT n FROM jobs;"


def output_of(*command):
    return subprocess.check_output(command, text=True, errors="backslashreplace")


def removals_on(scheme):
    samples = [sample for sample in REMOVALS if sample.skip_reason.startswith(MARK + scheme)]
    return pytest.mark.parametrize("sample", samples, ids=lambda sample: sample.name)


def dsn_of(sample):
    return sample.skip_reason.removeprefix(MARK)


def use_store(dsn, directory):
    command = [sys.executable, TEMPLATES / "used_store.py"]
    subprocess.run(command, cwd=directory, env=os.environ | {"JOBQUEUE_DSN": dsn}, check=True)


def check_removal(dsn, code, directory, snapshot, **variables):
    before = snapshot()
    use_store(dsn, directory)
    assert snapshot() != before
    command = ["bash", "-eu", "-o", "pipefail", "-c", code]
    status, output = run_command(command, directory, os.environ | variables, {})
    assert status == 0, output
    assert snapshot() == before


@pytest.mark.parametrize("page", SWITCHING_PAGES, ids=lambda page: page.name)
def test_going_back_ends_with_removing_the_store(page):
    section = page.read_text().split("\n## Going back\n")[1].split("\n## ")[0]
    last_paragraph = section.rstrip().split("\n\n")[-1]
    assert "(removing.md" in last_paragraph


def test_every_removal_names_a_store_that_is_tested():
    for sample in REMOVALS:
        assert urlsplit(dsn_of(sample)).scheme in ("postgresql", "mysql", "redis", "sqlite")


@removals_on("postgresql")
def test_removal_from_postgres(sample, tmp_path):
    server, name = os.environ["JOBQUEUE_TEST_POSTGRES"], f"shop_{secrets.token_hex(6)}"
    address, url = urlsplit(server), f"{server.rpartition('/')[0]}/{name}"
    function = "CREATE FUNCTION jobqueues_count() RETURNS int LANGUAGE sql AS 'SELECT 1';"
    other_schema = "CREATE SCHEMA other; CREATE TABLE other.jobqueue_job (n int);"
    output_of("psql", "-X", server, "-c", f"CREATE DATABASE {name}")
    output_of("psql", "-X", url, "-c", TABLES + VIEW + function + other_schema)

    def snapshot():  # pg_dump's \restrict lines have a random key
        return re.sub(r"^\\(un)?restrict .*", "", output_of("pg_dump", url), flags=re.M)

    check_removal(
        dsn_of(sample).replace("postgresql:///shop", url),
        sample.code.replace("shop", name),
        tmp_path,
        snapshot,
        PGHOST=address.hostname,
        PGPORT=str(address.port),
        PGUSER=address.username,
    )


@removals_on("mysql")
def test_removal_from_mariadb(sample, tmp_path):
    server, name = os.environ["JOBQUEUE_TEST_MARIADB"], f"shop_{secrets.token_hex(6)}"
    address = urlsplit(server)
    options = ["--no-defaults", f"-h{address.hostname}", f"-P{address.port}", "-ujobqueue"]
    procedure = "CREATE PROCEDURE jobqueues_count() SELECT 1;"
    create = f"CREATE DATABASE {name}; USE {name};"
    output_of("mariadb", *options, "-e", create + TABLES + VIEW + procedure)
    check_removal(
        dsn_of(sample).replace("mysql:///shop", f"{server.rpartition('/')[0]}/{name}"),
        sample.code.replace("shop", " ".join([*options, name])),
        tmp_path,
        lambda: output_of("mariadb-dump", *options, "--routines", "--compact", name),
    )


@removals_on("redis")
def test_removal_from_redis(sample, tmp_path):
    dsn = urlsplit(dsn_of(sample))
    prefix, number = dsn.query.removeprefix("prefix=") or "jobqueue", int(dsn.path[1:])
    with private_server("redis") as server:
        address = urlsplit(server).netloc
        databases = [redis.Redis.from_url(f"redis://{address}/{n}") for n in (number, number + 1)]
        for key in (prefix, f"{prefix}:x", f"{prefix}_queues:default", "queues:{%s}" % prefix):
            databases[0].set(key, 1)
        use_store(f"redis://{address}/{number}?prefix={prefix}_database_jobqueue", tmp_path)
        use_store(f"redis://{address}/{number + 1}?prefix={prefix}", tmp_path)

        def snapshot():  # keys that expire could do so during the test
            lasting = [{key for key in db.keys() if db.ttl(key) == -1} for db in databases]
            return lasting, set(databases[0].keys()) - neighbours

        neighbours = set(databases[0].keys())
        check_removal(
            dsn.geturl().replace("localhost:6379", address),
            sample.code.replace("localhost:6379", address),
            tmp_path,
            snapshot,
        )


@removals_on("sqlite")
def test_removal_from_sqlite(sample, tmp_path):
    path = tmp_path / dsn_of(sample).removeprefix("sqlite:")
    path.parent.mkdir(exist_ok=True)
    path.with_name(f"{path.name}.backup").touch()
    is_shared = "sqlite3 " in sample.code
    if is_shared:
        # Like any framework's database, it has sqlite_sequence, which cannot be dropped.
        users = "CREATE TABLE users (id INTEGER PRIMARY KEY AUTOINCREMENT);"
        output_of("sqlite3", path, TABLES + VIEW + users)

    def snapshot():
        dump = output_of("sqlite3", path, ".dump") if is_shared else None
        return dump, sorted(tmp_path.rglob("*"))

    check_removal(dsn_of(sample), sample.code, tmp_path, snapshot)
