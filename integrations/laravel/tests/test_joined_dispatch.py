# SPDX-License-Identifier: MIT
"""A dispatch is part of the application's transaction when the store is the application's database."""
import pytest
from application import DRIVER, POOL, STOCK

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
DB::getPdo()->beginTransaction();
dispatch(job('on the PDO object'));
DB::getPdo()->rollBack();
DB::connection('stock')->beginTransaction();
dispatch(job('in another database'));
DB::connection('stock')->rollBack();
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
    app.use_database(database)
    if app.worker == STOCK:
        app.configure({"queue.connections.tested.connection": None})
    elif setting == "store":
        app.configure({"queue.connections.tested.dsn": None})


@pytest.mark.parametrize(
    "database, setting",
    [("sqlite", "store"), ("sqlite", "dsn"), ("postgres", "store"), ("mariadb", "store")],
)
def test_a_dispatch_commits_or_rolls_back_as_with_the_database_driver(make_app, database, setting):
    def observe(worker):
        with make_app(worker) as app:
            share(app, database, setting)
            app.php(SCENARIO)
            app.work()
            return app.notes(), app.events().count("queued")

    (expected, stock_events), (notes, events) = observe(STOCK), observe(POOL)
    assert notes == expected and len(notes) == 9
    assert events == stock_events + 6  # The database driver raises no events in bulk().


@pytest.mark.parametrize("worker", [STOCK, DRIVER])
def test_a_refresh_database_test_sees_its_jobs_and_leaves_none(make_app, worker):
    with make_app(worker) as app:
        share(app, "sqlite", "store")
        app.php(REFRESH_DATABASE)
        assert app.notes() == [2, "run 1", [1, 1]]
        assert app.php("echo Queue::size();") == "0"


def test_an_in_memory_database_rolls_back_a_dispatch(pool):
    pool.configure(
        {"database.connections.sqlite.database": ":memory:", "queue.connections.tested.dsn": None}
    )
    pool.php(
        """foreach (['rollBack', 'commit'] as $end) {
            DB::beginTransaction();
            dispatch(job($end));
            DB::$end();
            record(Queue::size());
        }"""
    )
    assert pool.notes() == [0, 1]
