# SPDX-License-Identifier: MIT
"""Undos in Laravel jobs, and middleware that does not call a job whose steps have begun."""
import re

import pytest
from application import DRIVER, POOL, wait_until

STORE = "Queue::connection()->native()"
ID = "file_get_contents(storage_path('id'))"
MIDDLEWARE = r"Illuminate\Queue\Middleware"
THROW = "throw new DomainException('no')"
WAIT = "$job->waitFor('go')"
NOT_RETRYABLE = r"throw new Fixtures\Declined('no')"
DONT_RETRY = r"""app()->singleton(Illuminate\Contracts\Debug\ExceptionHandler::class,
    Fixtures\DontRetryHandler::class)"""
WRAP = """try { $job->waitFor('go', timeout: 0); }
    catch (Exception $e) { throw new DomainException('no', 0, $e); }"""
SIGNAL = f"Queue::signal({ID}, 'go');"
CANCEL = f"{STORE}->cancel({ID});"
UNDONE = "+a +b -b -a JobUndone"
CANCELLED = "+a +b -b -a"


@pytest.fixture(params=[DRIVER, POOL])
def app(request, make_app):
    with make_app(request.param) as app:
        yield app


def saga(body, properties="tries: 1"):
    closure = f"function ($job) {{ {body}; }}"
    return rf"durable('saga', {closure}, class: Fixtures\UndoJob::class, {properties})"


def story(app):
    """The steps, the undos, and the class of each exception that failed() has received."""
    notes = [note for note in app.notes() if note.startswith(("+", "-", "saga failed"))]
    return " ".join(note.removeprefix("saga failed: ") for note in notes)


def reason(app):
    return app.php(f"echo {STORE}->find({ID})?->reason;")


GIVING_UP = {
    "step": (f"$job->book('c', fn () => {THROW})", "+c -c "),
    "wait": ("$job->waitFor('go', timeout: 0)", ""),
    "fail": ("$job->fail('no')", ""),
    "not retryable": (NOT_RETRYABLE, ""),
    "dontRetry": (f"{DONT_RETRY}; {THROW}", ""),
    "wrapped": (WRAP, ""),
    "fail and throw": (f"$job->fail('no'); {THROW}", ""),
    "in transaction": ("DB::transaction(fn () => $job->fail())", ""),
    "in step": ("$job->book('c', fn () => DB::transaction(fn () => $job->fail()))", "+c -c "),
}


@pytest.mark.parametrize("how", GIVING_UP)
def test_failure_is_reported_once_after_the_undos(app, how):
    body, last = GIVING_UP[how]
    app.php(
        f"""$job = {saga(body, "tries: 1, maxExceptions: 1")};
        Bus::batch([[$job, job('next')]])->dispatch();"""
    )
    app.work()
    assert story(app) == f"+a +b {last}-b -a JobUndone"
    assert app.events().count("JobFailed") == 1 and app.failed_jobs() == ["JobUndone"]
    assert app.query("SELECT failed_jobs FROM job_batches") == [1] and "next 1" not in app.notes()


def test_unique_lock_and_chain_wait_for_the_undos(app):
    undo = "fn () => record('-locks:' . DB::table('cache_locks')->count())"
    body = f"$job->step('c', fn () => 1, undo: {undo}); $job->fail()"
    app.php(
        rf"""$job = {saga(body)};
        (new Illuminate\Bus\UniqueLock(Cache::store()))->acquire($job);
        Bus::chain([$job, job('next')])->catch(fn () => record('-catch'))->dispatch();"""
    )
    app.work()
    assert story(app) == "+a +b -locks:1 -b -a -catch JobUndone"
    assert app.query("SELECT key FROM cache_locks") == []


@pytest.mark.parametrize(
    "bug, error",
    [(THROW, "DomainException"), ("DB::beginTransaction()", "UncommittedTransaction")],
)
def test_bug_undoes_nothing_until_the_dead_job_is_cancelled(app, bug, error):
    app.php(f"dispatch({saga(bug)});")
    app.work()
    assert story(app) == f"+a +b {error}"
    app.php(CANCEL)
    app.work()
    assert story(app) == f"+a +b {error} -b -a"
    assert (reason(app), app.failed_jobs()) == ("cancelled", [])


