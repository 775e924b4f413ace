# SPDX-License-Identifier: MIT
"""Behaviour that stock Laravel does not have, including the deliberate differences.

The `pool` fixture is an application whose worker is jobqueue:work: a master process that supervises
the children, which run the jobs. In the PHP code, job('a', body) creates a job that adds "a
ATTEMPT" to pool.notes() and then calls the body. record() adds any other note. wait_for_gate()
blocks until the test calls open_gate().
"""
import os
import signal
from pathlib import Path

import pytest
from application import wait_until


def dead_jobs(app):
    return int(app.php(f"echo Queue::native()->stats('{app.queue}')->dead;"))


def test_killing_the_whole_pool_fails_only_running_jobs(pool):
    pool.redeliver_soon()
    pool.php(
        r"""
        Queue::bulk(array_fill(0, 30, job('before')));
        Queue::bulk(array_fill(0, 2, job('running', fn () => wait_for_gate())));
        Queue::bulk(array_fill(0, 30, job('after')));
        """
    )
    master = pool.start_worker("--processes=2").pid
    wait_until(lambda: pool.notes().count("running 1") == 2, "both children to block")
    os.kill(master, signal.SIGSTOP)
    for pid in [*Path(f"/proc/{master}/task/{master}/children").read_text().split(), master]:
        os.kill(int(pid), signal.SIGKILL)
    pool.open_gate()
    pool.supervise()
    assert [pool.notes().count(f"{name} 1") for name in ("before", "running", "after")] == [
        30,
        2,
        30,
    ]
    assert pool.failed_jobs() == ["MaxAttemptsExceededException"] * 2


@pytest.mark.parametrize("persistent", ["false", "true"])
@pytest.mark.parametrize(
    "server, function", [("POSTGRES", "pg_backend_pid"), ("MARIADB", "connection_id")]
)
def test_children_have_their_own_database_connections(pool, server, function, persistent):
    url = os.environ.get(f"JOBQUEUE_TEST_{server}") or pytest.skip(f"needs a {server} server")
    pool.configure({"database.connections.server": {"url": url}})
    query = f"DB::connection('server')->scalar('SELECT {function}()')"
    pool.on_boot(
        f"config(['database.connections.server.options' => [PDO::ATTR_PERSISTENT => {persistent}]]);"
        f"{query};"
    )
    pool.php(
        f"Queue::bulk(array_fill(0, 2, job('a', fn () => [record({query}), wait_for_gate()])));"
    )
    pool.start_worker("--processes=2")
    wait_until(lambda: len(pool.notes()) == 4, "both jobs to query")
    assert len({note for note in pool.notes() if isinstance(note, int)}) == 2


def test_raw_connection_opened_during_boot_needs_preload_false(pool):
    pool.on_boot("app()->instance('raw', DB::getPdo());")
    pool.php("dispatch(job('a', fn () => record(app('raw') === DB::getPdo())));")
    assert "preload" in pool.start_worker().output(status=1)
    pool.work("--preload=false", "--processes=2")
    assert pool.notes() == ["a 1", True]


def test_memory_limit_replaces_one_child_of_several(pool):
    pool.php("Queue::bulk(array_fill(0, 6, job('a', fn () => insert(getmypid()))));")
    pool.work("--processes=2", "--memory=1")
    assert len(set(pool.entries())) == 6


def test_pool_survives_and_logs_a_crash(pool):
    pool.php("dispatch(job('a', fn () => crash()));")
    pool.work()
    assert pool.failed_jobs() == ["MaxAttemptsExceededException"]
    assert "SIGKILL" in (pool.storage / "logs/laravel.log").read_text()


def test_timeout_in_a_blocking_call_is_reported_once(pool):
    pool.php(
        r"""
        dispatch(job('a', function ($job) {
            $job->attempts() === 1 ? exec('sleep 600') : throw_if($job->attempts() === 2);
        }, tries: 3, timeout: 5));
        """
    )
    pool.work()
    assert pool.notes() == ["a 1", "a 2", "a 3"]
    assert pool.events().count("JobTimedOut") == 1


