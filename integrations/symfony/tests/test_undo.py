# SPDX-License-Identifier: MIT
"""Undos in message handlers, under messenger:consume and jobqueue:work, and without a worker."""
import pytest
from symfony_app import POOL, TRANSPORT, php_string, wait_until

STORE = "$this->transports->get('async')->store"
BOOK = "$this->book('a'); $this->book('b');"
THROW = "throw new Exception\\UnrecoverableMessageHandlingException('no')"
BUG = "throw new DomainException('no')"
FAIL = "$this->steps->fail('no')"
CANCEL = f"{STORE}->cancel($this->steps->job()->id);"
NOTE_FAILURES = """$this->events->addListener(Event\\WorkerMessageFailedEvent::class,
    fn () => $this->note('failed'))"""

GIVING_UP = {
    "step": (f"$this->book('c', fn () => {THROW})", "+c -c -b -a"),
    "wait": ("$this->steps->waitFor('go', timeout: 0)", "-b -a"),
    "fail": (FAIL, "-b -a"),
    "unrecoverable": (THROW, "-b -a"),
    "not retryable": (
        "throw new class extends DomainException implements JobQueue\\NotRetryable {}",
        "-b -a",
    ),
    "wrapped": (
        """try { $this->steps->waitFor('go', timeout: 0); }
        catch (Throwable $e) { throw new DomainException('no', 0, $e); }""",
        "-b -a",
    ),
    "caught": (f"try {{ {FAIL}; }} catch (Throwable) {{}}", "-b -a"),
    "in step": (
        f"$this->book('c', fn () => $this->db->transactional(fn () => {FAIL}))",
        "+c -c -b -a",
    ),
    "commit": (f"$this->steps->commit(); $this->book('c'); {FAIL}", "+c -c"),
}


@pytest.fixture(params=[TRANSPORT, POOL])
def app(make_app, request):
    with make_app(request.param) as app:
        app.env["TEST_FAILURE_DSN"] = "doctrine://messages?queue_name=failed"
        yield app


def work(app, transport="async"):
    """Returns all steps, undos and failure events so far."""
    app.work_until_empty(transport, on_boot=NOTE_FAILURES)
    return " ".join(app.notes())


def retry(app):
    [id] = app.failed_ids()
    app.console("messenger:failed:retry", "--force", id).output()


@pytest.mark.parametrize("how", GIVING_UP)
def test_failure_is_reported_once_after_the_undos(app, how):
    code, expected = GIVING_UP[how]
    app.send(BOOK + code, to="first")  # which has no retries
    assert work(app, "first") == f"+a +b {expected} failed"
    assert app.count("second") == 1 and app.events("Handled") == []


@pytest.mark.parametrize(
    "code, expected", [*GIVING_UP.values(), (f"$this->book('c'); {BUG}", "+c")]
)
def test_undos_run_in_place_without_a_worker(make_app, code, expected):
    with make_app(TRANSPORT) as app:
        app.run(
            f"""try {{
                $this->bus->dispatch(new Run({php_string(BOOK + code)}), [new Stamp\\TransportNamesStamp('sync')]);
            }} catch (Exception\\HandlerFailedException) {{ $this->note('failed'); }}"""
        )
        assert " ".join(app.notes()) == f"+a +b {expected} failed"


def test_resumed_handler_gives_up_before_its_first_step_and_logs_its_undos(app):
    check = f"if (!$this->first() && !$this->steps->isUndoing()) {THROW};"
    app.send(f"{check} {BOOK} $this->steps->call('child', new Run(''))")
    worker = app.work("async", "-vv")
    wait_until(lambda: 'step "a" was undone' in worker.log.read_text())
    assert app.notes() == ["+a", "+b", "-b", "-a"]


def test_fail_without_undos_is_not_retried(app):
    app.send(f"$this->steps->step('s', fn () => $this->note('ran') ?? {FAIL})")
    assert work(app) == "ran failed"


