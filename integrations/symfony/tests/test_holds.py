# SPDX-License-Identifier: MIT
"""Without after_commit, a message to Redis is stored at once, and held (rule B15)."""
import os
import sys
import uuid
from pathlib import Path

import pytest
from symfony_app import POOL, TRANSPORT

sys.path.append(str(Path(__file__).resolve().parents[3] / "python-ext/tests"))
from stores import SERVER_TOOL, private_server_directory  # noqa: E402

pytestmark = pytest.mark.parametrize("store", ["redis"])

# $counts() returns the numbers of ready and of delayed messages.
HELPERS = """$transport = $this->transports->get('async');
    $send = fn ($code = '', ...$stamps) => $this->bus->dispatch(new Run($code), $stamps);
    $counts = fn () => [$transport->getMessageCount(), $transport->store->stats('async')->delayed];
    $db = $this->db;"""
HELD, RELEASED = [0, 1], [1, 0]


def use_redis(app, dsn=None, options=""):
    app.store = f"{dsn or os.environ['JOBQUEUE_TEST_REDIS']}?prefix={uuid.uuid4().hex}{options}"
    app.configure(redeliver_timeout=3600)
    return app


@pytest.fixture
def app(pool, store):
    return use_redis(pool)


@pytest.fixture
def server(app):
    """Gives the application a Redis server of its own, and returns PHP code that controls it."""
    with private_server_directory("redis", "--durable", "--clock") as directory:
        use_redis(app, (directory / "dsn").read_text().strip())
        yield lambda command, argument="": f"exec('{SERVER_TOOL} {command} {directory} {argument}')"


def run(app, code):
    return app.run(HELPERS + code)


def run_until_death(app, code):
    app.console("app:run", HELPERS + code).wait()


# ---- when the message is released ----------------------------------------------------------------


@pytest.mark.parametrize(
    "end", [pytest.param("commit", marks=pytest.mark.smoke), "rollBack", "close"]
)
def test_the_end_of_the_transaction_releases_a_message(app, end):
    code = f"$db->beginTransaction(); $send(); $held = $counts(); $db->{end}();"
    assert run(app, code + "return [$held, $counts()]") == [HELD, RELEASED]


@pytest.mark.parametrize("end", ["commit", "rollBack"])
def test_the_end_of_a_savepoint_does_not_release_a_message(app, end):
    code = f"""$db->beginTransaction(); $db->beginTransaction(); $send(); $db->{end}();
        $held = $counts(); $db->commit(); return [$held, $counts()]"""
    assert run(app, code) == [HELD, RELEASED]


def test_a_failed_commit_releases_a_message(app):
    code = """$db->executeStatement('PRAGMA foreign_keys = ON');
        $db->executeStatement('CREATE TABLE t (id PRIMARY KEY, parent REFERENCES t DEFERRABLE INITIALLY DEFERRED)');
        $db->beginTransaction(); $db->insert('t', ['id' => 1, 'parent' => 2]); $send();
        try { $db->commit(); } catch (Doctrine\\DBAL\\Exception | PDOException) { return $counts(); }"""
    assert run(app, code) == RELEASED


def test_a_message_waits_for_the_transactions_of_all_connections(app):
    code = """$db->beginTransaction(); $this->messages->beginTransaction(); $send(); $db->commit();
        $held = $counts(); $this->messages->commit(); return [$held, $counts()]"""
    assert run(app, code) == [HELD, RELEASED]


def test_messages_keep_their_order_and_their_delays(app):
    run(
        app,
        """$db->transactional(function () use ($send) {
            foreach (range(1, 20) as $n) $send("\\$this->note($n)");
            $send('$this->note(0)', new Stamp\\DelayStamp(100_000));
        });
        $send('$this->note(21)')""",
    )
    app.work_until_empty("async", "--processes=1")
    assert app.notes() == list(range(1, 22))
    times = """$job = $transport->store->jobs('async', 'delayed')[0];
        return round($job->availableAt->format('U.v') - $job->enqueuedAt->format('U.v'))"""
    assert run(app, times) == 100


