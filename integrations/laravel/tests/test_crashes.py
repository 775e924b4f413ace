# SPDX-License-Identifier: MIT
"""Jobs whose process dies."""
from application import differential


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
