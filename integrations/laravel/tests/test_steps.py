# SPDX-License-Identifier: MIT
"""Durable steps in Laravel jobs, with queue:work and jobqueue:work."""
import json
import re
from pathlib import Path

import pytest
from application import DRIVER, POOL, STOCK

STORE = "Queue::connection()->native()"
SAVE_ID = "file_put_contents(storage_path('id'), $job->jobId());"
ID = "file_get_contents(storage_path('id'))"


@pytest.fixture(params=[DRIVER, POOL])
def app(request, make_app):
    with make_app(request.param) as app:
        yield app


def reported(app):
    return [value for kind, value in app.trace()["ledger"] if kind == "reported"]


def work_until(app, note):
    worker = app.start_worker()
    app.wait_for(note)
    worker.terminate()
    worker.output()


def test_job_of_the_readme_charges_once_despite_a_crash(make_app):
    readme = (Path(__file__).resolve().parents[3] / "README.md").read_text()
    job = re.search(r"class ShipOrder [^`]*", readme)[0].replace("addHour", "addSecond")
    imports = r"""
        use Fixtures\CrashingShop as Shop;
        use Illuminate\Contracts\Queue\ShouldQueue;
        use Illuminate\Foundation\Queue\Queueable;
    """
    with make_app(POOL) as app:
        app.on_boot(imports + job)
        app.php("ShipOrder::dispatch(7);")
        work_until(app, "shipped 7")
        assert app.notes() == ["charged 7", "crashed", "shipped 7"]


def test_suspension_is_neither_a_failure_nor_a_success(app):
    app.php(
        rf"""
        use Illuminate\Queue\Middleware\{{ThrottlesExceptions, WithoutOverlapping}};
        $body = function ($job) {{
            record($job->step('charge', fn () => record('charged') ?? ['id' => 7]));
            try {{
                $job->sleep('pause', 0.05);
                record($job->waitFor('approved', timeout: now()->addHour()));
            }} catch (Throwable $e) {{
                record('caught');
            }} finally {{
                if ($job->job->isReleased()) {{
                    $job->fail();
                    $job->delete();
                    $job->release(3600);
                    count({STORE}->steps($job->jobId())) === 3 && record('waiting');
                }}
            }}
        }};
        $middleware = [new ThrottlesExceptions(1), new WithoutOverlapping('key')];
        $job = durable('a', $body, tries: 1, maxExceptions: 1, middleware: $middleware);
        {SAVE_ID}
        Bus::batch([[$job, job('next')]])
            ->then(fn () => record('batch done'))
            ->dispatch();
        """
    )
    work_until(app, "waiting")
    assert "next 1" not in app.notes() and "batch done" not in app.notes()

    app.php(f"DB::transaction(fn () => Queue::signal({ID}, 'approved', 'yes'));")
    app.work()

    notes = app.notes()
    assert notes[-5:] == ["a 1", {"id": 7}, "yes", "next 1", "batch done"]
    assert notes.count("charged") == 1 and "caught" not in notes
    assert reported(app) == [] and app.failed_jobs() == []
    assert not {"JobExceptionOccurred", "JobFailed", "JobReleasedAfterException"} & {*app.events()}


def test_step_that_releases_or_fails_its_job_runs_again(app):
    app.php(
        """
        dispatch(durable('a', tries: 2, body: fn ($job) => record($job->step('charge', fn () => match (true) {
            Cache::add('released', true, 600) => $job->release(),
            Cache::add('failed', true, 600) => DB::transaction(fn () => $job->fail('declined')),
            default => 'charged',
        }))));
        """
    )
    app.work()
    assert len(app.failed_jobs()) == 1

    app.artisan("queue:retry", "all")
    app.work()

    assert app.notes()[-1] == "charged" and None not in app.notes()
    assert reported(app) == [] and app.failed_jobs() == []


