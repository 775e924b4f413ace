# SPDX-License-Identifier: MIT
"""Dispatching, Laravel's features on top of the queue, and isolation between jobs."""
import os

import pytest
from application import DRIVER, POOL, differential


@pytest.mark.smoke
@differential
def test_jobs_run_in_order(app):
    app.php(
        r"""
        dispatch(job('single', tries: 21, backoff: range(1, 20)));
        Queue::bulk([job('bulk'), job('large', data: str_repeat('x', 3 << 20))]);
        dispatch(fn () => dispatch(job('from closure')));
        """
    )
    app.work()
    assert app.notes() == ["single 1", "bulk 1", "large 1", "from closure 1"]


@differential
def test_queue_priority(app):
    app.php(f"dispatch(job('low')); dispatch(job('high'))->onQueue('{app.queue}-high');")
    app.work(f"--queue={app.queue}-high,{app.queue}")
    assert app.notes() == ["high 1", "low 1"]


@differential
def test_delay_after_commit_and_clear(app):
    app.php(
        r"""
        dispatch(job('delayed'))->delay(now()->addHour());
        Queue::bulk([job('delayed in bulk', delay: 3600)]);
        DB::beginTransaction();
        dispatch(job('rolled back'))->afterCommit();
        DB::rollBack();
        DB::transaction(fn () => Queue::push(job('committed', afterCommit: true)));
        """
    )
    app.work()
    assert app.notes() == ["committed 1"]
    assert "Cleared 2 jobs" in app.artisan("queue:clear")


@differential
def test_sizes_and_lists(app):
    app.php(
        r"""
        Queue::bulk([job('a'), job('b'), job('c'), job('d', delay: 3600)]);
        $reserved = Queue::pop();
        record([Queue::size(), Queue::pendingSize(), Queue::delayedSize(), Queue::reservedSize()]);
        if (class_exists(Illuminate\Queue\Jobs\InspectedJob::class)) {
            foreach ([Queue::pendingJobs(), Queue::delayedJobs(), Queue::reservedJobs()] as $jobs) {
                record($jobs->map(fn ($job) => [$job->name, $job->attempts]));
            }
        }
        """
    )
    assert app.notes()[0] == [4, 2, 1, 1]


@differential
def test_chain_stops_at_a_failure(app):
    app.php(
        r"""
        Bus::chain([job('a'), job('b', fn () => throw new DomainException), job('c')])
            ->catch(fn () => record('catch'))
            ->dispatch();
        """
    )
    app.work()
    assert app.notes() == ["a 1", "b 1", "catch", "b failed: DomainException"]


@differential
def test_batch_callbacks(app):
    app.php(
        r"""
        Bus::batch([job('a', fn ($job) => $job->batch()->add([job('added')])), job('b')])
            ->then(fn ($batch) => record("completed $batch->totalJobs"))
            ->dispatch();
        """
    )
    app.work()
    assert app.notes() == ["a 1", "b 1", "added 1", "completed 3"]


@differential
def test_state_is_reset_between_jobs(app):
    app.on_boot("app()->scoped('tenant', fn () => collect());")
    app.php(
        r"""
        dispatch(job('writer', function () {
            app('tenant')->push('acme');
            Log::shareContext(['tenant' => 'acme']);
            Context::add('tenant', 'acme');
        }));
        dispatch(job('reader', fn () => record([app('tenant'), Log::sharedContext(), Context::all()])));
        """
    )
    app.work()
    assert app.notes()[-1] == [[], [], []]


@differential
def test_database_used_during_boot_keeps_transactions_atomic(app):
    app.on_boot("Cache::get('settings'); app()->instance('connection', DB::connection());")
    app.php(
        r"""
        dispatch(job('transfer', function () {
            app('connection')->getPdo()->query('SELECT 1');
            DB::transaction(function () {
                insert('debit');
                Cache::get('rate');
                insert('credit');
            });
        }));
        """
    )
    app.work()
    assert app.entries() == ["debit", "credit"]


@pytest.mark.skipif("JOBQUEUE_TEST_REDIS" not in os.environ, reason="needs a Redis server")
@differential
def test_redis_used_during_boot_keeps_its_database(app):
    app.configure({"database.redis.default": {"url": os.environ["JOBQUEUE_TEST_REDIS"] + "/5"}})
    app.on_boot(
        f"app()->instance('connection', app('redis')->connection())->setex('{app.queue}', 600, 'found');"
        "app()->instance('client', app('connection')->client());"
    )
    read = (
        f"record(app('client')->get('{app.queue}')), record(app('connection')->get('{app.queue}'))"
    )
    app.php(f"dispatch(job('read', fn () => [{read}]));")
    app.work()
    assert app.notes() == ["read 1", "found", "found"]


@pytest.mark.parametrize("worker", [DRIVER, POOL])
def test_message_groups_are_limited_separately(make_app, worker):
    with make_app(worker) as app:
        app.php(
            r"""
            Queue::connection()->native()->limit(Queue::getQueue(), 'shop:*', rate: 1, per: 3600);
            dispatch(job('first', messageGroup: 'shop:1'));
            dispatch(job('over the limit', messageGroup: 'shop:1'));
            Queue::bulk([job('other', messageGroup: 'shop:2'), job('over', messageGroup: 'shop:2')]);
            dispatch(job('integer', messageGroup: 7));
            """
        )
        app.work()
        assert sorted(app.notes()) == ["first 1", "integer 1", "other 1"]


@differential
def test_a_chain_waits_for_the_commit(app):
    app.php(
        r"""
        foreach (['rollBack', 'commit'] as $end) {
            DB::beginTransaction();
            Bus::chain([job("$end first", afterCommit: true), job("$end second")])->dispatch();
            record(Queue::size());
            DB::$end();
        }
        """
    )
    app.work()
    assert app.notes() == [0, 0, "commit first 1", "commit second 1"]


@differential
def test_after_commit_follows_a_connection_that_was_purged(app):
    app.php(
        """$db = DB::connection();
        DB::purge();
        $db->beginTransaction();
        dispatch(job('rolled back'))->afterCommit();
        $db->rollBack();
        record(Queue::size());"""
    )
    assert app.notes() == [0]


def test_a_batch_waits_for_the_commit(pool):
    """The database driver stores a batch in the transaction instead, so it cannot be compared."""
    pool.configure({"queue.connections.tested.after_commit": True})
    pool.php(
        r"""
        foreach (['rollBack', 'commit'] as $end) {
            DB::beginTransaction();
            Bus::batch([job($end)])->dispatch();
            record(Queue::size());
            DB::$end();
        }
        record(Queue::size());
        """
    )
    assert pool.notes() == [0, 0, 1]
