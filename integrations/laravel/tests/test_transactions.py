# SPDX-License-Identifier: MIT
"""A job is not deleted if its database writes are rolled back."""
import pytest
from application import DRIVER, POOL, STOCK

both_workers = pytest.mark.parametrize("worker", [DRIVER, POOL])

CUSTOM_HANDLERS = r"""
class RawHandler {
    function fire($job) { DB::beginTransaction(); insert('raw'); $job->delete(); }
}
class OwnHandler extends Illuminate\Queue\CallQueuedHandler {}
app()->bind(Illuminate\Queue\CallQueuedHandler::class, OwnHandler::class);
"""


@both_workers
@pytest.mark.smoke
def test_any_job_that_returns_inside_a_transaction_fails(make_app, worker):
    with make_app(worker) as app:
        app.on_boot(CUSTOM_HANDLERS)
        app.php(
            r"""
            Queue::push('RawHandler');
            dispatch(job('own handler', function () { DB::beginTransaction(); insert('own'); }));
            dispatch(job('deletes', function ($job) { DB::beginTransaction(); insert('deletes'); $job->delete(); }));
            dispatch(job('pdo', function () { DB::getPdo()->beginTransaction(); insert('pdo'); }));
            dispatch(job('commits', function ($job) { DB::getPdo()->beginTransaction(); insert('kept'); $job->delete(); DB::getPdo()->commit(); }));
            """
        )
        app.work("--tries=2")
        assert app.failed_jobs() == ["UncommittedTransaction"] * 4
        assert app.entries() == ["kept"]
        assert app.php("echo Queue::size();") == "0"


@pytest.mark.parametrize("worker", [STOCK, DRIVER, POOL])
def test_delete_takes_effect_with_the_commit(make_app, worker):
    """The reference is the database driver on the job's own connection."""
    with make_app(worker) as app:
        if worker == STOCK:
            app.configure({"queue.connections.tested.connection": "sqlite"})
        app.php(
            r"""
            $write = function ($job, $value) { DB::beginTransaction(); insert($value); $job->delete(); };
            dispatch(job('commits', function ($job) use ($write) { $write($job, 'kept'); DB::commit(); throw new DomainException; }));
            dispatch(job('throws', function ($job) use ($write) { $write($job, 'lost'); DB::rollBack(); throw new DomainException; }));
            """
        )
        app.work("--tries=2", "--backoff=600")
        assert app.notes() == ["commits 1", "throws 1"]
        assert (app.entries(), app.php("echo Queue::size();")) == (["kept"], "1")


@both_workers
def test_a_rollback_does_not_erase_the_record_of_a_failure(make_app, worker):
    with make_app(worker) as app:
        app.php(
            r"""
            dispatch(job('open', function ($job) { DB::beginTransaction(); $job->fail(new DomainException); }));
            dispatch(job('undone', function ($job) { DB::beginTransaction(); $job->fail(new RangeException); DB::rollBack(); $job->release(); }));
            """
        )
        app.work("--tries=2")
        assert app.failed_jobs() == ["DomainException", "RangeException"]
        assert len(app.notes()) == 4 and app.php("echo Queue::size();") == "0"


@both_workers
def test_an_uncommitted_job_does_not_continue_its_chain_or_succeed_in_its_batch(make_app, worker):
    with make_app(worker) as app:
        app.php(
            r"""
            $open = function () { DB::beginTransaction(); insert('lost'); dispatch(job('after commit'))->afterCommit(); };
            dispatch(job('first', $open)->chain([job('chained')]));
            Bus::batch([job('member', $open)])
                ->then(fn () => record('then'))
                ->catch(fn () => insert('catch'))
                ->dispatch();
            dispatch(job('next', fn () => DB::transaction(fn () => insert('next'))));
            """
        )
        app.work("--tries=2")
        failed = "failed: UncommittedTransaction"
        assert app.notes() == [
            "first 1",
            f"first {failed}",
            "member 1",
            f"member {failed}",
            "next 1",
        ]
        assert app.entries() == ["catch", "next"]
        assert 'connection "sqlite"' in app.query("SELECT exception FROM failed_jobs")[0]


@both_workers
def test_transactions_that_cannot_fail_a_job_are_rolled_back_and_reported(make_app, worker):
    with make_app(worker) as app:
        app.on_boot("Queue::failing(function () { DB::beginTransaction(); insert('listener'); });")
        app.php(
            r"""
            $open = function () { DB::beginTransaction(); insert('lost'); };
            Bus::batch([job('member')])->then($open)->dispatch();
            dispatch(job('defers', fn () => defer($open)));
            dispatch(job('releases', function ($job) use ($open) { $open(); $job->release(600); }));
            dispatch(job('throws', fn () => throw new DomainException));
            dispatch(job('next', fn () => insert('next')));
            """
        )
        app.work()
        assert (app.failed_jobs(), app.entries()) == (["DomainException"], ["next"])
        assert app.log().count("ERROR: a transaction was left open") == 4
        assert app.php("echo Queue::size();") == "1"


@both_workers
def test_an_open_transaction_does_not_swallow_the_release_of_a_middleware_lock(make_app, worker):
    with make_app(worker) as app:
        app.php(
            r"""
            $lock = [new Illuminate\Queue\Middleware\WithoutOverlapping('key')];
            dispatch(job('returns', fn () => [DB::beginTransaction(), insert('lost')])->through($lock));
            dispatch(job('throws', fn () => [DB::beginTransaction(), throw new DomainException])->through($lock));
            dispatch(job('next', fn () => insert('next'))->through($lock));
            """
        )
        app.work()
        assert app.failed_jobs() == ["UncommittedTransaction", "DomainException"]
        assert app.entries() == ["next"]


