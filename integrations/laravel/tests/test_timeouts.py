# SPDX-License-Identifier: MIT
"""Jobs that exceed their timeout."""
import subprocess
import time

import pytest
from application import DRIVER, POOL, STOCK, differential


@pytest.mark.smoke
@differential
def test_timeout_does_not_unwind_the_job(app):
    app.php(
        r"""
        dispatch(job('slow', function () {
            register_shutdown_function('record', 'shutdown');
            DB::beginTransaction();
            try {
                insert('half');
                wait_for_gate();
            } finally {
                record('finally');
                DB::commit();
            }
        }, timeout: 2));
        dispatch(job('next', fn () => insert('next')));
        """
    )
    app.supervise()
    assert app.notes() == ["slow 1", "slow failed: TimeoutExceededException", "next 1"]
    assert app.entries() == ["next"]


@differential
def test_timeout_is_retried(app):
    app.redeliver_soon()
    app.php("dispatch(job('slow', fn () => wait_for_gate(), tries: 2));")
    app.supervise("--timeout=2")
    assert app.notes() == ["slow 1", "slow 2", "slow failed: TimeoutExceededException"]


@differential
def test_timed_out_job_waits_for_retry_after(app):
    app.php("dispatch(job('slow', fn () => wait_for_gate(), tries: 2, timeout: 2));")
    app.start_worker("--stop-when-empty").status()
    app.work()
    assert app.notes() == ["slow 1"]
    assert app.php("echo Queue::size();") == "1"


@differential
def test_fail_on_timeout_counts_once_in_a_batch(app):
    app.php(
        r"""
        $slow = job('slow', fn () => wait_for_gate(), timeout: 2, tries: 3, failOnTimeout: true);
        Bus::batch([$slow, job('other')])
            ->allowFailures()
            ->finally(fn ($batch) => record("$batch->failedJobs failed"))
            ->dispatch();
        """
    )
    app.supervise()
    assert app.notes()[-2:] == ["other 1", "1 failed"]


def test_late_failures_run_in_the_context_of_their_job(pool):
    """The job that times out in a blocking call, and the cancelled one, are ended by another process."""
    pool.on_boot(
        r"""
        config(['database.connections.sqlite.prefix' => '']);
        Fixtures\Tenancy::boot();
        class Aware extends Fixtures\TestJob {
            function failed(?Throwable $e): void { record([class_basename($e), Fixtures\Tenancy::$tenant, Context::get('order')]); }
        }
        class Locked extends Aware implements Illuminate\Contracts\Queue\ShouldBeUnique {
            function uniqueVia() { record(['Lock', Fixtures\Tenancy::$tenant, Context::get('order')]); return Cache::store(); }
        }
        Queue::stopping(fn () => record(Fixtures\Tenancy::$tenant ?? 'central'));
        """
    )
    pool.configure({"cache.stores.database.connection": "sqlite"})
    pool.php(
        r"""
        $push = function ($tenant, $job) { Fixtures\Tenancy::switchTo($tenant); Context::add('order', "of $tenant"); return Queue::push($job); };
        $push('a', job('stuck', fn () => exec('sleep 60'), 'Aware', timeout: 2, tries: 3, failOnTimeout: true));
        Queue::native()->cancel($push('b', job('cancelled', class: 'Locked')));
        $push('c', job('other'));
        """
    )
    pool.work("--processes=2")
    assert sorted(note for note in pool.notes() if isinstance(note, list)) == [
        ["Lock", "b", "of b"],
        ["TimeoutExceededException", "a", "of a"],
    ]
    assert {note for note in pool.notes() if isinstance(note, str)} == {
        "stuck 1",
        "other 1",
        "central",
    }
    count = pool.events().count
    assert (count("JobProcessing"), count("JobAttempted"), count("JobTimedOut")) == (4, 3, 1)
    assert pool.failed_jobs() == ["TimeoutExceededException"]


def test_queue_work_keeps_a_job_that_outlasts_retry_after(make_app):
    with make_app(DRIVER) as app:
        app.redeliver_soon()
        app.php("dispatch(job('slow', fn () => wait_for_gate(), tries: 2));")
        first = app.start_worker("--once")
        app.wait_for("slow 1")
        app.start_worker("--max-time=15").output()
        app.open_gate()
        first.output()
        assert (app.notes(), app.failed_jobs()) == (["slow 1"], [])
        assert app.php("echo Queue::size();") == "0"


@differential
def test_job_can_disable_the_timeout(app):
    app.php("dispatch(job('a', fn () => record(sleep(2)), timeout: 0));")
    app.work("--timeout=1")
    assert app.notes() == ["a 1", 0]


@pytest.mark.parametrize("kind", [STOCK, POOL])
def test_blocked_log_does_not_time_out_one_job_after_another(make_app, kind):
    """Rule G18."""
    with make_app(kind) as app:
        app.php(
            r"""
            $log = fn (int $row) => Log::channel('stderr')->info("row $row " . str_repeat('.', 150));
            dispatch(job('a', fn () => array_map($log, range(1, 5000)), timeout: 2));
            dispatch(job('b', fn () => [$log(1), record('b done')]));
            """
        )
        worker = app.start_worker("--stop-when-empty", stderr=subprocess.PIPE)
        app.wait_for("a 1")
        time.sleep(5)
        assert "b 1" not in app.notes()
        worker.communicate()
        app.work()
        assert app.notes().count("b done") == 1
