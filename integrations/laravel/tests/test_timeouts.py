# SPDX-License-Identifier: MIT
"""Jobs that exceed their timeout.

@differential runs a test with Laravel's database driver, with queue:work on jobqueue and with
jobqueue:work, and requires the same results. In the PHP code, job('a', body) creates a job that
adds "a ATTEMPT" to app.notes() and then calls the body. record() adds any other note.
wait_for_gate() blocks forever here. app.supervise() restarts the worker until no job is left.
"""
from application import differential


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
