# SPDX-License-Identifier: MIT
"""Erasing a person's jobs, with their failed jobs, locks and batches (rules F9, F10)."""
import os
import subprocess
from pathlib import Path

import pytest
from application import POOL

JOB = """
class Notify implements Illuminate\\Contracts\\Queue\\ShouldQueue {
    use Illuminate\\Foundation\\Queue\\Queueable;
    public function __construct(public string $to, public array $labels = []) {}
    public function tags() { return $this->labels; }
    public function handle() { throw_if(str_contains($this->to, '@')); }
}
"""
FORGET = ["forget", "--state=any", "--force"]


@pytest.fixture
def app(pool):
    pool.on_boot(f"require '{Path(__file__).parent}/fixtures/erasure.php';")
    return pool


def fail_to_erase_outside(app, selection):
    dsn = app.config["queue.connections.tested"]["dsn"]
    command = [os.environ["JOBQUEUE_BIN"], *FORGET, selection, f"--dsn={dsn}"]
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 1
    return result.stdout


def test_an_erasure_deletes_the_rows_of_the_person_or_names_the_table(make_app):
    with make_app(POOL) as app:
        app.on_boot(JOB)
        app.php(
            """
            Bus::chain([new Notify('first', ['user:1']), new Notify('second'), new Notify('a@b')])->dispatch();
            Bus::chain([new Notify('first', ['user:1']), new Notify('ada@example.com.au', ['user:2'])])->dispatch();
            dispatch(new Notify('ada@example.com'));
            dispatch(new Notify('c@d'));
            """
        )
        app.work()
        assert "failed_jobs" in fail_to_erase_outside(app, "--tag=user:1")

        app.artisan("jobqueue", *FORGET, "--tag=user:1", "--dry-run")
        assert len(app.failed_jobs()) == 4
        for selection in "--tag=user:1", "--search=ada@example.com", "--arg=to=c@d":
            app.artisan("jobqueue", *FORGET, selection)
        [kept] = app.query("SELECT payload FROM failed_jobs")
        assert "ada@example.com.au" in kept


def test_an_erasure_releases_unique_locks(app):
    others = "EncryptedExport::dispatch('ada'); UniqueExport::dispatch('bob');"
    app.php("DB::statement('ALTER TABLE entries ADD id INTEGER');")
    missing_model = r"new Fixtures\Entry(['id' => 5])"
    app.php(f"UniqueExport::dispatch('ada', {missing_model})->delay(60); {others}")
    assert "3 skipped" in fail_to_erase_outside(app, "--tag=ada")
    app.artisan("jobqueue", *FORGET, "--tag=ada")
    app.php(f"UniqueExport::dispatch('ada'); {others}")
    app.work()
    assert sorted(app.notes()) == ["ada", "ada", "bob"]


def test_an_erasure_releases_the_lock_of_a_listener(app):
    raise_event = "Event::listen('joined', UniqueListener::class); event('joined', ['ada']);"
    app.php(raise_event)
    assert "1 skipped" in fail_to_erase_outside(app, "--arg=0=ada")
    app.artisan("jobqueue", *FORGET, "--arg=0=ada")
    app.php(raise_event)
    app.work()
    assert app.notes() == ["ada"]


def test_a_batch_finishes_without_its_erased_jobs(app):
    chain = "[new Export('ada'), new Export('ada')]"
    app.php(f"dispatch_batch([new Export('ada'), {chain}, new Export('bob')]);")
    assert "php artisan jobqueue forget" in fail_to_erase_outside(app, "--tag=ada")
    app.artisan("jobqueue", *FORGET, "--tag=ada", "--dry-run")
    app.artisan("jobqueue", *FORGET, "--arg=user=ada")
    app.work()
    assert app.notes() == ["bob", "then"]


def test_erasing_the_last_job_of_a_batch_reports_its_callbacks(app):
    app.php("dispatch_batch([new Export('ada')]);")
    output = app.start("jobqueue", *FORGET, "--tag=ada").output(1)
    [batch] = app.query("SELECT id FROM job_batches WHERE finished_at IS NOT NULL")
    assert batch in output and app.notes() == []


def test_erasing_a_cancelled_job_releases_its_lock_and_updates_its_batch(app):
    dispatch = "UniqueExport::dispatch('ada');"
    app.php(dispatch + "dispatch_batch([new Export('ada'), new Export('bob')]);")
    app.artisan("jobqueue", "cancel", "--tag=ada", "--force")
    fail_to_erase_outside(app, "--tag=ada")
    app.artisan("jobqueue", *FORGET, "--tag=ada")
    app.php(dispatch)
    app.work()
    assert sorted(app.notes()) == ["ada", "bob", "then"]


@pytest.mark.parametrize("people", [["ada", "bob"], ["bob", "ada"]])
def test_no_program_erases_a_chain_of_two_people(app, people):
    jobs = ", ".join(f"new Export('{person}')" for person in people)
    holder = app.php(f"echo Bus::chain([{jobs}])->dispatch();")
    for selection in "--tag=ada", "--arg=user=ada", "--search=ada":
        assert holder in fail_to_erase_outside(app, selection)
        assert holder in app.start("jobqueue", *FORGET, selection).output(1)
    app.work()
    assert app.notes() == people