@pytest.mark.parametrize(
    "body", [WAIT, "$job->release(600)", CANCEL + THROW, CANCEL + "$job->fail()"]
)
def test_cancelled_job_is_undone_and_gets_no_row(app, body):
    app.php(f"dispatch({saga(body)});")
    app.work()
    if CANCEL not in body:
        app.php(CANCEL)
        app.work()
    assert (story(app), reason(app), app.failed_jobs()) == (CANCELLED, "cancelled", [])


def test_hard_cancellation_undoes_the_running_step(make_app):
    with make_app(POOL) as app:
        app.php(f"""dispatch({saga("$job->book('c', wait_for_gate(...))")});""")
        worker = app.start_worker("--stop-when-empty")
        app.wait_for("+c")
        app.php(f"{STORE}->cancel({ID}, hard: true);")
        worker.output()
        assert (story(app), app.failed_jobs()) == ("+a +b +c -c -b -a", [])


@pytest.mark.parametrize("fault", ["crash", "wait_for_gate"])
def test_interrupted_step_with_one_try_is_undone(app, fault):
    app.redeliver_soon()
    app.php(f"""dispatch({saga(f"$job->book('c', {fault}(...))", "tries: 1, timeout: 2")});""")
    app.supervise()
    assert story(app) == "+a +b +c -c -b -a JobUndone"


def test_retry_continues_the_undos_and_then_begins_again(app):
    app.php(f"Cache::forever('broken a', 1); Bus::batch([{saga('$job->fail()')}])->dispatch();")
    app.work()
    id = app.php(f"Cache::forget('broken a'); echo {ID};")
    for _ in range(2):
        app.artisan("queue:retry", "all")
        app.work()
    assert story(app) == f"+a +b -b UndoFailed -a JobUndone {UNDONE}"
    assert (app.storage / "id").read_text() == id


def test_failed_undo_of_a_cancelled_job_is_a_failure(app):
    app.php(f"Cache::forever('broken a', 1); dispatch({saga(CANCEL + WAIT)});")
    app.work()
    assert (story(app), app.failed_jobs()) == ("+a +b -b UndoFailed", ["UndoFailed"])


def test_deadline_limits_neither_giving_up_nor_undos(app):
    undo = f"fn ($step) => $step->failures ? record('-c') : {THROW}"
    body = f"$job->step('c', fn () => 1, undo: {undo}); {WAIT}; $job->fail()"
    app.php(f"dispatch({saga(body, 'retryUntil: time() + 600')});")
    app.work()
    app.on_boot("Date::setTestNow(now()->addDay());")
    app.php(SIGNAL)
    app.work()
    assert story(app) == "+a +b -c -b -a JobUndone"


@pytest.mark.parametrize("end", ["null", "$job->delete()"])
def test_job_that_returns_before_its_steps_does_not_succeed(app, end):
    app.php(
        f"""Bus::chain([durable('saga', function ($job) {{
            if ($job->isUndoing()) return {end};
            $job->step('a', $job->fail(...), undo: fn () => record('-a'));
        }}), job('next')])->dispatch();"""
    )
    app.work()
    assert story(app) == "UndoFailed" and "next 1" not in app.notes()


@pytest.mark.parametrize("dispatch", ["dispatch", "dispatchSync"])
@pytest.mark.parametrize("encrypted", ["true", "false"])
def test_undos_get_keys_and_results_after_the_model_is_deleted(app, dispatch, encrypted):
    user = r"App\Models\User::create(['name' => '', 'email' => '', 'password' => ''])"
    app.php(rf"rescue(fn () => Fixtures\UndoValuesJob::{dispatch}({user}, {encrypted}));")
    app.supervise()
    assert app.notes()[-3:] == [[{"good": ["child"]}], ["child"], [True, "secret"]]


def test_commit_ends_the_undos(app):
    app.php(f"""dispatch({saga("$job->commit(); $job->book('c'); $job->fail()")});""")
    app.work()
    assert story(app) == "+a +b +c -c JobUndone"