def test_the_envelope_has_the_id_of_the_held_job(app):
    code = """$db->beginTransaction(); $id = $send()->last(Stamp\\TransportMessageIdStamp::class)->getId();
        return $transport->store->find($id)->state->value"""
    assert run(app, code) == "delayed"


def test_a_test_receives_the_messages_of_its_own_transaction(app):
    assert run(app, "$db->beginTransaction(); $send(); return count($transport->get())") == 1


@pytest.mark.parametrize(
    "end", ["return", "exit", "throw new Error", "str_repeat(uniqid(), 1 << 30)"]
)
def test_the_end_of_the_process_releases_a_message(app, end):
    run_until_death(
        app, f"ini_set('memory_limit', '128M'); $db->beginTransaction(); $send(); {end}"
    )
    assert run(app, "return $counts()") == RELEASED


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
@pytest.mark.parametrize("end", ["$this->db->commit()", "$this->db->close()", "null"])
def test_the_end_of_a_handler_releases_a_message(make_app, store, worker, end):
    with make_app(worker) as app:
        use_redis(app).send(
            f"""if (!$this->first()) return; $this->db->beginTransaction();
            $this->bus->dispatch(new Run('$this->note(1)')); {end}"""
        )
        app.work_until_empty("async")
        assert app.notes() == [1]


def test_a_forked_process_leaves_a_message_to_its_parent_and_holds_none(app):
    code = """$db->beginTransaction(); $send();
        if (!pcntl_fork()) { $send(); exit; }
        pcntl_wait($status); return $counts()"""
    assert run(app, code) == [1, 1]


# ---- when nothing is held ------------------------------------------------------------------------


def test_after_commit_keeps_its_meaning(app):
    code = "$db->beginTransaction(); $send(); $before = $counts(); $db->rollBack();"
    for setting, expected in ("false", RELEASED), ("true", [0, 0]):
        use_redis(app, options=f"&after_commit={setting}")
        assert run(app, code + "return [$before, $counts()]") == [expected, expected]


def test_nothing_is_held_without_auto_commit(app):
    code = "$db->setAutoCommit(false); $db->fetchOne('SELECT 1'); $send(); return $counts()"
    assert run(app, code) == RELEASED


# ---- failures ------------------------------------------------------------------------------------


def test_an_outage_fails_the_dispatch_and_so_its_transaction(app):
    use_redis(app, "redis://127.0.0.1:1")
    code = """$db->executeStatement('CREATE TABLE orders (id)');
        try {
            $db->transactional(fn () => [$db->insert('orders', ['id' => 1]), $send()]);
        } catch (Exception\\TransportException) {
            return $db->fetchOne('SELECT count(*) FROM orders');
        }"""
    assert run(app, code) == 0


def test_a_failed_release_is_only_logged(app, server):
    code = f"$db->transactional(fn () => [$send(), {server('stop')}]); {server('restart')}"
    assert "Cannot release the jobs" in app.console("app:run", HELPERS + code).output()
    assert run(app, "return $counts()") == HELD


def test_a_kill_only_makes_a_message_late(app, server):
    run_until_death(
        app, "$db->beginTransaction(); $send('$this->note(1)'); posix_kill(getmypid(), 9)"
    )
    assert run(app, f"$held = $counts(); {server('clock', 301)}; return $held") == HELD
    app.work_until_empty("async")
    assert app.notes() == [1]


# ---- unique and debounced messages ---------------------------------------------------------------


def test_a_duplicate_is_repeated_if_its_job_has_run_before_the_commit(app):
    run(
        app,
        """$send('$this->note(1)', new JobOptions(unique: 'key'));
        $db->beginTransaction();
        $send('$this->note(2)', new JobOptions(unique: 'key'));
        $transport->store->reserve('async')->delete();
        $db->commit()""",
    )
    app.work_until_empty("async")
    assert app.notes() == [2]


def test_a_debounced_message_is_due_after_its_own_delay(app, server):
    run(
        app,
        f"""$db->beginTransaction();
        foreach ([1, 2] as $n) $send("\\$this->note($n)", new JobOptions(unique: 'key', debounce: 60));
        $db->commit(); {server('clock', 61)}""",
    )
    app.work_until_empty("async")
    assert app.notes() == [2]