def test_unique_locks_are_released_once(app):
    app.on_boot(
        """
        function send(string $name, string $class) {
            $body = fn ($job) => $job->waitFor('go');
            dispatch($job = durable($name, $body, class: "Fixtures\\\\Durable{$class}Job", uniqueId: 1, delay: $name[0] === '+' ? 600 : null));
            return $job->jobId();
        }
        """
    )
    ids = app.php("echo json_encode([send('a', 'Unique'), send('b', 'UniqueUntilProcessing')]);")
    app.work()
    size = "echo Queue::size();"
    again = "send('+a', 'Unique'); send('+b', 'UniqueUntilProcessing');"
    signal = "".join(f"Queue::signal('{id}', 'go');" for id in json.loads(ids))
    assert app.php(again + size + signal) == "3"  # only the second lock is free

    app.work()

    assert app.php(again + size) == "2"  # the resumed job has left the new lock alone


def test_children_return_results_and_failures(app):
    app.php(
        """
        $one = durable('one', fn ($job) => $job->step('s', fn () => ['n' => 1]));
        $two = durable('two', fn () => 2, queue: Queue::getQueue());
        $bad = durable('bad', fn () => throw new DomainException('boom'), tries: 1);
        dispatch(durable('parent', function ($job) use ($one, $two, $bad) {
            $results = [$job->call('first', $one), $job->callAll('both', ['x' => $one, 'y' => $two])];
            try {
                $job->call('failing', $bad);
            } catch (JobQueue\\ChildFailed $e) {
                $results[] = str_contains($e->getMessage(), 'boom');
            }
            $job->step('announce', fn () => record('calling'));
            $results[] = $job->call('foreign', 'label.print', ['order' => 7], queue: Queue::getQueue() . 'py');
            record($results);
            record('finished');
        }));
        """
    )
    worker = app.start_worker()
    app.wait_for("calling")
    app.php(
        f"""
        while (! $job = {STORE}->reserve(Queue::getQueue() . 'py')) usleep(20_000);
        $job->done("$job->name {{$job->payload['order']}}");
        {STORE}->reserve(Queue::getQueue() . 'py');
        """
    )
    app.wait_for("finished")
    worker.terminate()
    worker.output()

    assert app.notes()[-2] == [{"n": 1}, {"x": {"n": 1}, "y": 2}, True, "label.print 7"]
    assert [app.notes().count(note) for note in ("one 1", "two 1", "bad 1")] == [2, 1, 1]
    assert reported(app) == ["DomainException"]


FLAKY = """
    dispatch(durable('a', function ($job) {
        $job->step('charge', fn () => record('charged'));
        $job->step('ship', fn () => throw_unless(is_file(storage_path('gate')), new DomainException()));
        record('shipped');
    }, tries: 2));
"""
DEAD = f"echo count({STORE}->jobs(Queue::getQueue(), 'dead'));"


def test_retries_keep_the_steps(app):
    dsn = f"sqlite:{app.storage}/queue.db"
    app.configure({"queue.connections.tested.dsn": dsn})
    app.php(FLAKY)
    app.work()
    app.artisan("queue:retry", "all")
    app.open_gate()
    app.work()

    assert app.notes() == ["a 1", "charged", "a 1", "a 1", "a failed: StepFailed", "a 1", "shipped"]
    assert app.failed_jobs() == [] and app.php(DEAD) == "0"


def test_row_and_dead_job_are_deleted_together(pool):
    pool.configure({"queue.connections.tested.dsn": f"sqlite:{pool.storage}/queue.db"})
    pool.php(FLAKY)
    pool.work()
    pool.php(f"{STORE}->retry(queue: Queue::getQueue());")
    pool.work()
    assert pool.failed_jobs() == ["StepFailed"]
    assert reported(pool) == ["DomainException", "DomainException"] * 2

    pool.artisan("queue:flush")

    assert pool.php(DEAD) == "0"


