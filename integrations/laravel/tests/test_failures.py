# SPDX-License-Identifier: MIT
"""Exceptions, retries, timeouts and crashes.

@differential runs a test with Laravel's database driver, with queue:work on jobqueue and with
jobqueue:work, and requires the same results. In the PHP code, job('a', body) creates a job that
adds "a ATTEMPT" to app.notes() and then calls the body. record() adds any other note.
wait_for_gate() blocks forever here. app.supervise() restarts the worker until no job is left.
"""
from application import differential


@differential
def test_tries_of_the_job_override_the_option(app):
    app.php(
        r"""
        dispatch(job('default', fn () => throw new DomainException));
        dispatch(job('own', fn () => throw new DomainException, tries: 4));
        dispatch(job('unlimited', fn ($job) => throw_if($job->attempts() < 6), tries: 0));
        """
    )
    app.work("--tries=2")
    assert {"default 2", "own 4", "unlimited 6"} <= set(app.notes())
    assert app.failed_jobs() == ["DomainException"] * 2


@differential
def test_retry_until_and_max_exceptions(app):
    app.php(
        r"""
        $later = time() + 3600;
        dispatch(job('until', fn ($job) => throw_if($job->attempts() < 5), tries: 2, retryUntil: $later));
        dispatch(job('limited', fn () => throw new DomainException, retryUntil: $later, maxExceptions: 2));
        dispatch(job('expired', retryUntil: time() - 1));
        """
    )
    app.work()
    assert app.notes()[-1] == "until 5"
    assert app.failed_jobs() == ["MaxAttemptsExceededException", "DomainException"]


@differential
def test_backoff(app):
    app.php("dispatch(job('a', fn () => throw new DomainException, tries: 9));")
    app.work("--backoff=0,0,3600")
    assert app.notes() == ["a 1", "a 2", "a 3"]


@differential
def test_job_calls_release_fail_or_delete(app):
    app.php(
        r"""
        dispatch(job('releases', fn ($job) => $job->release()));
        dispatch(job('fails', fn ($job) => $job->fail()));
        dispatch(job('deletes', function ($job) { $job->delete(); throw new DomainException; }));
        dispatch(job('both', function ($job) { $job->release(3600); $job->delete(); }));
        """
    )
    app.work("--tries=2")
    assert app.failed_jobs() == ["ManuallyFailedException", "MaxAttemptsExceededException"]
    assert app.php("echo Queue::size();") == "1"


@differential
def test_raw_handler_that_does_not_delete_keeps_its_job(app):
    app.on_boot("class Raw { function fire($job, $data) { record($data); } }")
    app.php("Queue::push('Raw', 'data');")
    app.work()
    assert app.notes() == ["data"]
    assert app.php("echo Queue::size();") == "1"


@differential
def test_queue_retry_resets_attempts(app):
    app.php("dispatch(job('a', fn () => throw new DomainException));")
    app.work()
    app.artisan("queue:retry", "all")
    app.work()
    assert app.notes() == ["a 1", "a failed: DomainException"] * 2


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


@differential
def test_timeout_inside_a_blocking_call(app):
    app.php(
        "dispatch(job('stuck', fn () => exec('sleep 6'), timeout: 2, tries: 3, failOnTimeout: true));"
    )
    app.supervise()
    assert app.notes() == ["stuck 1", "stuck failed: TimeoutExceededException"]


@differential
def test_job_can_disable_the_timeout(app):
    app.php("dispatch(job('a', fn () => record(sleep(2)), timeout: 0));")
    app.work("--timeout=1")
    assert app.notes() == ["a 1", 0]


@differential
def test_crash_on_the_last_try_releases_the_unique_lock(app):
    app.redeliver_soon()
    app.on_boot(
        r"class Unique extends Fixtures\TestJob implements Illuminate\Contracts\Queue\ShouldBeUnique {}"
    )
    app.php(
        "dispatch(job('a', fn () => crash(), 'Unique')); dispatch(job('duplicate', class: 'Unique'));"
    )
    app.supervise()
    app.php("dispatch(job('b', class: 'Unique'));")
    app.work()
    assert app.notes() == ["a 1", "a failed: MaxAttemptsExceededException", "b 1"]


@differential
def test_only_tries_limits_crashes(app):
    app.redeliver_soon()
    app.php("dispatch(job('a', fn ($job) => $job->attempts() < 4 && crash(), tries: 4));")
    app.supervise()
    assert app.notes() == ["a 1", "a 2", "a 3", "a 4"]


@differential
def test_exit_and_fatal_error_count_as_attempts(app):
    app.redeliver_soon()
    app.php(
        r"""
        dispatch(job('a', function ($job) {
            ini_set('memory_limit', '128M');
            record($job->attempts() === 1 ? exit : str_repeat('x', 1 << 30));
        }, tries: 2));
        """
    )
    app.supervise()
    assert app.notes() == ["a 1", "a 2", "a failed: MaxAttemptsExceededException"]


@differential
def test_deleted_job_stays_deleted_after_a_crash(app):
    app.php("dispatch(job('a', function ($job) { $job->delete(); crash(); }, tries: 2));")
    app.supervise()
    assert app.notes() == ["a 1"]
