# SPDX-License-Identifier: MIT
"""A cancelled job is no failure in Laravel, and stays pending in its batch (rule L3)."""
import pytest
from application import DRIVER, POOL
from test_deleting import JOBS, THROW, batch, delete, locks
from test_retry_commands import jobqueue

CANCEL_ITSELF = "Queue::native()->cancel($job->job->getJobId())"

only_in_pool = pytest.mark.parametrize("app", [POOL], indirect=True)


@pytest.fixture(params=[DRIVER, POOL])
def app(make_app, request):
    with make_app(request.param) as app:
        app.configure({"queue.connections.tested.dsn": f"sqlite:{app.storage}/queue.db"})
        app.on_boot(JOBS)
        yield app


def cancel(app, *options):
    jobqueue(app, "cancel", "--force", *options)


@pytest.mark.smoke
@only_in_pool
def test_a_member_stays_pending_until_it_is_retried(app):
    app.php("dispatch_batch([new Export('ada'), new Export('bob')]);")
    cancel(app, "--tag=ada")
    app.work()
    assert (app.notes(), batch(app)) == (["bob"], "1 pending, 0 failed")
    assert "JobFailed" not in app.events() and app.events().count("JobProcessing") == 1
    jobqueue(app, "retry", "--reason=cancelled")
    app.work()
    assert app.notes() == ["bob", "ada", "then", "finally"]


@pytest.mark.parametrize(
    "end, properties",
    [
        ("throw new DomainException", "tries: 1"),
        ("throw new DomainException", "tries: 3"),
        ("DB::transaction(fn () => $job->fail())", "tries: 1"),
        ("$job->waitFor('go')", r"class: Fixtures\UndoJob::class"),
    ],
)
def test_a_running_member_stays_pending_even_if_it_is_deleted(app, end, properties):
    member = f"job('a', function ($job) {{ {CANCEL_ITSELF}; {end}; }}, {properties})"
    app.php(f"dispatch_batch([[{member}, new Export('later')], new Export('bob')]);")
    app.work()
    assert batch(app) == "2 pending, 0 failed" and "JobFailed" not in app.events()
    before = app.notes()
    delete(app, "--arg=name=a")
    assert (app.notes(), batch(app)) == (before, "2 pending, 0 failed")


def test_a_later_failure_cancels_the_batch(app):
    app.php(f"dispatch_batch([job('a', {THROW}), new Export('ada')]);")
    cancel(app, f"--queue={app.queue}")
    app.work()
    jobqueue(app, "retry", "--reason=cancelled", "--arg=name=a")
    app.work()
    assert app.notes() == ["a 1", "catch", "a failed: DomainException"]
    assert batch(app) == "2 pending, 1 failed, cancelled"


@only_in_pool
def test_a_deletion_releases_the_lock_that_no_worker_has_released(app):
    app.php("UniqueExport::dispatch('ada');")
    cancel(app, "--tag=ada")
    delete(app)
    assert locks(app) == 0
    app.php("UniqueExport::dispatch('ada')->delay(600);")
    app.work()
    assert locks(app) == 1


@only_in_pool
@pytest.mark.parametrize("job", ["EncryptedExport", "UntilProcessingExport"])
def test_a_worker_releases_the_lock_and_a_deletion_spares_the_next_one(app, job):
    app.php(f"{job}::dispatch('ada');")
    cancel(app, "--tag=ada")
    assert "DONE" not in app.work()
    assert (locks(app), app.notes()) == (0, []) and "JobFailed" not in app.events()
    app.php(f"{job}::dispatch('ada');")
    assert "1 deleted" in app.artisan("jobqueue", "delete", "--reason=cancelled", "--force")
    assert locks(app) == 1


@pytest.mark.parametrize("tries", [1, 3])
def test_a_running_job_releases_its_lock(app, tries):
    body = f"function ($job) {{ {CANCEL_ITSELF}; throw new DomainException; }}"
    app.php(rf"dispatch(job('a', {body}, Fixtures\DurableUniqueJob::class, tries: {tries}));")
    app.work()
    assert (locks(app), app.notes()) == (0, ["a 1"])


def test_a_job_that_was_unique_until_processing_spares_the_lock_of_its_successor(app):
    unique = r"class: Fixtures\DurableUniqueUntilProcessingJob::class, tries: 1"
    successor = f"dispatch(job('b', {unique}))->delay(600)"
    body = f"function ($job) {{ {successor}; {CANCEL_ITSELF}; throw new DomainException; }}"
    app.php(f"dispatch(job('a', {body}, {unique}));")
    app.work()
    assert "1 deleted" in delete(app, "--arg=name=a")
    assert locks(app) == 1