def test_misuse_and_timeouts_fail_clearly(app):
    app.php(
        """
        dispatch(durable('transaction', fn ($job) => DB::transaction(fn () => $job->step('s', fn () => record('ran'))), tries: 1));
        dispatch(durable('queue', fn ($job) => $job->call('c', 'label.print'), tries: 1));
        dispatch(durable('value', fn ($job) => $job->step('s', fn () => STDIN)->read(), tries: 3));
        dispatch(durable('timeout', fn ($job) => $job->waitFor('never', timeout: 0), tries: 3));
        """
    )
    work_until(app, "timeout failed: SignalTimedOut")

    assert "ran" not in app.notes() and "timeout 2" not in app.notes()
    assert "value failed: InvalidStepValue" in app.notes() and "value 2" not in app.notes()
    assert app.failed_jobs() == [
        "LogicException",
        "InvalidArgumentException",
        "InvalidStepValue",
        "SignalTimedOut",
    ]
    assert "transaction" in app.query("SELECT exception FROM failed_jobs")[0].splitlines()[0]


def test_application_tests_advance_time_and_send_signals(make_app):
    with make_app(DRIVER) as app:
        app.configure({"queue.connections.tested.dsn": "memory:"})
        app.php(
            rf"""
            DB::beginTransaction(); // as RefreshDatabase does
            app()->instance('db.transactions', new Illuminate\Foundation\Testing\DatabaseTransactionsManager(['sqlite']));
            DB::connection()->setTransactionManager(app('db.transactions'));
            $work = fn () => Artisan::call('queue:work --stop-when-empty --sleep=0');
            $child = durable('child', fn () => 'label');
            $job = durable('a', function ($job) use ($child) {{
                try {{
                    DB::transaction(fn () => $job->sleep('nested', 1));
                }} catch (LogicException) {{
                    $job->step('refused', fn () => record('refused'));
                }}
                $job->sleep('cool-off', new DateInterval('PT1H'));
                record([$job->waitFor('approved'), $job->call('label', $child)]);
            }});
            dispatch($job);
            $work();
            Queue::signal($job->jobId(), 'approved', true);
            $work();
            record('an hour later');
            JobQueue\Internal\QueueInternals::advanceTime({STORE}, 3600);
            $work();
            """
        )
        notes = [note for note in app.notes() if note != "a 1"]
        assert notes == ["refused", "an hour later", "child 1", [True, "label"]]


def test_saga_retries_each_step_before_it_compensates(app):
    app.redeliver_soon()
    app.php(
        """
        foreach (['once', 'reserve', 'charge', 'ship', 'killed'] as $order) {
            Fixtures\\SagaJob::dispatch($order);
        }
        """
    )
    app.supervise()

    def actions(order):
        return " ".join(action for name, action in app.notes() if name == order)

    error = "DomainException:refused:7"
    assert actions("once") == actions("killed") == "reserve reserve charge charge ship ship"
    assert actions("reserve") == f"reserve reserve reserve reserve:{error}"
    assert actions("charge") == f"reserve charge charge charge unreserve charge:{error}"
    assert actions("ship") == f"reserve charge ship ship ship refund unreserve ship:{error}"
    assert len(app.failed_jobs()) == 3


def test_retry_skips_a_compensated_job_and_keeps_its_record(app):
    app.php("array_map(Fixtures\\SagaJob::dispatch(...), ['ship', 'charge']);")
    app.php("dispatch(durable('a', fn ($job) => $job->step('s', fn () => 1 % 0), tries: 1));")
    app.supervise()

    assert app.start("queue:retry", "all").output(1).count("--step=NAME") == 2
    assert len(app.failed_jobs()) == 2


def test_job_compensates_after_its_deadline(app):
    app.php(
        """
        dispatch(durable('a', retryUntil: now()->addHour(), backoff: 0, body: function ($job) {
            try {
                $job->step('ship', function () {
                    record('ship');
                    Illuminate\\Support\\Carbon::setTestNow(now()->addDay());
                    throw new DomainException();
                });
            } catch (JobQueue\\StepFailed) {
                $job->step('refund', fn () => record('refund'));
            }
        }));
        """
    )
    app.work()

    assert [note for note in app.notes() if note != "a 1"] == ["ship", "refund"]


