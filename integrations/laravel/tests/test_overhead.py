# SPDX-License-Identifier: MIT
"""What the integration adds to Laravel's work for each job and request. ./dev bench measures times."""
from pathlib import Path

import pytest
from application import POOL, STOCK

COUNT_RESOLUTIONS = r"""
$count = 0;
app()->beforeResolving(function () use (&$count) { $count++; });
Queue::before(function () use (&$count) { record($count); $count = 0; });
"""

RECORD_OUR_LISTENERS = r"""
Queue::stopping(function () {
    // Older versions of Laravel lack WorkerStarting, for which Looping has to stand in.
    $looping = class_exists(Illuminate\Queue\Events\WorkerStarting::class) ? ['Looping'] : [];
    foreach ([...$looping, 'JobPopping', 'JobPopped', 'JobProcessing', 'JobProcessed', 'JobAttempted'] as $event) {
        foreach (Event::getRawListeners()["Illuminate\\Queue\\Events\\$event"] ?? [] as $listener) {
            $class = $listener instanceof Closure
                ? (new ReflectionFunction($listener))->getClosureScopeClass()?->name
                : Arr::first((array) $listener);
            if (Str::startsWith($class, 'JobQueue')) record($event);
        }
    }
});
"""


def test_a_job_in_the_pool_resolves_no_more_services_than_with_the_database_driver(make_app):
    def resolutions(worker):
        with make_app(worker) as app:
            app.php("Queue::bulk(array_fill(0, 50, new Fixtures\\EmptyJob));")
            app.on_boot(COUNT_RESOLUTIONS)
            app.work("--quiet")
            assert len(app.notes()) == 50
            # Some jobs also pay for periodic work.
            return min(app.notes())

    assert resolutions(POOL) <= resolutions(STOCK)


def test_the_worker_of_another_driver_only_looks_for_undos(make_app):
    """That holds even if its jobs dispatch to a jobqueue connection."""
    with make_app(STOCK) as app:
        ours = {"driver": "jobqueue", "dsn": f"sqlite:{app.storage}/queue.db"}
        app.configure({"queue.connections.ours": ours})
        app.php("dispatch(job('a', fn () => Queue::connection('ours')->push(job('b'))));")
        app.on_boot(RECORD_OUR_LISTENERS)
        app.work()
        assert app.notes() == ["a 1", "JobProcessed"]


@pytest.mark.smoke
def test_a_request_that_dispatches_nothing_loads_only_the_listeners(pool):
    """Rule G17."""
    pool.configure({"jobqueue": {"replaces": ["database"]}})
    request = Path(__file__).with_name("fixtures") / "request.php"
    pool.start_php(request, name="request").output()
    status, classes, comparisons = pool.notes()
    assert status == 200
    assert set(classes) == {
        "ControlForwarder",
        "ServiceProvider",
        "Settings",
        "SharedDatabase",
        "Store",
        "TransactionGuard",
        "WorkerListeners",
    }
    assert set(comparisons) == {"table"}, "only unknown settings are checked for misspellings"


def test_the_requests_of_an_octane_worker_share_one_dispatch_buffer(pool):
    """Octane gives each request a clone of the application. Each buffer would add its listeners."""
    pool.php(
        """$bufferOfRequest = fn () => (clone app())->make(JobQueue\\Laravel\\Database\\DispatchBuffer::class);
        record($bufferOfRequest() === $bufferOfRequest());"""
    )
    assert pool.notes() == [True]
