# SPDX-License-Identifier: MIT
"""A failure has one record: a dead job with the `jobqueue` failed-job driver, and Laravel's own with any other."""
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


def use_view(app):
    """The commands act on a whole store, so the test needs one of its own."""
    dsn = f"sqlite:{app.storage}/queue.db"
    app.configure({"queue.failed.driver": "jobqueue", "queue.connections.tested.dsn": dsn})
    return app


@pytest.fixture
def view(pool):
    return use_view(pool)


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
        fail_jobs(use_view(app))
        [row] = listed(app)
        assert ([row["id"]], app.failed_jobs()) == (dead_jobs(app), [])
        assert row["exception"].startswith("DomainException: boom in ")
        assert "TestJob->handle()" in row["exception"]
        assert f"tested@{app.queue}" in app.artisan("queue:failed")
        app.artisan("queue:retry", row["id"])
        assert "Unable to find" in app.start("queue:retry", row["id"]).output(1)
        assert (succeed(app), listed(app)) == (["a 1"], [])


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_another_failed_job_driver_is_not_wrapped_and_leaves_no_dead_job(make_app, worker):
    with make_app(worker) as app:
        app.configure({"queue.failed.driver": "file"})
        fail_jobs(app)
        assert (app.php("echo app('queue.failer')->count();"), dead_jobs(app)) == ("1", [])
        assert app.php("echo class_basename(app('queue.failer'));") == "FileFailedJobProvider"


def test_a_job_that_was_deleted_in_the_store_cannot_be_retried(view):
    fail_jobs(view)
    view.php(DELETE_IN_STORE)
    assert "No retryable jobs" in view.artisan("queue:retry", "all")
    assert succeed(view) == []


def test_queue_retry_skips_the_jobs_that_are_retried_in_the_store_meanwhile(view):
    fail_jobs(view, 3)
    view.on_boot(
        rf"""Event::listen(function (Illuminate\Queue\Events\JobRetryRequested $event) {{
            @mkdir(storage_path('first')) && {STORE}->retry($event->job->id);
        }});"""
    )
    assert view.artisan("queue:retry", "all").count("Unable to find") == 1
    assert (succeed(view), listed(view)) == (["a 1"] * 3, [])


@pytest.mark.parametrize("retry", ["Artisan::call('queue:retry all');", RETRY_IN_STORE])
def test_a_retry_renews_retry_until(view, retry):
    view.on_boot(TIMED)
    view.php("dispatch(job('a', class: 'Timed'));")
    view.work()
    view.php(retry)
    view.work()  # The next retry must not reuse this one's deadline.
    view.open_gate()
    view.php(retry)
    assert succeed(view) == ["a 1"]


def test_a_job_that_was_cancelled_before_its_first_run_gets_a_new_retry_until(view):
    view.on_boot(TIMED)
    view.php(f"{STORE}->cancel($id = Queue::push(job('a', class: 'Timed'))); {STORE}->retry($id);")
    assert succeed(view) == ["a 1"]


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_resuming_in_the_store_ends_queue_pause(make_app, worker):
    with make_app(worker) as app:
        app.artisan("queue:pause", f"tested:{app.queue}")
        app.php(f"dispatch(job('a')); {STORE}->resume(Queue::getQueue());")
        assert succeed(app) == ["a 1"]


def test_queue_resume_fails_while_all_queues_are_paused(view):
    view.php(f"{STORE}->pause();")
    assert "still paused" in view.start("queue:resume", f"tested:{view.queue}").output(1)


def test_queue_retry_batch_completes_the_batch(view):
    batch = view.php(
        f"""$job = job('a', {FLAKY});
        echo Bus::batch([$job])->allowFailures()->then(fn () => record('then'))->dispatch()->id;"""
    )
    view.work()
    view.artisan("queue:retry-batch", batch)
    assert (succeed(view), listed(view)) == (["a 1", "then"], [])


def test_forget_prune_and_flush_delete_only_the_selected_laravel_jobs(view):
    view.php(
        f"""Queue::bulk(array_fill(0, 120, job('a', {FLAKY})));
        {STORE}->cancel({STORE}->push('not from Laravel', queue: Queue::getQueue()));"""
    )
    view.work()
    view.artisan("queue:forget", listed(view)[0]["id"])
    view.artisan("queue:flush", "--hours=1")
    assert " 0 entries deleted" in view.artisan("queue:prune-failed")
    assert view.php("echo app('queue.failer')->count();") == "119"
    assert "119 entries deleted" in view.artisan("queue:prune-failed", "--hours=0")
    fail_jobs(view)
    view.artisan("queue:flush")
    assert (listed(view), len(dead_jobs(view))) == ([], 1)