def test_fail_on_timeout_fails_the_step_instead_of_the_job(app):
    app.php(
        """
        dispatch(durable('a', failOnTimeout: true, body: function ($job) {
            try {
                $job->step('ship', fn () => record('ship') ?? sleep(600), timeout: 1);
            } catch (JobQueue\\StepFailed $e) {
                record($e->errorClass);
            }
        }));
        """
    )
    app.supervise()

    assert app.notes() == ["a 1", "ship", "a 1", "timed_out"]


def test_killed_step_does_not_keep_its_overlap_lock(app):
    """Nothing sees queue:work die, so there the lock has to expire (rule C18)."""
    app.redeliver_soon()
    app.configure({"app.lock_seconds": 2 if app.worker == DRIVER else 0})
    app.php(
        r"""
        $lock = new Illuminate\Queue\Middleware\WithoutOverlapping('order');
        $middleware = [$lock->expireAfter(config('app.lock_seconds'))];
        dispatch(durable('a', tries: 2, middleware: $middleware, body: function ($job) {
            try {
                $job->step('ship', fn () => record('ship') ?? crash());
            } catch (JobQueue\StepFailed) {
                record('refund');
            }
        }));
        """
    )
    app.supervise()

    assert [note for note in app.notes() if note[:2] != "a "] == ["ship", "ship", "refund"]


def test_steps_take_the_retry_settings_of_the_job_and_worker(app):
    app.use_database("sqlite")
    app.php(
        """
        $fail = fn () => DB::beginTransaction() ?? insert('uncommitted') ?? throw new DomainException();
        $body = fn ($job) => $job->step('s', $fail);
        dispatch(durable('own', fn ($job) => $job->step('s', $fail, tries: 4, backoff: 0), tries: 1));
        dispatch(durable('list', $body, backoff: [0, 600]));
        dispatch(durable('exceptions', $body, backoff: 0, maxExceptions: 5, retryUntil: now()->addHour()));
        dispatch(durable('worker', $body));
        """
    )
    app.work("--backoff=600")

    runs = [app.notes().count(f"{name} 1") for name in ("own", "list", "exceptions", "worker")]
    assert runs == [5, 2, 6, 1]  # StepFailed takes one more run
    assert app.entries() == []


def test_step_takes_a_list_as_the_workers_backoff(app):
    """WorkerOptions allows an array, which a subclass of queue:work may pass."""
    app.on_boot("Queue::looping(fn () => Queue::connection()->workerBackoff = [0, 600]);")
    app.php("dispatch(durable('a', fn ($job) => $job->step('s', fn () => throw new Exception())));")
    app.work()

    assert app.notes() == ["a 1", "a 1"]


def test_progress_renews_tries_and_timeout(app):
    app.php(
        """
        dispatch(durable('a', tries: 2, timeout: 600, body: function ($job) {
            foreach ([1, 2, 3] as $i) {
                $job->step('s', fn () => $i);
                throw_if(Cache::add("thrown $i", true, 600));
            }
            $usesAlarm = pcntl_alarm(0) && ! pcntl_alarm(100);
            $job->step('last', fn () => null);
            record($usesAlarm ? pcntl_alarm(0) > 100 : 'pool');
        }));
        """
    )
    app.work()

    assert app.notes() == ["a 1", "a 2", "a 2", "a 2", app.worker == DRIVER or "pool"]