@pytest.mark.parametrize("selection", ["--tag=ada", "--arg=user=ada"])
def test_the_jobs_in_and_after_a_chained_batch_are_erased_without_their_origin(app, selection):
    app.php(
        """
        $waiting = fn() => (new Cleanup())->onQueue('idle');
        foreach (['ada', 'bob'] as $user) {
            Bus::chain([new Export($user), Bus::batch([[new Cleanup(), new Cleanup()]]), $waiting()])->dispatch();
            Bus::chain([new Export($user), Bus::batch([$waiting()])->onQueue('idle')])->dispatch();
        }
        """
    )
    app.work()
    assert app.php("echo Queue::size('idle');") == "4"
    app.artisan("jobqueue", "forget", "--state=done", "--all", "--force")
    app.artisan("jobqueue", *FORGET, selection)
    assert app.php("echo Queue::size('idle');") == "2"


@pytest.mark.parametrize("selection", ["--tag=ada", "--arg=user=ada", "--search=ada"])
def test_the_rest_of_a_chain_is_erased_from_a_finished_batch(app, selection):
    for user in "ada", "bob":
        export = f"new Export('{user}')"
        app.php(f"Bus::chain([{export}, Bus::batch([new Cleanup()]), {export}])->dispatch();")
    app.work()
    fail_to_erase_outside(app, selection)
    assert "only an erasure" not in app.start("jobqueue", *FORGET, selection).output()
    rows = "".join(app.query("SELECT options FROM job_batches"))
    assert '"ada"' not in rows and '"bob"' in rows


@pytest.mark.parametrize(
    "selection", [r"--tag=Fixtures\Entry:7", "--arg=entry=7", "--arg=user=ada"]
)
def test_a_batch_whose_callback_matches_is_named_until_it_has_ended(app, selection):
    batch = app.php(
        r"""
        [$user, $entry] = ['ada', new Fixtures\Entry(['id' => 7])];
        echo Bus::batch([new Cleanup()])->then(static fn() => [$user, $entry])->dispatch()->id;
        """
    )
    assert batch in app.start("jobqueue", *FORGET, selection).output(1)
    app.php(f"Bus::findBatch('{batch}')->cancel();")
    app.artisan("jobqueue", *FORGET, selection)
    assert app.query("SELECT options FROM job_batches") == ["a:0:{}"]


@pytest.mark.parametrize("selection", ["--tag=ada", "--arg=user=ada"])
def test_a_job_that_is_added_to_a_batch_is_erased_with_the_one_that_added_it(app, selection):
    app.php("Bus::batch([new GrowingExport('ada'), new GrowingExport('bob')])->dispatch();")
    app.work()
    assert "2 forgotten" in app.artisan("jobqueue", *FORGET, selection)


def test_an_erasure_names_the_job_that_holds_a_later_member(app):
    holder = app.php(
        r"""
        $entry = new Fixtures\Entry(['id' => 3]);
        $closure = static fn() => $entry;
        $later = [new Export('ada', $entry), Bus::batch([[new Archive(2)]]), $closure];
        echo Bus::chain([new Archive(1), ...$later])->dispatch();
        """
    )
    for selection in "--tag=ada", "--arg=entry=2", r"--tag=Fixtures\Entry:3":
        assert holder in app.start("jobqueue", *FORGET, selection).output(1)


def test_an_erasure_selects_the_failed_jobs_of_another_driver(app):
    app.artisan("jobqueue", "migrate")
    app.php(
        "Queue::connection('database')->bulk([new Archive(1), new Archive(2), new Archive(3)]);"
    )
    app.artisan("queue:work", "database", "--stop-when-empty", "--sleep=0")
    for selection in r"--tag=Fixtures\Entry:1", "--arg=entry=2":
        app.artisan("jobqueue", *FORGET, selection)
    assert len(app.failed_jobs()) == 1


def test_a_failed_job_stays_if_its_chain_has_another_persons_job(app):
    app.php("Bus::chain([new Archive(1), new Archive(2)])->onConnection('database')->dispatch();")
    app.artisan("jobqueue", "migrate")
    app.artisan("queue:work", "database", "--stop-when-empty", "--sleep=0")
    for selection in r"--tag=Fixtures\Entry:1", "--arg=entry=2":
        assert "queue:forget" in app.start("jobqueue", *FORGET, selection).output(1)
    assert len(app.failed_jobs()) == 1


def test_a_chain_from_another_driver_is_examined_too(app):
    holder = app.php(
        """
        Bus::chain([new Export('ada'), new Export('bob')])->onConnection('database')->dispatch();
        echo Queue::pushRaw(Queue::connection('database')->pop()->getRawBody());
        """
    )
    assert holder in app.start("jobqueue", *FORGET, "--tag=ada").output(1)


def test_an_erasure_names_another_store_that_has_matches(app):
    other = {"driver": "jobqueue", "dsn": f"sqlite:{app.storage}/other.db"}
    app.configure({"queue.connections.other": other})
    app.php("Export::dispatch('ada'); Export::dispatch('ada')->onConnection('other');")
    assert "--connection=other" in app.start("jobqueue", *FORGET, "--tag=ada").output(1)
    app.artisan("jobqueue", *FORGET, "--tag=ada", "--connection=other")
    app.php(
        "Bus::chain([new Export('bob'), new Export('ada')])->onConnection('other')->dispatch();"
    )
    assert "--connection=other" in app.start("jobqueue", *FORGET, "--tag=ada").output(1)


def test_an_erasure_fails_without_a_store(app):
    app.configure({"queue.connections.tested.dsn": f"sqlite:{app.storage}/missing.db"})
    assert "there is no store" in app.start("jobqueue", *FORGET, "--tag=ada").output(1)