def test_end_of_drain_returns_the_job_without_unwinding(pool):
    pool.php(
        "dispatch(job('a', function () { try { wait_for_gate(); } finally { record('end'); } }));"
    )
    worker = pool.start_worker("--drain=0.2")
    pool.wait_for("a 1")
    worker.terminate()
    assert worker.status() == 13  # a running job was interrupted
    pool.open_gate()
    pool.work()
    assert pool.notes() == ["a 1", "a 1", "end"]


def test_cancelled_job_fails_in_laravel(pool):
    job_id = pool.php("echo Queue::push(job('a', fn () => wait_for_gate(), tries: 3));")
    worker = pool.start_worker("--stop-when-empty")
    pool.wait_for("a 1")
    pool.php(f"Queue::native()->cancel('{job_id}', hard: true);")
    assert worker.status() == 0
    assert pool.notes() == ["a 1", "a failed: RuntimeException"]
    assert (len(pool.failed_jobs()), dead_jobs(pool)) == (1, 1)


def test_zero_processes_keeps_the_callers_transaction(pool):
    pool.php(
        r"""
        DB::beginTransaction();
        dispatch(job('a', fn () => record(DB::transactionLevel())));
        Artisan::call('jobqueue:work', ['--processes' => 0, '--max-jobs' => 1]);
        """
    )
    assert pool.notes() == ["a 1", 1]


def test_pool_refuses_to_discard_the_callers_transaction(pool):
    pool.php(
        r"""
        DB::transaction(function () {
            insert('kept');
            record(Artisan::call('jobqueue:work', ['--stop-when-empty' => true]));
        });
        """
    )
    assert (pool.notes(), pool.entries()) == ([2], ["kept"])


def test_job_names(pool):
    pool.php(
        "foreach ([Queue::push(job('a')), Queue::pushRaw('{}')] as $id)"
        " record(Queue::native()->find($id)->name);"
    )
    assert pool.notes() == [r"laravel:Fixtures\TestJob", "laravel:job"]


def test_configuration_errors(pool):
    pool.on_boot(r"Illuminate\Queue\Worker::popUsing('custom', fn () => null);")
    assert "does not use the jobqueue driver" in pool.start_worker("sync").output(status=2)
    assert "many" in pool.start_worker("--processes=many").output(status=2)
    assert "popUsing" in pool.start_worker("--name=custom").output(status=2)
    pool.configure({"queue.connections.tested.dsn": "foo://1"})
    assert "foo" in pool.start_worker().output(status=2)
    pool.configure({"queue.connections.tested.dns": "typo"})
    assert 'unknown key "dns"' in pool.start_worker().output(status=2)


def test_weights_share_the_pool_among_queues(pool):
    high, low = f"{pool.queue}-high", f"{pool.queue}-low"
    pool.php(
        f"""
        Queue::bulk(array_fill(0, 20, job('high')), '', '{high}');
        Queue::bulk(array_fill(0, 20, job('low')), '', '{low}');
        """
    )
    pool.work(f"--queue={high},{low}", "--weights=3,1", "--max-jobs=16")
    assert len(pool.notes()) == 16
    assert 2 <= pool.notes().count("low 1") <= 6
    assert "--once" in pool.start_worker("--once", "--weights=1").output(status=2)


def test_pool_keeps_working_after_it_has_grown_and_shrunk(pool):
    def size():
        return int(pool.php("echo Queue::native()->workers()[0]['processes'];"))

    pool.php("Queue::bulk(array_fill(0, 2, job('a', fn () => wait_for_gate())));")
    worker = pool.start_worker("--max-processes=2", "--scale-down-after=2")
    wait_until(lambda: len(pool.notes()) == 2, "a second child")
    pool.open_gate()
    wait_until(lambda: size() == 1 and "WorkerStopping" in str(pool.events()), "a child to exit")
    pool.php("dispatch(job('b'));")
    wait_until(lambda: "b 1" in pool.notes(), "the next job")
    assert "Scaling up to 2 processes: jobs are waiting" in worker.log.read_text()
    wait_until(lambda: "Scaling down to 1 process: child" in worker.log.read_text(), "the log line")
