# SPDX-License-Identifier: MIT
"""Laravel's commands for failed jobs, and what the store keeps of those jobs."""
import json

import pytest
from application import DRIVER, POOL, VERSION

# The job fails until the test calls open_gate().
FLAKY = "fn () => throw_unless(is_file(storage_path('gate')), new DomainException('boom'))"
DISPATCH = f"dispatch(job('a', {FLAKY}));\n"
# Its deadline has passed, unless it is calculated after open_gate().
TIMED = r"""class Timed extends Fixtures\TestJob {
    function retryUntil() { return now()->addHours(is_file(storage_path('gate')) ? 1 : -1); }
}"""
STORE = "Queue::connection()->native()"
# The dashboard's buttons make the same calls.
RETRY_IN_STORE = f"{STORE}->retry(queue: Queue::getQueue());"
DELETE_IN_STORE = f"{STORE}->delete(queue: Queue::getQueue());"


def use_own_store(app):
    """The commands act on a whole store, so the test needs one of its own."""
    dsn = f"sqlite:{app.storage}/queue.db"
    app.configure({"queue.connections.tested.dsn": dsn})
    return app


@pytest.fixture
def app(pool):
    return use_own_store(pool)


def fail_jobs(app, count=1):
    app.php(DISPATCH * count)
    app.work()


def dead_jobs(app):
    return json.loads(
        app.php(
            f"echo json_encode(array_column({STORE}->jobs(Queue::getQueue(), 'dead', reason: 'any'), 'id'));"
        )
    )


def listed(app):
    return json.loads(app.php("echo json_encode(app('queue.failer')->all());"))


def succeed(app):
    """Returns the notes of the jobs that were waiting."""
    before = len(app.notes())
    app.open_gate()
    app.work()
    return app.notes()[before:]


@pytest.mark.parametrize("worker", [DRIVER, POOL])
@pytest.mark.smoke
def test_the_commands_show_and_retry_the_dead_job(make_app, worker):
    with make_app(worker) as app:
        fail_jobs(use_own_store(app))
        [row] = listed(app)
        assert ([row["id"]], app.failed_jobs()) == (dead_jobs(app), ["DomainException"])
        assert row["exception"].startswith("DomainException: boom in ")
        assert "TestJob->handle()" in row["exception"]
        assert f"tested@{app.queue}" in app.artisan("queue:failed")
        app.artisan("queue:retry", row["id"])
        assert "Unable to find" in app.artisan("queue:retry", row["id"])
        assert (succeed(app), listed(app)) == (["a 1"], [])


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_another_failed_job_driver_is_not_wrapped_and_leaves_no_dead_job(make_app, worker):
    with make_app(worker) as app:
        app.configure({"queue.failed.driver": "file"})
        fail_jobs(app)
        assert (app.php("echo app('queue.failer')->count();"), dead_jobs(app)) == ("1", [])
        assert app.php("echo class_basename(app('queue.failer'));") == "FileFailedJobProvider"


def test_a_job_that_was_deleted_in_the_store_cannot_be_retried(app):
    fail_jobs(app)
    app.php(DELETE_IN_STORE)
    assert "No retryable jobs" in app.artisan("queue:retry", "all")
    assert succeed(app) == []


@pytest.mark.parametrize("retry", ["Artisan::call('queue:retry all');", RETRY_IN_STORE])
def test_a_retry_renews_retry_until(app, retry):
    app.on_boot(TIMED)
    app.php("dispatch(job('a', class: 'Timed'));")
    app.work()
    app.php(retry)
    app.work()  # The next retry must not reuse this one's deadline.
    app.open_gate()
    app.php(retry)
    assert succeed(app) == ["a 1"]


def test_a_job_cannot_be_postponed_past_its_retry_until(app):
    """Rule F14."""
    use_own_store(app)
    id = app.php("echo Queue::push(job('a', retryUntil: time() + 3600));")
    refusal = app.start("jobqueue", "reschedule", id, "--delay=2h").output(1)
    assert "past its deadline in the framework" in refusal
    assert "1 rescheduled" in app.artisan("jobqueue", "reschedule", id, "--delay=30m")

    app.php(f"{STORE}->reschedule('{id}', at: now()->subMinute());")
    assert succeed(app) == ["a 1"]