@pytest.mark.skipif(VERSION < 13, reason="added in Laravel 13")
@pytest.mark.parametrize("driver", ["jobqueue", "database-uuids"])
def test_flush_of_one_queue_keeps_the_others(view, driver):
    view.configure({"queue.failed.driver": driver})
    view.php(f"foreach (['mail', 'payments'] as $queue) Queue::pushOn($queue, job('a', {FLAKY}));")
    view.work("--queue=mail,payments")
    view.artisan("queue:flush", "--queue=mail")
    assert [row["queue"] for row in listed(view)] == ["payments"]


def test_failures_of_other_connections_are_kept_in_the_table(view):
    view.configure(
        {
            "queue.connections.same_store": {
                "driver": "jobqueue",
                "dsn": f"sqlite:{view.storage}/queue.db",
            }
        }
    )
    fail_jobs(view)
    view.php(f"dispatch(job('b', {FLAKY}))->onConnection('database');")
    view.artisan("queue:work", "database", "--once")
    assert sorted(row["connection"] for row in listed(view)) == ["database", "tested"]
    view.artisan("queue:retry", "all")
    assert (succeed(view), listed(view)) == (["a 1"], [])
    view.artisan("queue:work", "database", "--once")
    assert view.notes()[-1] == "b 1"


def test_the_view_needs_no_table(view):
    view.query("DROP TABLE failed_jobs")
    fail_jobs(view)
    view.artisan("queue:retry", "all")
    assert succeed(view) == ["a 1"]


def test_a_payload_can_be_pushed_again_while_its_job_is_dead(view):
    fail_jobs(view)
    view.php(
        "[$row] = app('queue.failer')->all(); Queue::pushRaw($row->payload); app('queue.failer')->forget($row->id);"
    )
    assert (succeed(view), listed(view)) == (["a 1"], [])


def test_a_job_that_was_cancelled_and_then_retried_in_the_store_runs_once(pool):
    pool.php(f"{STORE}->cancel(Queue::push(job('a')));")
    pool.work()
    pool.php(f"{STORE}->retry(queue: Queue::getQueue(), reason: 'cancelled');")
    pool.artisan("queue:retry", "all")
    pool.work()
    assert pool.notes() == ["a 1"]


@pytest.mark.parametrize("worker", [DRIVER, POOL])
@pytest.mark.parametrize("driver", ["jobqueue", "database-uuids"])
def test_no_bulk_retry_runs_a_cancelled_job(make_app, worker, driver):
    """Rule F4. One job is cancelled while it waits. The other fails before its worker notices."""
    with make_app(worker) as app:
        use_view(app).configure({"queue.failed.driver": driver})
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
        app.artisan("queue:retry-batch", batch)
        assert (succeed(app), len(dead_jobs(app))) == (["a 1"], 2)


def test_a_cancelled_job_is_retried_by_its_id(view):
    view.php(f"{STORE}->cancel(Queue::push(job('a')));")
    view.artisan("queue:retry", *dead_jobs(view))
    assert "a 1" in succeed(view)


def test_a_cancelled_job_that_throws_does_not_fail(view):
    job_id = view.php(
        """echo Queue::push(job('a', function ($job) {
            while (! $job->job->native()->isCancelled()) {
                usleep(20_000);
            }
            throw new DomainException;
        }));"""
    )
    worker = view.start_worker("--stop-when-empty")
    view.wait_for("a 1")
    view.php(f"{STORE}->cancel('{job_id}');")
    worker.output()
    assert (view.notes(), dead_jobs(view)) == (["a 1"], [job_id])


def test_fail_on_timeout_applies_again_after_a_retry_in_the_store(view):
    view.php(
        "dispatch(job('a', fn () => exec('sleep 60'), timeout: 2, tries: 3, failOnTimeout: true));"
    )
    view.supervise()
    view.php(RETRY_IN_STORE)
    view.supervise()
    assert view.notes() == ["a 1", "a failed: TimeoutExceededException"] * 2


def test_each_attempt_that_times_out_is_a_failure_with_laravels_exception(view):
    view.redeliver_soon()
    job_id = view.php("echo Queue::push(job('a', fn () => wait_for_gate(), timeout: 1, tries: 2));")
    view.supervise()
    history = json.loads(view.php(f"echo json_encode({STORE}->find('{job_id}')->history);"))
    timeout = r"Illuminate\Queue\TimeoutExceededException"
    assert [attempt["class"] for attempt in history] == [timeout] * 2
    assert listed(view)[0]["exception"].startswith(timeout)


@pytest.mark.parametrize("command", ["failed", "retry all", "flush"])
def test_a_command_does_not_hold_all_payloads_in_memory(view, command):
    push = "Queue::push(job(str_repeat('x', 1 << 20)))"
    view.php(
        f"foreach (range(1, 40) as $i) {{ {push}; {STORE}->reserve(Queue::getQueue())->fail('no'); }}"
    )
    view.on_boot("ini_set('memory_limit', memory_get_usage(true) + (32 << 20));")
    view.artisan(*f"queue:{command}".split())


def fail_logging_job(app, settings=None):
    use_view(app).configure(settings or {})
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
