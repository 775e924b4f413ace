# SPDX-License-Identifier: MIT
"""Exceptions and retries."""
import pytest

from application import differential


def work_separately(app, jobs, *options):
    """Runs each job to its end before dispatching the next.

    Retries that become due in the same millisecond run in push order (C1), so the way in which
    the attempts of several jobs alternate depends on timing.
    """
    for job in jobs:
        app.php(f"dispatch({job});")
        app.work(*options)


@pytest.mark.smoke
@differential
def test_tries_of_the_job_override_the_option(app):
    jobs = [
        "job('default', fn () => throw new DomainException)",
        "job('own', fn () => throw new DomainException, tries: 4)",
        "job('unlimited', fn ($job) => throw_if($job->attempts() < 6), tries: 0)",
    ]
    work_separately(app, jobs, "--tries=2")
    assert {"default 2", "own 4", "unlimited 6"} <= set(app.notes())
    assert app.failed_jobs() == ["DomainException"] * 2


@differential
def test_retry_until_and_max_exceptions(app):
    jobs = [
        "job('expired', retryUntil: time() - 1)",
        "job('limited', fn () => throw new DomainException, retryUntil: time() + 3600, maxExceptions: 2)",
        "job('until', fn ($job) => throw_if($job->attempts() < 5), tries: 2, retryUntil: time() + 3600)",
    ]
    work_separately(app, jobs)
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
