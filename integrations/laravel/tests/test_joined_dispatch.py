# SPDX-License-Identifier: MIT
"""A dispatch is part of the application's transaction when the store is the application's database."""
import pytest
from application import DRIVER, POOL, STOCK
from sql_servers import user_with_one_connection

SCENARIO = r"""
Event::listen(fn (Illuminate\Queue\Events\JobQueued $event) => $event->id && record('queued', 'event'));
foreach (['rollBack', 'commit'] as $end) {
    DB::beginTransaction();
    dispatch(job("$end single"));
    Queue::later(0, job("$end later"));
    Queue::bulk([job("$end bulk"), job("$end bulk")]);
    Bus::batch([job("$end batch")])->dispatch();
    Bus::chain([job("$end first"), job("$end second")])->dispatch();
    foreach (['rollBack', 'commit'] as $inner) {
        DB::beginTransaction();
        dispatch(job("$end nested $inner"));
        DB::$inner();
    }
    DB::$end();
}
DB::connection('stock')->beginTransaction();
dispatch(job('in another database'));
DB::connection('stock')->rollBack();
"""

ON_THE_PDO_OBJECT = """
DB::getPdo()->beginTransaction();
dispatch(job('on the PDO object'));
DB::getPdo()->rollBack();
"""

# What the RefreshDatabase trait does around a test.
REFRESH_DATABASE = r"""
app()->instance('db.transactions', $manager = new Illuminate\Foundation\Testing\DatabaseTransactionsManager([DB::getName()]));
DB::setTransactionManager($manager);
DB::beginTransaction();
insert('test');
dispatch(job('run'));
DB::beginTransaction();
dispatch(job('rolled back'));
DB::rollBack();
DB::transaction(function () { dispatch(job('committed')); });
record(Queue::size());
Artisan::call('queue:work --once');
record([Queue::size(), DB::table('entries')->count()]);
DB::rollBack();
"""


def share(app, database, setting):
    dsn = app.use_database(database)
    if app.worker == STOCK:
        app.configure({"queue.connections.tested.connection": None})
    elif setting == "store":
        app.configure({"queue.connections.tested.dsn": None})
    return dsn


@pytest.mark.parametrize(
    "database, setting",
    [("sqlite", "store"), ("sqlite", "dsn"), ("postgres", "store"), ("mariadb", "store")],
)
def test_a_dispatch_commits_or_rolls_back_as_with_the_database_driver(make_app, database, setting):
    has_separate_file = (database, setting) == ("sqlite", "store")

    def observe(worker):
        with make_app(worker) as app:
            share(app, database, setting)
            app.php(SCENARIO if has_separate_file else SCENARIO + ON_THE_PDO_OBJECT)
            app.work()
            return app.notes(), app.events().count("queued")

    (expected, stock_events), (notes, events) = observe(STOCK), observe(POOL)
    assert notes == expected and len(notes) == 9
    # The database driver raises no events in bulk(). With a separate file, they follow the commit.
    assert events == stock_events + (3 if has_separate_file else 6)


@pytest.mark.parametrize("worker", [STOCK, DRIVER])
def test_a_refresh_database_test_sees_its_jobs_and_leaves_none(make_app, worker):
    with make_app(worker) as app:
        share(app, "sqlite", "store")
        app.php(REFRESH_DATABASE)
        assert app.notes() == [2, "run 1", [1, 1]]
        assert app.php("echo Queue::size();") == "0"


def test_a_commit_callback_that_throws_does_not_lose_a_job(pool):
    share(pool, "sqlite", "store")
    pool.php(
        """DB::beginTransaction();
        DB::afterCommit(fn () => throw new DomainException);
        dispatch(job('a'));
        rescue(DB::commit(...));
        record(Queue::size());"""
    )
    assert pool.notes() == [1]


@pytest.mark.parametrize("dsn", [None, "memory:"])
def test_an_in_memory_database_rolls_back_a_dispatch(pool, dsn):
    pool.configure(
        {"database.connections.sqlite.database": ":memory:", "queue.connections.tested.dsn": dsn}
    )
    pool.php(
        """foreach (['rollBack', 'commit', 'rollBack'] as $end) {
            DB::beginTransaction();
            DB::transaction(fn () => dispatch(job($end)));
            DB::$end();
            record(Queue::size());
        }"""
    )
    assert pool.notes() == [0, 1, 1]