def test_a_job_that_was_cancelled_before_its_first_run_gets_a_new_retry_until(app):
    app.on_boot(TIMED)
    app.php(f"{STORE}->cancel($id = Queue::push(job('a', class: 'Timed'))); {STORE}->retry($id);")
    assert succeed(app) == ["a 1"]


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_resuming_in_the_store_ends_queue_pause(make_app, worker):
    with make_app(worker) as app:
        app.artisan("queue:pause", f"tested:{app.queue}")
        app.php(f"dispatch(job('a')); {STORE}->resume(Queue::getQueue());")
        assert succeed(app) == ["a 1"]


def test_queue_resume_fails_while_all_queues_are_paused(app):
    app.php(f"{STORE}->pause();")
    assert "still paused" in app.start("queue:resume", f"tested:{app.queue}").output(1)


def test_queue_retry_batch_completes_the_batch(app):
    batch = app.php(
        f"""$job = job('a', {FLAKY});
        echo Bus::batch([$job])->allowFailures()->then(fn () => record('then'))->dispatch()->id;"""
    )
    app.work()
    app.artisan("queue:retry-batch", batch)
    assert (succeed(app), listed(app)) == (["a 1", "then"], [])


def test_forget_prune_and_flush_delete_only_the_selected_laravel_jobs(app):
    app.php(
        f"""Queue::bulk(array_fill(0, 120, job('a', {FLAKY})));
        {STORE}->cancel({STORE}->push('not from Laravel', queue: Queue::getQueue()));"""
    )
    app.work()
    app.artisan("queue:forget", listed(app)[0]["id"])
    app.artisan("queue:flush", "--hours=1")
    assert " 0 entries deleted" in app.artisan("queue:prune-failed")
    assert app.php("echo app('queue.failer')->count();") == "119"
    assert "119 entries deleted" in app.artisan("queue:prune-failed", "--hours=-1")
    fail_jobs(app)
    app.artisan("queue:flush")
    assert (listed(app), len(dead_jobs(app))) == ([], 1)


@pytest.mark.skipif(VERSION < 13, reason="added in Laravel 13")
def test_flush_of_one_queue_keeps_the_others(app):
    app.php(f"foreach (['mail', 'payments'] as $queue) Queue::pushOn($queue, job('a', {FLAKY}));")
    app.work("--queue=mail,payments")
    app.artisan("queue:flush", "--queue=mail")
    assert [row["queue"] for row in listed(app)] == ["payments"]


def test_failures_of_other_connections_are_kept_in_the_table(app):
    app.configure(
        {
            "queue.connections.same_store": {
                "driver": "jobqueue",
                "dsn": f"sqlite:{app.storage}/queue.db",
            }
        }
    )
    fail_jobs(app)
    app.php(f"dispatch(job('b', {FLAKY}))->onConnection('database');")
    app.artisan("queue:work", "database", "--once")
    assert sorted(row["connection"] for row in listed(app)) == ["database", "tested"]
    app.artisan("queue:retry", "all")
    assert (succeed(app), listed(app)) == (["a 1"], [])
    app.artisan("queue:work", "database", "--once")
    assert app.notes()[-1] == "b 1"


def test_without_the_table_a_failed_job_is_still_a_dead_job(app):
    app.query("DROP TABLE failed_jobs")
    fail_jobs(app)
    app.php(RETRY_IN_STORE)
    assert succeed(app) == ["a 1"]


def test_a_payload_can_be_pushed_again_while_its_job_is_dead(app):
    fail_jobs(app)
    app.php(
        "[$row] = app('queue.failer')->all(); Queue::pushRaw($row->payload); app('queue.failer')->forget($row->id);"
    )
    assert (succeed(app), listed(app)) == (["a 1"], [])


