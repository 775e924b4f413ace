# SPDX-License-Identifier: MIT
"""Queue::cancel() and Queue::reschedule() (rule F17)."""
import re
from pathlib import Path

import pytest
from application import DRIVER
from test_deleting import JOBS, locks
from test_holds import DEDUPLICATED, OUTAGE, use_redis
from test_new_application import app as new_app  # noqa: F401

GUIDE = Path(__file__).resolve().parents[3] / "doc/frameworks/laravel-jobs.md"

# due($id) is the number of minutes until a waiting job is due, or why it is dead.
HELPERS = r"""
class Identified extends Fixtures\TestJob { use JobQueue\Laravel\HasJobId; }
class Locked extends Identified implements Illuminate\Contracts\Queue\ShouldBeUnique {}
#[JobQueue\Laravel\Attributes\Unique] class Keyed extends Identified {}
function due($id) {
    $job = Queue::native()->find($id);
    return $job?->reason ?? ($job ? round(($job->availableAt->getTimestamp() - time()) / 60) : null);
}
"""
STORES = [pytest.param("beside", marks=pytest.mark.smoke), "sqlite", "postgres", "mariadb", "redis"]
on_every_store = pytest.mark.parametrize("store", STORES)
on_redis = pytest.mark.parametrize("store", ["redis"])


@pytest.fixture
def app(make_app, store):
    """Its store is Redis, the application's database, or the file beside its SQLite database."""
    with make_app(DRIVER) as app:
        if store == "redis":
            use_redis(app)
        elif store == "beside":
            app.configure({"queue.connections.tested.dsn": None})
        else:
            app.use_database(store)
            if store == "sqlite":
                app.artisan("migrate")
        app.on_boot(HELPERS + JOBS + DEDUPLICATED)
        yield app


@on_every_store
def test_the_result_says_whether_it_was_too_late(app):
    app.php(
        """$id = Queue::later(60, job('a'));
        record([Queue::reschedule($id, at: now()->addHours(2)), due($id)]);
        record([Queue::reschedule($id, now()->addHour()), due($id)]);
        record([Queue::reschedule($id, 600), Queue::reschedule($id, priority: 9), due($id)]);
        record([Queue::cancel($id), due($id), Queue::cancel($id), Queue::reschedule($id, 0)]);
        record([Queue::cancel(null), Queue::cancel(7), Queue::reschedule('unknown', 0)]);

        $id = Queue::push(job('b'));
        $running = Queue::pop();
        record([Queue::reschedule($id, 60), Queue::cancel($id)]);"""
    )
    assert app.notes() == [
        [True, 120],
        [True, 60],
        [True, True, 10],
        [True, "cancelled", False, False],
        [False, False, False],
        [False, True],
    ]


@on_every_store
@pytest.mark.parametrize(
    "dispatch",
    [
        "$id = Queue::later(60, job('a'))",
        "$id = Queue::later(60, job('a')->afterCommit())",
        "Queue::bulk([$job = job('a', class: 'Identified', delay: 60)]); $id = $job->jobId()",
    ],
    ids=["later", "afterCommit", "bulk"],
)
def test_a_transaction_changes_the_jobs_that_it_has_dispatched(app, dispatch):
    app.php(
        f"""DB::beginTransaction();
        {dispatch};
        $moved = $id;
        record(DB::transaction(fn () => Queue::reschedule($moved, 3600)));
        {dispatch};
        record([Queue::cancel($id), Queue::cancel($id), Queue::reschedule($id, 0)]);
        DB::commit();
        record([due($moved), due($id)]);"""
    )
    assert app.notes() == [True, [True, False, False], [60, "cancelled"]]


@on_every_store
@pytest.mark.parametrize("end", ["commit", "rollBack"])
def test_a_change_of_an_earlier_job_joins_no_transaction(app, store, end):
    app.php(
        f"""$ids = DB::transaction(fn () => array_map(fn ($n) => Queue::later(60, job($n)), range('a', 'c')));
        Queue::cancel($ids[2]);
        DB::beginTransaction();
        Queue::later(60, job('replacement'));
        record([Queue::reschedule($ids[0], 3600), Queue::cancel($ids[1]), Queue::reschedule($ids[2], 0)]);
        DB::{end}();
        record([due($ids[0]), due($ids[1])]);"""
    )
    was_discarded = store == "sqlite" and end == "rollBack"
    assert app.notes() == [[True, True, False], [1, 1] if was_discarded else [60, "cancelled"]]


@on_every_store
@pytest.mark.parametrize("kind", ["Keyed", "Locked"])
@pytest.mark.parametrize("is_committed", [True, False], ids=["earlier job", "own job"])
def test_replacing_a_unique_job_in_a_transaction_works_or_is_refused(
    app, store, kind, is_committed
):
    first = f"dispatch($job = job('old', class: '{kind}'))->delay(60);"
    app.php(
        f"""{first if is_committed else ""}
        DB::beginTransaction();
        {"" if is_committed else first}
        try {{
            Queue::cancel($job->jobId());
            dispatch(job('new', class: '{kind}'));
        }} catch (LogicException) {{
            record('refused');
        }}
        DB::commit();"""
    )
    app.work()
    must_wait = store == "sqlite" or not (is_committed or store == "redis")
    assert app.notes() == (["refused"] if must_wait else ["new 1"])


