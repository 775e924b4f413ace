# SPDX-License-Identifier: MIT
"""A retried job does its work, or the retry skips it with the reason and fails (rule F4)."""
import os
import subprocess

import pytest

# The job fails until the test calls open_gate().
FLAKY = "fn () => throw_unless(is_file(storage_path('gate')), new DomainException)"
STORE = "Queue::connection()->native()"
REFUSAL = "its batch is cancelled"


@pytest.fixture
def app(pool):
    return pool


def jobqueue(app, *arguments, status=0):
    """Runs the plain command line, which cannot read Laravel's batches."""
    dsn = app.config["queue.connections.tested"]["dsn"]
    command = [os.environ["JOBQUEUE_BIN"], *arguments, f"--dsn={dsn}"]
    result = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert result.returncode == status, result.stdout
    return result.stdout


def fail_batch(app, options=""):
    batch = app.php(f"echo Bus::batch([job('a', {FLAKY})]){options}->dispatch()->id;")
    app.work()
    return batch


def succeed(app):
    """Returns the notes of the jobs that were waiting."""
    before = len(app.notes())
    app.open_gate()
    app.work()
    return app.notes()[before:]


@pytest.mark.smoke
def test_the_cancelled_jobs_of_a_cancelled_batch_are_skipped_and_others_are_retried(app):
    app.php("Bus::batch([job('a'), job('b')])->dispatch()->cancel(); dispatch(job('other'));")
    jobqueue(app, "cancel", f"--queue={app.queue}")
    app.work()
    output = jobqueue(app, "retry", f"--queue={app.queue}", "--reason=cancelled", status=1)
    assert "1 retried" in output and REFUSAL in output and "new batch" in output
    job_id = app.php(f"echo {STORE}->jobs(Queue::getQueue(), 'dead', reason: 'any')[0]->id;")
    assert REFUSAL in jobqueue(app, "retry", job_id, status=1)
    assert REFUSAL in jobqueue(app, "retry", job_id, "--fresh", status=1)
    assert succeed(app) == ["other 1"]


def test_the_applications_cancellation_applies_once_it_is_committed(app):
    cancel = f"Bus::findBatch('{fail_batch(app, '->allowFailures()')}')->cancel();"
    app.php(f"DB::beginTransaction(); {cancel} DB::rollBack();")
    jobqueue(app, "retry", f"--queue={app.queue}")
    app.work()
    app.php(f"DB::beginTransaction(); {cancel} DB::commit();")
    assert REFUSAL in jobqueue(app, "retry", f"--queue={app.queue}", status=1)


def test_laravels_command_retries_a_batch_that_a_failure_has_cancelled(app):
    app.artisan("queue:retry-batch", fail_batch(app))
    assert succeed(app) == ["a 1"]


def test_the_store_refuses_again_after_laravels_retry(app):
    app.artisan("queue:retry-batch", fail_batch(app))
    app.work()
    assert REFUSAL in jobqueue(app, "retry", f"--queue={app.queue}", status=1)


def test_pruning_a_batch_removes_its_record_from_the_store(app):
    fail_batch(app)
    app.artisan("queue:prune-batches")
    jobqueue(app, "retry", f"--queue={app.queue}", status=1)
    app.artisan("queue:prune-batches", "--hours=-1")
    jobqueue(app, "retry", f"--queue={app.queue}")


def test_a_job_with_a_queued_duplicate_is_skipped_and_keeps_its_record(app):
    app.on_boot(r"#[JobQueue\Laravel\Attributes\Unique] class One extends Fixtures\TestJob {}")
    app.php(f"dispatch(job('old', {FLAKY}, 'One'));")
    app.work()
    app.php("dispatch(job('new', class: 'One'));")
    assert "has its unique key" in app.start("queue:retry", f"--queue={app.queue}").output(1)
    assert succeed(app) == ["new 1"]
    app.artisan("queue:retry", f"--queue={app.queue}")
    assert succeed(app) == ["old 1"]


def test_queue_retry_keeps_the_order_of_an_ordered_group(app):
    app.php(
        f"""{STORE}->limit(Queue::getQueue(), 'shop', ordered: true);
        foreach (range(1, 8) as $i) dispatch(job("$i", {FLAKY}, messageGroup: 'shop'));"""
    )
    app.supervise()
    app.artisan("queue:retry", f"--queue={app.queue}")
    assert succeed(app) == [f"{i} 1" for i in range(1, 9)]


def test_a_retried_job_with_max_exceptions_and_a_unique_lock_continues_its_chain(app):
    app.on_boot(
        r"class One extends Fixtures\TestJob implements Illuminate\Contracts\Queue\ShouldBeUnique {}"
    )
    app.php(f"dispatch(job('a', {FLAKY}, 'One', tries: 9, maxExceptions: 2))->chain([job('b')]);")
    app.work()
    jobqueue(app, "retry", f"--queue={app.queue}")
    assert succeed(app) == ["a 1", "b 1"]


def test_a_member_that_was_cancelled_after_its_failure_is_not_retried(app):
    batch = fail_batch(app, "->allowFailures()")
    app.artisan("queue:retry-batch", batch)
    jobqueue(app, "cancel", f"--queue={app.queue}")
    app.artisan("queue:retry-batch", batch)
    assert succeed(app) == []