@pytest.mark.parametrize("setting", ["store", "dsn"])
def test_a_loop_over_an_sqlite_cursor_may_dispatch_and_write(pool, setting):
    share(pool, "sqlite", setting)
    pool.on_boot(r"#[JobQueue\Laravel\Attributes\Unique] class Once extends Fixtures\TestJob {}")
    pool.artisan("migrate")
    pool.php(
        """Queue::size();
        array_map('insert', ['a', 'b']);
        foreach (DB::table('entries')->cursor() as $row) {
            dispatch(job($row->value));
            dispatch(job('unique', class: 'Once'));
            Queue::bulk([job('bulk')]);
            DB::table('entries')->where('value', $row->value)->update(['value' => 'seen']);
        }
        record(Queue::size());"""
    )
    assert (pool.notes(), pool.entries()) == ([5], ["seen"] * 2)


@pytest.mark.parametrize("database", ["postgres", "mariadb"])
def test_a_dispatch_uses_laravels_connection_and_reconnects_like_a_query(pool, database):
    share(pool, database, "store")
    pool.php(
        r"""
        $sockets = fn () => count(preg_grep('/^socket:/', array_map(fn ($fd) => (string) @readlink($fd), glob('/proc/self/fd/*'))));
        $before = $sockets();
        dispatch(job('first'));
        record($sockets() - $before);
        Fixtures\StepsJob::killSession();
        dispatch(job('single'));
        Fixtures\StepsJob::killSession();
        Queue::bulk([job('bulk')]);
        DB::beginTransaction();
        Fixtures\StepsJob::killSession();
        record(rescue(fn () => Queue::push(job('lost')), 'refused', report: false));
        DB::disconnect();
        gc_collect_cycles();
        record($sockets() - $before);
        """
    )
    pool.work()
    assert pool.notes() == [1, "refused", 0, "first 1", "single 1", "bulk 1"]


@pytest.mark.parametrize("worker", [STOCK, POOL])
@pytest.mark.parametrize("database", ["postgres"])
def test_code_continues_after_a_connection_was_lost_in_a_transaction(make_app, worker, database):
    with make_app(worker) as app:
        share(app, database, "store")
        app.php(
            r"""
            $lose = fn () => rescue(fn () => DB::transaction(
                fn () => DB::select('SELECT pg_terminate_backend(pg_backend_pid())')
            ), report: false);
            $lose();
            dispatch(job('catches', $lose));
            dispatch(job('next'));
            """
        )
        app.work("--tries=2")
        assert (app.notes(), app.failed_jobs()) == (["catches 1", "next 1"], [])


@pytest.mark.parametrize("worker", [STOCK, POOL])
@pytest.mark.parametrize("database", ["postgres", "mariadb"])
def test_a_transaction_needs_no_second_connection(make_app, worker, database):  # rule B14
    with make_app(worker) as app:
        url = share(app, database, "store")
        app.on_boot(
            r"""#[JobQueue\Laravel\Attributes\Unique] class Once extends Fixtures\TestJob {}
            class Grouped extends Fixtures\TestJob { function messageGroup() { return 'a'; } }"""
        )
        with user_with_one_connection(url) as limited:
            app.configure({"database.connections.server": {"url": limited, "prefix": ""}})
            app.php(
                """DB::transaction(function () {
                    dispatch(job('plain'));
                    dispatch(job('delayed'))->delay(60);
                    dispatch(job('unique', class: 'Once'));
                    dispatch(job('grouped', class: 'Grouped'));
                    Bus::batch([job('batched'), job('batched')])->dispatch();
                    Bus::chain([job('first'), job('second')])->dispatch();
                });"""
            )
        app.configure({"database.connections.server": {"url": url, "prefix": ""}})
        assert app.php("echo Queue::size();") == "7"


def test_a_first_dispatch_after_use_is_refused(pool):  # rule B14
    other = share(pool, "mariadb", "store").rpartition("/")[2]
    share(pool, "mariadb", "store")
    pool.php(
        f"""DB::unprepared('USE {other}');
        record(rescue(fn () => Queue::push(job('lost')), fn ($e) => $e->getMessage(), report: false));"""
    )
    assert f"cannot push through a connection to the database {other}" in pool.notes()[0]


@pytest.mark.parametrize("worker", [STOCK, POOL])
def test_a_dispatch_reconnects_after_a_transaction_has_lost_its_connection(make_app, worker):
    """MySQL's PDO object still reports that transaction as open."""
    with make_app(worker) as app:
        share(app, "mariadb", "store")
        app.php(
            r"""rescue(fn () => DB::transaction(function () {
                Fixtures\StepsJob::killSession();
                DB::select('SELECT 1');
            }), report: false);
            dispatch(job('next'));"""
        )
        app.work()
        assert app.notes() == ["next 1"]