@both_workers
def test_a_middleware_may_wrap_a_job_in_a_transaction(make_app, worker):
    with make_app(worker) as app:
        app.on_boot(
            "class Atomic { function handle($job, $next) { DB::transaction(fn () => $next($job)); } }"
        )
        app.php("dispatch(job('a', fn () => insert('kept'))->through([new Atomic]));")
        app.work()
        assert (app.failed_jobs(), app.entries()) == ([], ["kept"])


@both_workers
def test_a_worker_that_a_job_starts_leaves_the_transaction_of_that_job(make_app, worker):
    with make_app(worker) as app:
        app.php(
            r"""
            $work = fn () => Artisan::call('queue:work', ['--once' => true, '--queue' => Queue::getQueue().'-inner']);
            Queue::bulk([job('inner'), job('inner')], queue: Queue::getQueue().'-inner');
            dispatch(job('commits', fn () => [DB::beginTransaction(), insert('kept'), $work(), DB::commit()]));
            dispatch(job('forgets', fn () => [DB::beginTransaction(), insert('lost'), $work()]));
            """
        )
        app.work()
        assert app.notes().count("inner 1") == 2
        assert (app.failed_jobs(), app.entries()) == (["UncommittedTransaction"], ["kept"])


@both_workers
def test_without_autocommit_only_an_explicit_transaction_fails_its_job(make_app, worker):
    with make_app(worker) as app:
        app.use_database("mariadb")
        app.configure({"database.connections.server.options": {"0": False}})  # ATTR_AUTOCOMMIT
        app.on_boot(
            "class Commits { function handle($job, $next) { $next($job); DB::getPdo()->commit(); } }"
        )
        app.php(
            r"""
            Schema::create('entries', fn ($table) => $table->text('value'));
            dispatch(job('reads', fn () => DB::table('entries')->count()));
            dispatch(job('forgets', fn () => [insert('lost'), DB::table('entries')->count()]));
            dispatch(job('begins', fn () => [DB::beginTransaction(), insert('lost')]));
            dispatch(job('commits', fn () => [insert('kept'), DB::getPdo()->commit(), DB::table('entries')->count()]));
            dispatch(job('delegates', fn () => insert('too'))->through([new Commits]));
            """
        )
        app.work()
        assert [note.split()[0] for note in app.notes() if "failed" in note] == ["begins"]
        assert app.log().count("ERROR") == 1
        assert (
            app.php("echo DB::table('entries')->pluck('value'), DB::table('failed_jobs')->count();")
            == '["kept","too"]1'
        )


@both_workers
def test_a_listeners_transaction_is_found_after_the_application_has_replaced_events(
    make_app, worker
):
    """Rule D7."""
    with make_app(worker) as app:
        app.on_boot(
            """
            Event::swap(new Illuminate\\Events\\Dispatcher(app()));
            Queue::after(fn () => DB::beginTransaction());
            """
        )
        app.php(
            """
            dispatch(job('a', fn () => insert('a')));
            dispatch(job('b', fn () => insert('b')));
            """
        )
        app.work()
        assert app.entries() == ["a", "b"]


NEW_MANAGER = "new Illuminate\\Database\\DatabaseManager(app(), app('db.factory'))"
REPLACEMENTS = {
    "instance": f"app()->instance('db', {NEW_MANAGER})",
    "singleton": f"app()->singleton('db', fn () => {NEW_MANAGER})",
    "scoped": f"app()->scoped('db', fn () => {NEW_MANAGER})",
    "extend": f"app()->extend('db', fn () => {NEW_MANAGER})",
    "swap": f"DB::swap({NEW_MANAGER})",
    "unset": f"app()->offsetUnset('db'); app()->instance('db', {NEW_MANAGER})",
    "alias": f"app()->instance('other', {NEW_MANAGER}); app()->alias('other', 'db')",
    "forgetInstance": "app()->forgetInstance('db')",
}


@both_workers
@pytest.mark.parametrize("replacement", REPLACEMENTS)
def test_a_transaction_is_found_after_the_application_has_replaced_db(
    make_app, worker, replacement
):
    """Rule D7. The first job makes the worker look at the original service."""
    with make_app(worker) as app:
        app.php(
            f"""
            $open = fn () => [app('db')->beginTransaction(), insert('lost')];
            dispatch(job('first', fn () => insert('first')));
            dispatch(job('replaces', function () use ($open) {{ {REPLACEMENTS[replacement]}; $open(); }}));
            dispatch(job('later', $open));
            dispatch(job('last', fn () => insert('last')));
            """
        )
        app.work()
        assert app.log().count("ERROR: a transaction was left open") == 2
        assert app.entries() == ["first", "last"]
        assert app.php("echo DB::table('failed_jobs')->count();") == "2"


@both_workers
def test_a_transaction_that_a_looping_listener_leaves_open_does_not_enclose_a_job(make_app, worker):
    """Rule D7. The listener's result keeps Laravel from calling later ones."""
    with make_app(worker) as app:
        app.php("dispatch(job('a', fn () => insert('kept')));")
        app.on_boot("Queue::looping(function () { DB::beginTransaction(); return true; });")
        app.work()
        assert (app.failed_jobs(), app.entries()) == ([], ["kept"])


@pytest.mark.parametrize("options", [["--once"], ["--stop-when-empty"]], ids=["once", "loop"])
def test_a_transaction_that_a_job_processed_listener_leaves_open_is_reported(make_app, options):
    """Rule D7."""
    with make_app(DRIVER) as app:
        app.php("dispatch(job('a'));")
        app.on_boot("Queue::after(function () { DB::beginTransaction(); });")
        app.start_worker(*options).output()
        assert app.log().count("ERROR: a transaction was left open") == 1