@pytest.mark.parametrize("store", ["beside"])
def test_a_change_that_comes_too_late_after_the_commit_is_logged(app):
    app.php(
        """DB::transaction(function () {
            $id = Queue::push(job('a'));
            DB::afterCommit(fn () => Queue::pop()->delete());
            Queue::cancel($id);
        });"""
    )
    assert "was not cancelled after the commit" in app.log()


@on_redis
@pytest.mark.parametrize("end", ["commit", "rollBack"])
@pytest.mark.parametrize("kind", ["Once", "Latest"])
@pytest.mark.parametrize("cancel", ["Queue::cancel", "Queue::native()->cancel"])
def test_a_release_does_not_repeat_the_dispatch_of_a_cancelled_job(app, cancel, kind, end):
    app.php(
        f"""Queue::later(60, job('a', class: '{kind}'));
        DB::beginTransaction();
        {cancel}(Queue::push(job('b', class: '{kind}')));
        DB::{end}();
        record(Queue::size());"""
    )
    assert app.notes() == [0]


@on_redis
def test_a_release_keeps_a_new_time_that_equals_the_hold(app):
    app.php(
        """DB::beginTransaction();
        [$id, $other] = [Queue::push(job('a')), Queue::push(job('b'))];
        $holdEnd = Queue::native()->find($id)->availableAt;
        Queue::reschedule($id, 1000);
        Queue::reschedule($id, at: $holdEnd);
        DB::commit();
        record([due($id), due($other)]);"""
    )
    assert app.notes() == [[5, 0]]


@on_redis
@pytest.mark.parametrize("change, expected", [("3600", [60, 0]), ("priority: 9", [2, 9])])
def test_a_repeated_dispatch_does_not_undo_a_rescheduling(app, change, expected):
    app.php(
        f"""DB::beginTransaction();
        foreach ([0, 120] as $delay) $id = Queue::later($delay, job('a', class: 'Prompt'));
        Queue::reschedule($id, {change});
        DB::commit();
        record([due($id), Queue::native()->find($id)->priority]);"""
    )
    assert app.notes() == [expected]


@on_redis
def test_a_priority_keeps_the_hold_until_the_commit(app):
    app.php(
        """DB::beginTransaction();
        Queue::reschedule($id = Queue::push(job('a')), priority: 9);
        record(due($id));
        DB::commit();
        record([due($id), Queue::native()->find($id)->priority]);"""
    )
    assert app.notes() == [5, [0, 9]]


@on_redis
def test_an_outage_throws(app):
    app.configure(OUTAGE)
    app.php("try { Queue::cancel('a'); } catch (JobQueue\\StoreException) { record('thrown'); }")
    assert app.notes() == ["thrown"]


@pytest.mark.parametrize("store", ["beside"])
def test_a_unique_job_can_be_dispatched_again_at_once(app):
    app.php(
        """Event::listen(fn (Illuminate\\Queue\\Events\\JobQueued $event) => record($event->id));
        UniqueExport::dispatch('ada')->delay(60);"""
    )
    [first] = app.notes()
    app.php(
        f"""Queue::cancel('{first}');
        UniqueExport::dispatch('ada')->delay(60);
        Queue::cancel('{first}');
        record(Queue::size());"""
    )
    app.artisan("jobqueue:work", "--stop-when-empty")
    assert (app.notes()[1:], locks(app)) == ([1], 1)


@pytest.mark.parametrize("store", ["beside"])
def test_a_rollback_does_not_restore_the_lock_in_a_database_cache(app):
    app.php(
        """dispatch($job = job('old', class: 'Locked'))->delay(60);
        DB::beginTransaction();
        DB::transaction(fn () => Queue::cancel($job->jobId()));
        DB::rollBack();
        dispatch(job('new', class: 'Locked'));"""
    )
    app.work()
    assert app.notes() == ["new 1"]


@pytest.mark.parametrize("store", ["beside"])
def test_the_fake_releases_the_lock_of_a_cancelled_job(app):
    app.php(
        """Queue::fake();
        dispatch($job = job('old', class: 'Locked'));
        Queue::cancel($job->jobId());
        dispatch(job('new', class: 'Locked'));
        Queue::cancel($job->jobId());
        dispatch(job('duplicate', class: 'Locked'));
        record(Queue::pushed('Locked')->count());"""
    )
    assert app.notes() == [2]