def test_a_job_that_was_cancelled_and_then_retried_in_the_store_runs_once(pool):
    pool.php(f"{STORE}->cancel(Queue::push(job('a')));")
    pool.work()
    pool.php(f"{STORE}->retry(queue: Queue::getQueue(), reason: 'cancelled');")
    pool.artisan("queue:retry", "all")
    pool.work()
    assert pool.notes() == ["a 1"]


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_no_bulk_retry_runs_a_cancelled_job(make_app, worker):
    """Rule F4. One job is cancelled while it waits. The other fails before its worker notices."""
    with make_app(worker) as app:
        use_own_store(app)
        cancel = f"fn ($job) => [{STORE}->cancel($job->job->getJobId()), throw new DomainException]"
        batch = app.php(
            f"""$jobs = [job('waiting'), job('running', {cancel})];
            echo Bus::batch($jobs)->allowFailures()->dispatch()->id;
            {STORE}->cancel({STORE}->jobs(Queue::getQueue(), JobQueue\\State::Ready)[0]->id);"""
        )
        fail_jobs(app)
        assert "running failed: DomainException" not in app.notes()
        [row] = listed(app)
        app.artisan("queue:retry", f"--queue={row['queue']}")
        app.artisan("queue:retry", "all")
        output = app.start("queue:retry-batch", batch).output(status=1 if VERSION >= 13 else 0)
        assert "does not contain any failed jobs" in output
        assert (succeed(app), len(dead_jobs(app))) == (["a 1"], 2)


def test_a_cancelled_job_that_throws_does_not_fail(app):
    job_id = app.php(
        """echo Queue::push(job('a', function ($job) {
            while (! $job->job->native()->isCancelled()) {
                usleep(20_000);
            }
            throw new DomainException;
        }));"""
    )
    worker = app.start_worker("--stop-when-empty")
    app.wait_for("a 1")
    app.php(f"{STORE}->cancel('{job_id}');")
    worker.output()
    assert (app.notes(), dead_jobs(app)) == (["a 1"], [job_id])


def test_fail_on_timeout_applies_again_after_a_retry_in_the_store(app):
    app.php(
        "dispatch(job('a', fn () => exec('sleep 60'), timeout: 2, tries: 3, failOnTimeout: true));"
    )
    app.supervise()
    app.php(RETRY_IN_STORE)
    app.supervise()
    assert app.notes() == ["a 1", "a failed: TimeoutExceededException"] * 2


def test_each_attempt_that_times_out_is_a_failure_with_laravels_exception(app):
    app.redeliver_soon()
    job_id = app.php("echo Queue::push(job('a', fn () => wait_for_gate(), timeout: 1, tries: 2));")
    app.supervise()
    history = json.loads(app.php(f"echo json_encode({STORE}->find('{job_id}')->history);"))
    timeout = r"Illuminate\Queue\TimeoutExceededException"
    assert [attempt["class"] for attempt in history] == [timeout] * 2
    assert listed(app)[0]["exception"].startswith(timeout)


def fail_logging_job(app, settings=None):
    use_own_store(app).configure(settings or {})
    app.php("dispatch(new Fixtures\\LoggingJob());")
    app.work()
    return json.loads(app.php(f"echo json_encode({STORE}->jobs(Queue::getQueue(), 'dead')[0]);"))


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_each_attempt_has_what_the_log_channel_wrote(make_app, worker):
    """Rule N11."""
    channel = "logging.channels.single"
    with make_app(worker) as app:
        job = fail_logging_job(
            app, {f"{channel}.level": "info", f"{channel}.tap": ["Fixtures\\LoggingJob"]}
        )
        written = [line.rstrip() for line in app.log().splitlines() if "INFO: a ***" in line]
        assert [attempt["log"] for attempt in job["history"]] == written


def test_the_stack_trace_leaves_out_the_worker(pool):
    """Rule F5."""
    trace = fail_logging_job(pool)["lastError"]["trace"]
    assert trace.count("LoggingJob->handle()") == 1 and "PDO->prepare()" in trace
    assert "Worker" not in trace


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_the_connection_limits_what_is_kept(make_app, worker):
    connection = "queue.connections.tested"
    with make_app(worker) as app:
        job = fail_logging_job(
            app, {f"{connection}.keep_dead": 3600, f"{connection}.job_log": False}
        )
        assert job["keptUntil"] and job["history"][0]["log"] is None
