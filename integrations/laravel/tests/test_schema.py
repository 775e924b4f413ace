# SPDX-License-Identifier: MIT
"""Laravel's schema commands, when the store belongs to the application's database."""
import re

import pytest

DATABASES = ["sqlite", "postgres", "mariadb"]
also_in_a_shared_file = pytest.mark.parametrize("app", [*DATABASES, "shared file"], indirect=True)


@pytest.fixture(params=DATABASES)
def app(request, pool):
    """The commands drop every table, so on a server the test gets a database of its own."""
    pool.configure({"cache.default": "array", "queue.connections.tested.dsn": None})
    if request.param == "shared file":
        pool.use_database("sqlite")
    if request.param in ("sqlite", "shared file"):
        return pool
    own = pool.create_database(request.param)
    pool.configure(
        {
            "database.default": "server",
            "database.connections.server": {
                "url": own.replace("mysql:", "mariadb:"),
                "password": "",
                "search_path": "public",
            },
        }
    )
    pool.artisan("migrate")
    return pool


@pytest.mark.parametrize("command", ["migrate:fresh", "migrate:refresh"])
@also_in_a_shared_file
def test_a_new_schema_empties_the_store_of_a_running_worker(app, command):
    worker = app.start_worker()
    app.php("Queue::later(3600, job('delayed')); dispatch(job('before'));")
    app.wait_for("before 1")
    app.artisan(command)
    assert app.php("echo Queue::size();") == "0"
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


@also_in_a_shared_file
def test_the_queue_works_after_db_wipe_and_loading_a_schema_dump(app):
    dump = f"{app.storage}/schema.sql"
    app.php("dispatch(job('before'));")
    app.artisan("schema:dump", f"--path={dump}")
    app.artisan("db:wipe")
    app.artisan("migrate", f"--schema-path={dump}")
    app.php("dispatch(job('after'));")
    app.work()
    assert app.notes() == ["after 1"]


def test_the_jobs_of_a_seeder_are_kept(app):
    app.php("dispatch(job('old'));")
    app.artisan("migrate:fresh", r"--seeder=Fixtures\JobSeeder")
    app.work()
    assert app.notes() == ["seeded 1"]


@pytest.mark.parametrize("command", ["migrate:refresh --step=1", "migrate:fresh --database=stock"])
def test_a_command_that_keeps_the_database_keeps_the_jobs(app, command):
    app.php("dispatch(job('a'));")
    app.artisan(*command.split())
    assert app.php("echo Queue::size();") == "1"


@pytest.mark.parametrize("app", ["postgres"], indirect=True)
def test_wiping_the_schema_of_a_tenant_keeps_the_jobs(app):
    app.php("dispatch(job('a')); DB::statement('CREATE SCHEMA tenant');")
    app.on_boot("config(['database.connections.server.search_path' => 'tenant']);")
    app.artisan("db:wipe")
    assert app.php("echo Queue::size();") == "1"


@pytest.mark.parametrize("app", ["sqlite"], indirect=True)
def test_wiping_the_database_of_a_parallel_test_keeps_the_jobs(app):
    app.php("dispatch(job('a'));")
    app.on_boot("config(['database.connections.sqlite.database' => storage_path('stock.db')]);")
    app.artisan("migrate:fresh")
    assert app.php("echo Queue::size();") == "1"


@pytest.mark.parametrize("app", ["sqlite"], indirect=True)
def test_a_new_sqlite_file_does_not_inherit_the_jobs_of_a_deleted_one(app):
    app.php("dispatch(job('a'));")
    (app.storage / "app.db").unlink()
    app.artisan("migrate", "--force")
    assert app.php("echo Queue::size();") == "0"


def test_migrate_fresh_keeps_a_store_that_is_elsewhere(pool):
    pool.php("dispatch(job('a'));")
    pool.artisan("migrate:fresh")
    assert pool.php("echo Queue::size();") == "1"


@pytest.mark.parametrize("app", ["mariadb"], indirect=True)
def test_a_schema_dump_names_a_definer_only_for_the_applications_objects(app):
    dump = app.storage / "schema.sql"
    app.php("DB::unprepared('CREATE PROCEDURE own() SELECT 1');")
    app.artisan("schema:dump", f"--path={dump}")
    assert re.findall(r"DEFINER=\S+ (.*)", dump.read_text()) == ["PROCEDURE `own`()"]