def test_bug_undoes_nothing_until_the_dead_job_is_cancelled(app):
    [id] = app.send(BOOK + "$this->db->transactional(fn () => $this->book('c'))")
    assert work(app) == "+a +b failed"
    app.run(f"{STORE}->cancel('{id}')")
    assert work(app) == "+a +b failed -b -a"
    assert app.dead_reasons() == ["cancelled"] and app.events("Handled") == []


@pytest.mark.parametrize("end", [BUG, THROW, "$this->steps->waitFor('go')"])
def test_cancelled_message_is_undone_and_not_sent_to_the_failure_transport(app, end):
    app.send(BOOK + CANCEL + end)
    assert work(app) == "+a +b -b -a failed"
    assert (app.dead_reasons(), app.failed_ids()) == (["cancelled"], [])


def test_hard_cancellation_undoes_the_running_step(make_app):
    with make_app(POOL) as app:
        [id] = app.send("$this->book('a', $this->await(...))", to="first")
        worker = app.work("first", "--stop-when-empty", on_boot=NOTE_FAILURES)
        wait_until(app.notes)
        app.run(f"{STORE}->cancel('{id}', hard: true)")
        worker.output()
        assert app.notes() == ["+a", "-a", "failed"] and app.count("second") == 0


def test_failed_undo_of_a_cancelled_message_is_a_failure(app):
    (app.directory / "broken-a").touch()
    app.send(BOOK + CANCEL + THROW)
    assert work(app) == "+a +b -b failed"
    assert app.dead_reasons() == ["undo_failed"] and len(app.failed_ids()) == 1


@pytest.mark.parametrize("failure_transport", ["jobqueue", "doctrine"])
def test_retry_continues_the_undos_and_then_begins_again(app, failure_transport):
    if failure_transport == "jobqueue":
        app.configure(redeliver_timeout=3600)
    (app.directory / "broken-a").touch()
    [id] = app.send(f"{BOOK} $this->first() ? {FAIL} : $this->note($this->steps->job()->id)")
    work(app)
    (app.directory / "broken-a").unlink()
    retry(app)
    work(app)
    retry(app)
    assert work(app) == f"+a +b -b failed -a failed +a +b {id}"


def test_handler_that_returns_before_its_undos_fails_and_is_not_skipped_later(app):
    app.send(f"if ($this->steps->isUndoing() && $this->first()) return; {BOOK} {FAIL}")
    assert work(app) == "+a +b failed"
    retry(app)
    assert work(app) == "+a +b failed -b -a failed"


def test_retry_of_another_handler_completes_the_message(app):
    other = "if ($this->first()) throw new DomainException()"
    app.run(f"$this->bus->dispatch(new Run({php_string(BOOK)}, {php_string(other)}))")
    assert work(app) == "+a +b failed"
    assert len(app.events("Handled")) == 1 and app.dead_reasons() == []


def test_undos_get_keys_results_and_retries(app):
    app.send(
        f"""[$good, $bad] = [new Run('return (object) ["n" => 1]'), new Run({php_string(THROW)})];
        $this->steps->step('key', fn ($step) => (object) ['key' => $step->key],
            undo: fn ($step) => $this->note($step->result->key === $step->key));
        $this->steps->call('one', $good,
            undo: fn ($step) => $step->failures < 2 ? throw new DomainException() : $this->note($step->result));
        $this->steps->callAll('all', compact('good', 'bad'), undo: fn ($step) => $this->note($step->result))"""
    )
    app.work("async")
    wait_until(lambda: len(app.events("Failed")) == 2)
    assert app.notes() == [{"good": {"n": 1}}, {"n": 1}, True]


@pytest.mark.parametrize("fallback, expected", [("", ""), ("$this->book('d');", " +d")])
def test_caught_failure_undoes_its_own_step(app, fallback, expected):
    step = GIVING_UP["step"][0]
    app.send(rf"{BOOK} try {{ {step}; }} catch (\JobQueue\StepException) {{ {fallback} }}")
    assert work(app) == f"+a +b +c -c{expected}"
    assert len(app.events("Handled")) == 1
