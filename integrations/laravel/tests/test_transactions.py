# SPDX-License-Identifier: MIT
"""A job is not deleted if its database writes are rolled back.

In the PHP code, job('a', body) creates a job that adds "a ATTEMPT" to app.notes() and then calls the
body. insert() adds a row to app.entries().
"""
import os
import uuid
from urllib.parse import urlsplit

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
        app.work()
        assert app.failed_jobs() == ["LogicException"] * 4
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
            dispatch(job('returns', function ($job) use ($write) { $write($job, 'lost'); DB::rollBack(); }));
            """
        )
        app.work("--tries=2", "--backoff=600")
        assert app.notes() == ["commits 1", "throws 1", "returns 1"]
        assert (app.entries(), app.php("echo Queue::size();")) == (["kept"], "2")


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


@pytest.mark.skipif("JOBQUEUE_TEST_MARIADB" not in os.environ, reason="needs MariaDB")
def test_without_autocommit_each_attempt_is_a_transaction(pool):
    url, table = urlsplit(os.environ["JOBQUEUE_TEST_MARIADB"]), f"t{uuid.uuid4().hex}"
    settings = {"driver": "mysql", "url": url.geturl(), "options": {"0": False}}  # ATTR_AUTOCOMMIT
    pool.configure({"database.connections.manual": settings})
    rows = f"DB::connection('manual')->table('{table}')"
    pool.php(
        f"""
        DB::connection('manual')->statement('CREATE TABLE {table} (n INT)');
        dispatch(job('throws', function () {{ {rows}->insert(['n' => 1]); throw new DomainException; }}));
        dispatch(job('returns', fn () => {rows}->insert(['n' => 2])));
        """
    )
    pool.work()
    drop = f"DB::connection('manual')->statement('DROP TABLE {table}');"
    assert pool.php(f"echo {rows}->pluck('n'); {drop}") == "[2]"
