# SPDX-License-Identifier: MIT
"""The installer's configuration, in an environment whose settings the installer has not seen."""
import os
import re
import shutil

import pytest
from test_new_application import app  # noqa: F401

DISPATCH_IN_TRANSACTION = """
DB::transaction(function () { %s; record(Queue::pendingSize()); });
record(Queue::pendingSize());"""


@pytest.fixture(autouse=True)
def unwrapped_errors(monkeypatch):
    monkeypatch.setenv("COLUMNS", "500")


@pytest.fixture(params=["redis"])
def on_redis(app, monkeypatch):  # noqa: F811
    monkeypatch.setenv("QUEUE_CONNECTION", "redis")
    monkeypatch.setenv("REDIS_URL", os.environ["JOBQUEUE_TEST_REDIS"])
    monkeypatch.setenv("REDIS_PREFIX", app.queue)
    app.artisan("jobqueue:install")
    return app


@pytest.fixture
def on_server(request, app):  # noqa: F811
    """The application's default connection, `server`, leads to an empty database."""
    app.database_url = app.create_database(request.param)
    app.configure(
        {
            "database.default": "server",
            "database.connections.server": {"url": app.database_url},
            "queue.connections.database.connection": "server",
        }
    )
    return app


# ---- after_commit --------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "dispatch, sizes",
    [
        pytest.param("dispatch(job('a'))", [0, 1], marks=pytest.mark.smoke),
        ("dispatch(job('a'))->delay(60)", [0, 0]),
        ("dispatch(job('a'))->beforeCommit()", [1, 1]),
        ("Bus::batch([job('a'), job('b'), job('c')->beforeCommit()])->dispatch()", [1, 3]),
    ],
)
def test_a_job_waits_for_the_commit(on_redis, dispatch, sizes):
    on_redis.php(DISPATCH_IN_TRANSACTION % dispatch)
    assert on_redis.notes() == sizes


@pytest.mark.parametrize(
    "settings, sizes",
    [
        ({"jobqueue.after_commit": False}, [1, 1]),
        ({"jobqueue.after_commit": False, "queue.connections.redis.after_commit": True}, [0, 1]),
        ({"jobqueue.store": "sqlite"}, [1, 1]),
        ({"jobqueue.dsn": "memory:"}, [1, 1]),
    ],
)
def test_the_settings_decide_whether_a_job_waits_for_the_commit(on_redis, settings, sizes):
    on_redis.configure(settings)
    on_redis.php(DISPATCH_IN_TRANSACTION % "dispatch(job('a'))")
    assert on_redis.notes() == sizes


@pytest.mark.parametrize("after_commit, size", [(None, 2), (True, 0)])
def test_a_rollback_discards_jobs_only_with_after_commit(on_redis, after_commit, size):
    on_redis.configure({"jobqueue.after_commit": after_commit})
    on_redis.php(
        """DB::beginTransaction();
        dispatch(job('a'));
        Bus::batch([job('b')])->dispatch();
        DB::rollBack();
        record(Queue::size());"""
    )
    assert (on_redis.notes(), on_redis.events().count("JobQueued")) == ([size], size)


def test_a_push_returns_the_id_of_its_job(on_redis):
    on_redis.php(
        """$push = fn () => [Queue::push(job('a')), Queue::later(60, job('b'))];
        foreach ([...$push(), ...DB::transaction($push)] as $id) record((bool) Queue::native()->find($id));"""
    )
    assert on_redis.notes() == [True] * 4


def test_the_jobs_of_a_batch_are_pushed_together(on_redis):
    on_redis.configure({"jobqueue.after_commit": True})
    on_redis.php(
        r"""Event::listen(Illuminate\Queue\Events\JobQueued::class, fn () => record(Queue::size()));
        Bus::batch([job('a'), job('b'), job('c')])->dispatch();"""
    )
    assert on_redis.notes() == [3, 3, 3]


# ---- the location of the store -------------------------------------------------------------------


@pytest.mark.parametrize("is_cached", [False, True])
def test_the_store_follows_the_redis_connection_of_the_queue(on_redis, monkeypatch, is_cached):
    own = {"url": os.environ["JOBQUEUE_TEST_REDIS"], "prefix": f"{on_redis.queue}-own"}
    on_redis.configure({"database.redis.own": own})
    monkeypatch.setenv("REDIS_QUEUE_CONNECTION", "own")
    if is_cached:
        on_redis.artisan("config:cache")
    on_redis.php("dispatch(job('a')); dispatch(job('b'))->onConnection('jobqueue');")
    for store, size in ("redis:own", "2"), ("redis", "0"):
        on_redis.configure({"jobqueue.store": store})
        assert on_redis.php("echo Queue::size();") == size


def test_a_redis_user_without_a_password_does_not_log_in(on_redis, monkeypatch):
    monkeypatch.setenv("REDIS_USERNAME", "shop")
    monkeypatch.setenv("REDIS_PASSWORD", "")
    assert on_redis.php("dispatch(job('a')); echo Queue::size();") == "1"


def test_the_store_follows_the_database_of_the_queue(app, monkeypatch):  # noqa: F811
    app.artisan("jobqueue:install")
    own = {"driver": "sqlite", "database": f"{app.storage}/stock.db"}
    app.configure({"database.connections.own": own, "jobqueue.replaces": ["redis", "database"]})
    monkeypatch.setenv("DB_QUEUE_CONNECTION", "own")
    app.php("dispatch(job('a'));")
    assert app.query("SELECT count(*) FROM jobqueue_jobs", "stock.db-jobqueue") == [1]


