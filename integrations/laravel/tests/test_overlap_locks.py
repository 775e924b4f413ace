# SPDX-License-Identifier: MIT
"""The WithoutOverlapping lock of a job that was killed (rule C18)."""
import signal

import pytest
from application import DRIVER, POOL, STOCK, differential, wait_until

LOCK = r"(new Illuminate\Queue\Middleware\WithoutOverlapping('key'))->shared()"
LOCK_NAME = "'laravel-queue-overlap:key'"


def dispatch_locked(app, first_run, options="", properties=""):
    """Dispatches a job that calls first_run() under the lock, and succeeds in its second run."""
    app.php(
        f"""
        $body = fn () => Cache::add('has run', true, 600) && {first_run};
        dispatch(job('a', $body, tries: 2, middleware: [{LOCK}{options}], {properties}));
        """
    )


@pytest.mark.parametrize("worker", [STOCK, DRIVER, POOL])
@pytest.mark.parametrize("options", ["", "->dontRelease()"])
def test_crashed_job_runs_again_if_its_lock_expires_before_retry_after(make_app, worker, options):
    with make_app(worker) as app:
        app.configure({"queue.connections.tested.retry_after": 5})
        dispatch_locked(app, "crash()", f"->expireAfter(3){options}")
        app.supervise()
        assert app.notes() == ["a 1", "a 2"]


@pytest.mark.parametrize("cache", ["database", "file"])
@pytest.mark.parametrize("death", ["crash()", "exit(1)"])
def test_lock_of_a_dead_child_is_released(pool, death, cache):
    pool.configure({"cache.default": cache})
    dispatch_locked(pool, death)
    pool.work()
    assert pool.notes() == ["a 1", "a 2"]


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_lock_is_released_after_a_timeout(make_app, worker):
    with make_app(worker) as app:
        app.redeliver_soon()
        dispatch_locked(app, "wait_for_gate()", properties="timeout: 1")
        app.supervise()
        assert app.notes() == ["a 1", "a 2"]


def test_lock_is_released_after_a_hard_stop(pool):
    dispatch_locked(pool, "wait_for_gate()")
    worker = pool.start_worker("--drain=0.1")
    pool.wait_for("a 1")
    worker.terminate()
    worker.status()
    pool.work()
    assert pool.notes() == ["a 1", "a 1"]


def test_lock_is_released_after_each_crash(pool):
    pool.php(
        "dispatch(job('a', fn ($job) => $job->attempts() < 3 && crash(), "
        f"tries: 3, middleware: [{LOCK}]));"
    )
    pool.supervise()
    assert pool.notes() == ["a 1", "a 2", "a 3"]


def test_job_that_is_retried_by_hand_is_not_locked_out(pool):
    pool.php(
        f"""
        $body = fn () => Cache::add('has run', true, 600) && crash();
        dispatch(job('a', $body, middleware: [{LOCK}]));
        """
    )
    pool.work()
    pool.artisan("queue:retry", "all")
    pool.work()
    assert pool.notes() == ["a 1", "a failed: MaxAttemptsExceededException", "a 1"]


@differential
def test_lock_that_another_job_has_taken_stays(app):
    app.redeliver_soon()
    take_over = f"Cache::lock({LOCK_NAME})->forceRelease(), Cache::lock({LOCK_NAME})->get()"
    dispatch_locked(app, f"[{take_over}, crash()]")
    app.supervise()
    assert app.notes() == ["a 1", "a failed: MaxAttemptsExceededException"]


@differential
def test_lock_of_the_applications_own_middleware_stays(app):
    app.redeliver_soon()
    app.on_boot(
        """class Once {
            public function handle($job, $next) {
                cache()->store()->lock('once', 600)->get() && $next($job);
            }
        }"""
    )
    app.php("dispatch(job('a', fn () => crash(), tries: 2, middleware: [new Once()]));")
    app.supervise()
    assert app.notes() == ["a 1"]


@differential
def test_synchronous_job_is_locked_out_by_the_job_that_dispatches_it(app):
    app.php(
        f"""
        $inner = job('inner', middleware: [{LOCK}->dontRelease()]);
        dispatch(job('outer', fn () => dispatch_sync($inner), middleware: [{LOCK}]));
        """
    )
    app.work()
    assert app.notes() == ["outer 1"]


@differential
def test_job_is_retried_with_a_cache_that_has_no_locks(app):
    app.configure({"cache.default": "null"})
    app.php(
        f"""
        $body = fn ($job) => $job->attempts() < 2 && $job->release();
        dispatch(job('a', $body, tries: 2, middleware: [{LOCK}]));
        """
    )
    app.work()
    assert app.notes() == ["a 1", "a 2"]


@differential
def test_middleware_method_is_called_once_in_each_delivery(app):
    app.on_boot(
        rf"""class Locked extends Fixtures\TestJob {{
            public function middleware() {{ record('middleware'); return [{LOCK}]; }}
        }}"""
    )
    app.php(
        """
        $body = fn ($job) => $job->attempts() < 2 && $job->release();
        dispatch(job('a', $body, 'Locked', tries: 2));
        """
    )
    app.work()
    assert app.notes() == ["middleware", "a 1", "middleware", "a 2"]


@pytest.mark.parametrize("crashes_before", [0, 1])
def test_job_waits_without_an_attempt_while_the_run_that_lost_its_lease_may_go_on(
    pool, crashes_before
):
    pool.php(
        f"""
        $body = function ($job) {{
            $job->attempts() <= {crashes_before} ? crash() : record('waits');
            wait_for_gate();
        }};
        dispatch(job('a', $body, tries: 5, middleware: [{LOCK}->dontRelease()]));
        """
    )
    frozen = pool.start_worker("--lease=1")
    pool.wait_for("waits")
    frozen.signal_all(signal.SIGSTOP)
    try:
        pool.start_worker()
        wait_until(lambda: "JobProcessed" in pool.events(), "the next delivery")
        wait_until(lambda: pool.php("echo Queue::delayedSize();") == "1", "the postponement")
        pool.php(
            f"""
            $store = Queue::connection()->native();
            foreach ($store->jobs(Queue::getQueue(null), 'delayed') as $job) {{
                record([$job->releases, $job->availableAt > now()->addSeconds(400)]);
            }}
            record(Cache::lock({LOCK_NAME})->get());
            """
        )
    finally:
        frozen.signal_all(signal.SIGKILL)
    assert pool.notes()[crashes_before + 1 :] == ["waits", [0, True], False]


@pytest.mark.parametrize("worker", [STOCK, POOL])
def test_job_of_a_killed_worker_runs_when_its_lock_has_expired(make_app, worker):
    with make_app(worker) as app:
        app.configure({"queue.connections.tested.retry_after": 10})
        dispatch_locked(app, "wait_for_gate()", "->expireAfter(8)->dontRelease()")
        killed = app.start_worker(*(["--lease=1"] if worker == POOL else []))
        wait_until(lambda: app.php("echo Cache::get('has run');") == "1", "the first run")
        killed.kill_all()
        app.supervise()
        assert [note[0] for note in app.notes()] == ["a", "a"]
        assert app.failed_jobs() == []
