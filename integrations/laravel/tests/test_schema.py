# SPDX-License-Identifier: MIT
"""Laravel's schema commands, when the store is in the application's database."""
import os
import re

import pytest


@pytest.fixture(params=["sqlite", "postgres", "mariadb"])
def app(request, pool):
    """The commands drop every table, so on a server the test gets a database of its own."""
    pool.database = request.param
    pool.configure({"cache.default": "array"})
    if request.param == "sqlite":
        pool.use_database("sqlite")
        yield pool
        return
    url = os.environ.get(f"JOBQUEUE_TEST_{request.param.upper()}") or pytest.skip("needs a server")
    own = re.sub(r"\w+$", pool.queue, url)
    pool.configure(
        {
            "database.default": "server",
            "database.connections.admin": {"url": url},
            "database.connections.server": {
                "url": own.replace("mysql:", "mariadb:"),
                "password": "",
            },
            "queue.connections.tested.dsn": own,
        }
    )
    pool.php(f"DB::connection('admin')->statement('CREATE DATABASE {pool.queue}');")
    pool.artisan("migrate")
    yield pool
    force = "WITH (FORCE)" if request.param == "postgres" else ""
    pool.php(f"DB::connection('admin')->statement('DROP DATABASE {pool.queue} {force}');")


def test_migrate_fresh_empties_the_store_except_on_postgresql(app):
    worker = app.start_worker()
    app.php("Queue::later(3600, job('delayed')); dispatch(job('before'));")
    app.wait_for("before 1")
    app.artisan("migrate:fresh")
    assert app.php("echo Queue::size();") == str(int(app.database == "postgres"))
    app.php("dispatch(job('after'));")
    app.wait_for("after 1")
    worker.terminate()
    assert "corrupt" not in worker.output()


def test_db_wipe_does_not_truncate_an_sqlite_file_that_holds_the_store(pool):
    pool.use_database("sqlite")
    pool.php("dispatch(job('a')); DB::statement('CREATE VIEW recent AS SELECT * FROM entries');")
    pool.artisan("db:wipe")
    assert pool.query("SELECT name FROM sqlite_master WHERE name != 'sqlite_sequence'") == []
    assert pool.query("PRAGMA journal_mode") == ["wal"]


def test_the_queue_works_after_db_wipe_and_loading_a_schema_dump(app):
    dump = f"{app.storage}/schema.sql"
    app.php("dispatch(job('before'));")
    app.artisan("schema:dump", f"--path={dump}")
    app.artisan("db:wipe")
    app.artisan("migrate", f"--schema-path={dump}")
    app.php("dispatch(job('after'));")
    app.work()
    assert app.notes() == ["before 1"] * (app.database == "postgres") + ["after 1"]