@pytest.mark.parametrize(
    "on_server, setting",
    [("postgres", "search_path"), ("postgres", "prefix"), ("mariadb", "prefix")],
    indirect=["on_server"],
)
def test_a_database_that_applications_may_share_is_refused(on_server, monkeypatch, setting):
    app, config = on_server, on_server.skeleton / "config/jobqueue.php"  # noqa: F811
    if setting == "search_path":
        app.php("DB::statement('CREATE SCHEMA staging');")
    app.configure({f"database.connections.server.{setting}": "staging"})
    assert '"staging"' in app.start("jobqueue:install").output(2) and not config.exists()

    shutil.copy(app.skeleton / "vendor/jobqueue/laravel/config/jobqueue.php", config)
    app.configure({"jobqueue.replaces": ["database"]})
    assert '"staging"' in app.start("migrate").output(1)
    assert app.php("echo DB::table('migrations')->count();") == "0"
    assert '"staging"' in app.start("jobqueue:start").output(2)

    monkeypatch.setenv("JOBQUEUE_DSN", app.database_url)
    app.artisan("migrate")
    assert app.php("dispatch(job('a')); echo Queue::size();") == "1"


@pytest.mark.parametrize("on_server", ["postgres", "mariadb"], indirect=True)
def test_an_application_with_its_own_queue_table_must_name_its_store(on_server, monkeypatch):
    """Rule B13."""
    app = on_server  # noqa: F811
    app.artisan("jobqueue:install")
    app.php("dispatch(job('a'));")

    monkeypatch.setenv("DB_QUEUE_TABLE", "staging_jobs")
    assert '"staging_jobs"' in app.start("jobqueue:work", "--stop-when-empty").output(2)

    monkeypatch.setenv("JOBQUEUE_STORE", "database:server")
    assert app.php("echo Queue::size();") == "1"


@pytest.mark.parametrize("on_server", ["postgres"], indirect=True)
def test_staging_neither_sees_nor_deletes_the_jobs_of_production(on_server, monkeypatch):
    app, search_path = on_server, "database.connections.server.search_path"  # noqa: F811
    app.configure({search_path: "public, extensions"})
    app.artisan("jobqueue:install")
    app.php("dispatch(job('a')); DB::statement('CREATE SCHEMA staging');")

    app.configure({search_path: "staging"})
    assert "JOBQUEUE_SCHEMA" in app.start("db:wipe").output(1)
    monkeypatch.setenv("JOBQUEUE_SCHEMA", "staging_jobs")
    app.artisan("migrate")
    assert app.php("DB::transaction(fn () => Queue::push(job('b'))); echo Queue::size();") == "1"
    app.artisan("migrate:fresh")
    assert app.php("echo Queue::size();") == "0"

    app.configure({search_path: "public"})
    monkeypatch.delenv("JOBQUEUE_SCHEMA")
    assert app.php("echo Queue::size();") == "1"


@pytest.mark.parametrize("location", ["redis", "database"], ids=["on Redis", "on SQLite"])
def test_the_schema_does_not_concern_other_stores(on_redis, monkeypatch, location):
    monkeypatch.setenv("JOBQUEUE_SCHEMA", "staging_jobs")
    monkeypatch.setenv("JOBQUEUE_STORE", location)
    assert on_redis.php("dispatch(job('a')); echo Queue::size();") == "1"


# ---- migrate -------------------------------------------------------------------------------------


def test_migrate_fails_only_if_a_dispatch_would(app, monkeypatch):  # noqa: F811
    app.artisan("jobqueue:install")
    monkeypatch.setenv("JOBQUEUE_DSN", "postgresql://127.0.0.1:1/jobs")
    assert "refused" in app.start("migrate").output(1)
    app.artisan("migrate:rollback")
    monkeypatch.setenv("QUEUE_CONNECTION", "sync")
    app.artisan("migrate")


def test_migrate_continues_during_an_outage_of_redis(on_redis, monkeypatch):
    on_redis.artisan("migrate:rollback")
    monkeypatch.setenv("REDIS_URL", "redis://127.0.0.1:1")
    output = on_redis.artisan("migrate")
    assert re.search("WARN .* was not checked: .*refused", output)
    assert len(on_redis.query("SELECT id FROM migrations")) == 3


def test_migrate_fails_if_redis_refuses_the_user(on_redis, monkeypatch):
    monkeypatch.setenv(
        "REDIS_URL", os.environ["JOBQUEUE_TEST_REDIS"].replace("//", "//shop:wrong@")
    )
    assert "WRONGPASS" in on_redis.start("migrate").output(1)


@pytest.mark.parametrize("on_server", ["mariadb"], indirect=True)
def test_routines_are_required_only_in_the_applications_database(on_server, monkeypatch):
    app, user = on_server, on_server.queue[:20]  # noqa: F811
    privileges = "SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, INDEX, DROP, REFERENCES"
    app.php(f"DB::unprepared('CREATE USER {user}; GRANT {privileges} ON * TO {user}');")
    url = re.sub(r"//.*@", f"//{user}@", app.database_url)
    app.configure({"database.connections.server.url": url})
    assert "stored routines" in app.start("jobqueue:install").output(2)

    app.configure({"database.default": "sqlite"})
    monkeypatch.setenv("JOBQUEUE_DSN", url)
    app.artisan("jobqueue:install")
    app.artisan("migrate")
    assert app.php("DB::transaction(fn () => Queue::push(job('a'))); echo Queue::size();") == "1"


def test_a_schema_in_the_server_options_is_refused(pool):
    server = {"driver": "pgsql", "database": "shop", "server_options": {"search_path": "staging"}}
    pool.configure(
        {
            "database.connections.server": server,
            "queue.connections.tested": {"driver": "jobqueue", "store": "database:server"},
        }
    )
    code = "try { Queue::connection(); } catch (Exception $e) { echo $e->getMessage(); }"
    assert 'has the schema "staging"' in pool.php(code)
