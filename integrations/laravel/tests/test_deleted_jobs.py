# SPDX-License-Identifier: MIT
"""A job that calls delete() and goes on working (rule D12)."""
import pytest
from application import DRIVER, POOL, STOCK, differential

WORK = "record('working'); wait_for_gate();"


def kill_worker_during_work(app):
    app.redeliver_soon()
    worker = app.start_worker()
    app.wait_for("working")
    worker.kill_all()
    app.open_gate()


@pytest.mark.parametrize("tries", [1, 3])
@pytest.mark.parametrize("worker", [STOCK, DRIVER, POOL])
def test_deleted_job_stays_deleted_if_its_worker_is_killed(make_app, worker, tries):
    with make_app(worker) as app:
        app.php(
            f"dispatch(job('a', function ($job) {{ $job->delete(); {WORK} }}, tries: {tries}));"
        )
        kill_worker_during_work(app)
        app.supervise()
        assert app.notes() == ["a 1", "working"]
        assert app.failed_jobs() == []


def test_queue_work_does_not_run_a_job_that_was_deleted_in_a_killed_pool(pool):
    pool.php(f"dispatch(job('a', function ($job) {{ $job->delete(); {WORK} }}, tries: 3));")
    kill_worker_during_work(pool)
    pool.worker = DRIVER
    pool.supervise()
    assert pool.notes() == ["a 1", "working"]


@differential
def test_delete_in_a_committed_transaction_outlasts_the_worker(app):
    app.php(
        f"""dispatch(job('a', function ($job) {{
            DB::transaction(fn () => $job->delete()); {WORK}
        }}));"""
    )
    kill_worker_during_work(app)
    app.supervise()
    assert app.notes() == ["a 1", "working"]


def test_delete_in_an_open_transaction_is_lost_with_it(pool):
    pool.php(
        f"""dispatch(job('a', function ($job) {{
            DB::beginTransaction(); $job->delete(); {WORK} DB::commit();
        }}, tries: 3));"""
    )
    kill_worker_during_work(pool)
    pool.supervise()
    assert pool.notes().count("working") == 2


@differential
def test_killed_job_that_was_deleted_neither_continues_its_chain_nor_fails_it(app):
    app.php(
        f"""
        $first = job('a', function ($job) {{ $job->delete(); {WORK} }});
        Bus::chain([$first, job('b')])->catch(fn () => record('caught'))->dispatch();
        """
    )
    kill_worker_during_work(app)
    app.supervise()
    assert app.notes() == ["a 1", "working"]


@differential
def test_what_follows_a_delete_does_not_bring_the_job_back(app):
    app.php(
        """
        $throw = fn ($job) => $job->delete() ?? throw new DomainException();
        $hang = fn ($job) => $job->delete() ?? wait_for_gate();
        dispatch(job('throws', $throw, tries: 2));
        dispatch(job('fails', fn ($job) => $job->delete() ?? $job->fail(), tries: 2));
        dispatch(job('times out', $hang, tries: 2, timeout: 1));
        """
    )
    app.supervise()
    assert app.notes() == ["throws 1", "fails 1", "times out 1"]


def test_job_that_was_deleted_and_then_cancelled_runs_if_it_is_retried_by_hand(pool):
    pool.php(f"dispatch(job('a', function ($job) {{ $job->delete(); {WORK} }}));")
    kill_worker_during_work(pool)
    pool.php(
        """
        $store = Queue::connection()->native();
        foreach ($store->jobs(Queue::getQueue(null), 'reserved') as $job) {
            $store->cancel($job->id);
            Cache::put('id', $job->id);
        }
        """
    )
    pool.supervise()
    pool.php("Queue::connection()->native()->retry(Cache::get('id'));")
    pool.work()
    assert pool.notes().count("working") == 2


def test_delete_throws_if_it_cannot_be_stored_and_the_job_is_tried_again(pool):
    store = f"{pool.storage}/queue.db"
    pool.configure({"queue.connections.tested.dsn": f"sqlite:{store}?read_timeout=0.2"})
    pool.php(
        f"""dispatch(job('a', function ($job) {{
            $blocker = new PDO('sqlite:{store}');
            $blocker->exec(Cache::add('has run', true, 600) ? 'BEGIN IMMEDIATE' : 'SELECT 1');
            try {{
                $job->delete();
            }} finally {{
                $blocker = null;
            }}
            record('working');
        }}, tries: 2));"""
    )
    pool.supervise("--lease=3")
    assert pool.notes() == ["a 1", "a 2", "working"]