@pytest.mark.parametrize("base", [r"Mail\Mailable", r"Notifications\Notification"])
def test_an_object_that_laravel_wraps_in_a_job_has_no_id(pool, base):
    code = rf"""$wrapped = new class extends Illuminate\{base} {{ use JobQueue\Laravel\HasJobId; }};
        try {{ $wrapped->jobId(); }} catch (LogicException $e) {{ echo $e->getMessage(); }}"""
    assert "Dispatch a job with HasJobId that sends it" in pool.php(code)


@pytest.mark.parametrize("store", ["beside"])
def test_a_job_id_gives_a_job_no_further_tries(app):
    app.php("dispatch(job('a', fn () => throw new DomainException, class: 'Identified'));")
    app.work()
    assert app.notes() == ["a 1", "a failed: DomainException"]


@pytest.mark.parametrize("store", ["beside"])
def test_a_failover_uses_its_jobqueue_connection(app):
    failover = {"driver": "failover", "connections": ["tested", "sync"]}
    app.configure({"queue.connections.failover": failover, "queue.default": "failover"})
    app.php("record(Queue::cancel(Queue::later(60, job('a'))));")
    assert app.notes() == [True]


@pytest.mark.parametrize("has_extension", [True, False], ids=["sync", "no extension"])
def test_another_driver_warns_in_development(new_app, monkeypatch, has_extension):  # noqa: F811
    new_app.artisan("jobqueue:install")
    if has_extension:
        monkeypatch.setenv("QUEUE_CONNECTION", "sync")
    else:
        new_app.extension = None
    new_app.php(
        """$id = (string) Queue::later(60, job('a'));
        record([Queue::reschedule(null, 5), Queue::reschedule($id, 5), Queue::cancel($id)]);"""
    )
    assert new_app.notes()[-1] == [False, False, False]
    assert re.findall(r"was not (\w+)", new_app.log()) == ["rescheduled", "cancelled"]


def test_another_driver_throws_in_production(pool, monkeypatch):
    monkeypatch.setenv("APP_ENV", "production")
    pool.configure({"queue.default": "sync"})
    code = "try { Queue::cancel('a'); } catch (LogicException $e) { echo $e->getMessage(); }"
    assert pool.php(code) == "The job [a] was not cancelled: [sync] is not a jobqueue connection."


MIGRATION = """<?php return new class extends Illuminate\\Database\\Migrations\\Migration {
    public function up(): void {
        Schema::create('appointments', function ($table) {
            $table->id();
            $table->dateTime('starts_at');
            $table->string('reminder_id')->nullable();
            $table->timestamps();
        });
    }
};"""
# The skeleton's autoloader points to the original, and not to the test's copy.
BOOTSTRAP = r"""<?php $loader = require 'vendor/autoload.php';
    $loader->setPsr4('App\\', __DIR__.'/app');
    $loader->setPsr4('Tests\\', __DIR__.'/tests');
    $_ENV['APP_BASE_PATH'] = __DIR__;"""
WITHOUT_FAKE = r"""<?php
class UnfakedTest extends Tests\TestCase {
    use Illuminate\Foundation\Testing\RefreshDatabase;

    public function test_on_the_default_connection(): void {
        $appointment = new App\Models\Appointment();
        $appointment->moveTo(today()->addDays(3));
        $appointment->cancel();
        $this->assertModelMissing($appointment);
    }

    #[PHPUnit\Framework\Attributes\RequiresPhpExtension('jobqueue')]
    public function test_with_a_worker(): void {
        config(['queue.default' => 'jobqueue']);
        $appointment = new App\Models\Appointment();
        DB::transaction(fn () => [$appointment->moveTo(now()->addDays(3)), $appointment->moveTo(now()->addDays(8))]);
        foreach ([6 => 1, 2 => 0] as $days => $left) {
            $this->travel($days)->days();
            $this->artisan('queue:work --once --sleep=0');
            $this->assertSame($left, Queue::size());
        }
    }
}"""


@pytest.mark.parametrize(
    "has_extension, summary",
    [pytest.param(True, r"OK \(3 tests", marks=pytest.mark.smoke), (False, "Tests: 3.*Skipped: 1")],
    ids=["extension", "no extension"],
)
def test_the_guide_runs_in_a_default_test_suite(new_app, has_extension, summary):  # noqa: F811
    new_app.artisan("jobqueue:install")
    if not has_extension:
        new_app.extension = None
    samples = re.findall(r"^(<\?php // (\S+)\n.*?)^```", GUIDE.read_text(), re.S | re.M)
    files = {name: text for text, name in samples} | {
        "database/migrations/2027_01_01_000000_appointments.php": MIGRATION,
        "tests/Feature/UnfakedTest.php": WITHOUT_FAKE,
        "autoload.php": BOOTSTRAP,
    }
    for name, text in files.items():
        (new_app.skeleton / name).parent.mkdir(exist_ok=True)
        (new_app.skeleton / name).write_text(text)
    options = "--bootstrap=autoload.php", "--filter=Appointment|Unfaked", "--colors=never"
    phpunit = new_app.start_php("vendor/bin/phpunit", *options, name="phpunit")
    assert re.search(summary, phpunit.output())