def test_results_keep_their_types_and_messages_are_sent_once(app):
    app.on_boot("Event::listen(fn (Illuminate\\Mail\\Events\\MessageSent $e) => record('mailed'));")
    app.php(
        r"""
        $child = durable('child', fn () => now());
        dispatch(durable('a', function ($job) use ($child) {
            $user = $job->step('user', fn () => App\Models\User::create(['name' => 'Ann', 'email' => 'a', 'password' => 'x']));
            $values = $job->step('values', fn () => [App\Models\User::all(), collect([1]), JobQueue\State::Dead]);
            $forged = $job->step('forged', fn () => ['laravel:serialized' => 'x']);
            $job->step('delete', fn () => $user->delete());
            $job->step('mail', fn () => Mail::raw('text', fn ($mail) => $mail->to('a@example.com')));
            $job->step('one', fn () => dispatch(job('one')));
            $job->step('many', fn () => collect(['many'])->map(fn ($name) => dispatch(job($name))));
            record([$user->name, $values[0][0]->name, $values[1]->sum(), $values[2]->name, $forged, class_basename($job->call('c', $child))]);
            record('finished');
        }));
        """
    )
    work_until(app, "finished")

    assert ["Ann", "Ann", 1, "Dead", {"laravel:serialized": "x"}, "Carbon"] in app.notes()
    assert [app.notes().count(note) for note in ("mailed", "one 1", "many 1")] == [1, 1, 1]


def test_signals_join_transactions_and_calls_time_out(app):
    app.use_database("sqlite")
    app.php(
        """
        $job = durable('a', function ($job) {
            $seen = [$job->waitForAny(['approved', 'rejected'])];
            $seen[] = rescue(fn () => $job->waitForAny(['approved', 'rejected'], 0), 'no more');
            $seen[] = rescue(fn () => $job->call('c', job('late', delay: 600), within: 0.05), fn ($e) => $e->reason);
            record($seen);
            record('finished');
        });
        DB::beginTransaction();
        dispatch($job);
        DB::beginTransaction();
        Queue::signal($job->jobId(), 'approved');
        DB::rollBack();
        Queue::signal($job->jobId(), 'rejected', 1, key: 'event');
        DB::commit();
        Queue::signal($job->jobId(), 'rejected', 2, key: 'event');
        """
    )
    work_until(app, "finished")

    assert [["rejected", 1], "no more", "call_timed_out"] in app.notes()


def test_nothing_waits_without_a_worker(pool):
    pool.php(
        """
        $good = job('good', fn () => collect([2]));
        $bad = job('bad', fn ($job) => $job->fail('no'));
        $job = durable('a', fn ($job) => record([
            $job->step('s', fn ($step) => $step->checkpoint(1) ?? $step->cursor),
            $job->sleep('pause', 3600),
            rescue(fn () => $job->waitFor('go'), class_basename(...)),
            rescue(fn () => $job->step('f', fn () => DB::select('?')), fn ($e) => [$e->step, class_basename($e->errorClass), $e->getCode()]),
            rescue(fn () => $job->callAll('c', [$good, $bad]), fn ($e) => [$e->results[0]->sum(), $e->errors[1]]),
        ]));
        dispatch_sync(clone $job);
        Queue::fake();
        dispatch($job);
        Queue::pushed($job::class)->first()->handle();
        """
    )
    seen = [1, None, "SignalTimedOut", ["f", "QueryException", "HY000"], [2, "no"]]
    failed = "bad failed: ManuallyFailedException"
    assert pool.notes() == ["a 1", "good 1", "bad 1", failed, seen] * 2


@pytest.mark.parametrize(
    "environment, notes",
    [
        ("local", [False, "a 1", 7]),
        ("staging", ["LogicException", "a 1", "a failed: LogicException"]),
    ],
)
def test_other_drivers_run_steps_only_in_development(make_app, monkeypatch, environment, notes):
    monkeypatch.setenv("APP_ENV", environment)
    with make_app(STOCK) as app:
        app.extension = None
        app.php(
            """
            dispatch($job = durable('a', fn ($job) => record($job->step('s', fn ($step) => 7 + $step->failures))));
            record(rescue(fn () => Queue::signal($job->jobId(), 'go'), class_basename(...)));
            """
        )
        app.work()
        assert app.notes() == notes