@pytest.mark.parametrize(
    "body, expected",
    [
        (WAIT, "-b -a SignalTimedOut"),
        ("$job->fail()", "manually -b -a"),
        (THROW, "DomainException"),
        (NOT_RETRYABLE, "-b -a Declined"),
        (WRAP, "-b -a DomainException"),
        (f"$job->commit(); $job->book('c', fn () => {THROW})", "+c -c StepFailed"),
        (f"Cache::forever('broken b', 1); {WAIT}", "SignalTimedOut"),
    ],
)
def test_undos_run_in_place_without_a_worker(make_app, body, expected):
    with make_app(DRIVER) as app:
        app.php(f"$job = {saga(body)};\nrescue(fn () => dispatch_sync($job));")
        assert story(app) == f"+a +b {expected}"


def test_fail_on_exception_gives_up_and_the_log_names_the_undos(app):
    properties = r"middleware: [Fixtures\FailOnDomainException::class]"
    app.php(f"dispatch({saga(THROW, properties)});")
    app.work()
    assert story(app) == UNDONE
    assert re.findall(r'step "(.)" was undone', app.log()) == ["b", "a"]


def test_middleware_cannot_catch_the_exception_of_a_job_that_gives_up(app):
    properties = rf"middleware: [new {MIDDLEWARE}\ThrottlesExceptions(1)]"
    app.php(f"dispatch({saga(GIVING_UP['wait'][0], properties)});")
    app.work()
    assert story(app) == UNDONE


@pytest.mark.parametrize("mode", ["dontRelease()", "releaseAfter(0)"])
@pytest.mark.parametrize("wake, expected", [(SIGNAL, "+a +b +c"), (CANCEL, CANCELLED)])
def test_job_waits_for_a_lock_that_is_taken(app, mode, wake, expected):
    middleware = rf"(new {MIDDLEWARE}\WithoutOverlapping('k'))->shared()->{mode}"
    lock = f"Cache::lock({middleware}->getLockKey(null))"
    body = f"{WAIT}; $job->book('c')"
    app.php(f"dispatch({saga(body, f'tries: 1, middleware: [{middleware}]')});")
    app.work()
    app.php(f"{lock}->get(); {wake}")
    app.start_worker()
    wait_until(lambda: app.events().count("JobProcessed") >= 3, "two postponed runs")
    assert story(app) == "+a +b"
    app.php(f"{lock}->forceRelease();")
    wait_until(lambda: story(app) == expected, expected)


@pytest.mark.parametrize("action", ["skip", "delete"])
def test_job_that_is_skipped_for_an_hour_is_undone(app, action):
    properties = rf"tries: 1, middleware: ['Fixtures\GateMiddleware:{action}']"
    app.php(f"dispatch({saga(WAIT, properties)});")
    app.work()
    app.open_gate()
    app.php(SIGNAL)
    app.work()
    assert story(app) == "+a +b"
    app.on_boot("Date::setTestNow(now()->addHour());")
    app.supervise()
    assert story(app) == UNDONE


@pytest.mark.parametrize(
    "commit, expected", [("", UNDONE), ("$job->commit();", "+a +b ManuallyFailedException")]
)
def test_cancelled_batch_fails_a_begun_job_and_drops_a_new_one(app, commit, expected):
    properties = rf"middleware: [new {MIDDLEWARE}\SkipIfBatchCancelled]"
    job = saga(f"{commit} $job->batch()->cancel(); {WAIT}", properties)
    app.php(f"$job = {job}; Bus::batch([$job, clone $job])->dispatch();")
    app.work()
    app.php(SIGNAL)
    app.work()
    assert story(app) == expected and app.php("echo Queue::size();") == "0"
    [error] = app.query("SELECT exception FROM failed_jobs")
    assert "SkipIfBatchCancelled skipped the job" in error


@pytest.mark.parametrize("fallback, expected", [("", ""), ("$job->book('d');", " +d")])
def test_caught_failure_undoes_its_own_step(app, fallback, expected):
    body = rf"try {{ {GIVING_UP['step'][0]}; }} catch (JobQueue\StepException) {{ {fallback} }}"
    app.php(f"$job = {saga(body)};\ndispatch_sync($job);")
    app.php(f"$job = {saga(body)};\nBus::chain([$job, job('next')])->dispatch();")
    app.work()
    assert story(app) == " ".join([f"+a +b +c -c{expected}"] * 2)
    assert app.notes().count("next 1") == 1
