# SPDX-License-Identifier: MIT
"""What one message leaves in a database connection or an entity manager does not affect the next
(rule D7).
"""
import json
import sys
from dataclasses import asdict
from pathlib import Path

import pytest
from symfony_app import POOL, STOCK, TRANSPORT, php_string

sys.path.append(str(Path(__file__).resolve().parents[3] / "tests/support/isolation"))
import misbehaving_jobs  # noqa: E402

CREATE = """$this->db->executeStatement('CREATE TABLE entries (id VARCHAR(40) PRIMARY KEY, label VARCHAR(255) NOT NULL)');
    $this->db->insert('entries', ['id' => 'taken', 'label' => 'first'])"""
NO_AUTO_COMMIT = "$this->db->setAutoCommit(false)"
FAIL = "throw new Exception\\UnrecoverableMessageHandlingException('boom')"

both_workers = pytest.mark.parametrize("worker", [TRANSPORT, POOL])


def insert(label):
    return f"$this->db->insert('entries', ['id' => uniqid(), 'label' => '{label}'])"


def labels(app):
    return app.run(
        """return $this->db->fetchFirstColumn("SELECT label FROM entries WHERE id <> 'taken'")"""
    )


def listen(event, code):
    return f"$this->events->addListener(Event\\Worker{event}Event::class, function ($event) {{ {code}; }});"


@both_workers
@pytest.mark.parametrize("database", misbehaving_jobs.DATABASES)
@pytest.mark.parametrize("variant", ["default", "no-reset", "no-auto-commit"])
def test_misbehaving_jobs_do_not_harm_correct_ones(make_app, worker, database, variant):
    features = {"orm", "pool"} if worker == POOL else {"orm"}
    with make_app(worker) as app:
        if database == "sqlite" and app.run("return PHP_VERSION_ID < 80400"):
            features.add("hides_raw_begin")
        jobs = misbehaving_jobs.jobs(database, features)
        if variant == "no-auto-commit":
            # Once Doctrine has closed a lost connection, nothing tells an explicit transaction from
            # its own.
            jobs = [job for job in jobs if "kill_session" not in job.steps]
        app.use_database(database, as_store=variant != "no-reset" and database != "sqlite")
        # The application allows three tries, and the stamp uses up one.
        app.run(
            f"""{CREATE};
            foreach (json_decode({php_string(json.dumps([asdict(job) for job in jobs]))}, true) as $job)
                $this->bus->dispatch(new App\\Misbehaving($job['label'], $job), [new Stamp\\RedeliveryStamp(1)])"""
        )
        app.work_until_empty(
            "async",
            *["--no-reset"] * (variant == "no-reset"),
            on_boot=NO_AUTO_COMMIT if variant == "no-auto-commit" else "",
        )
        errors = app.run(
            """return array_map(fn ($e) => [$e->getMessage()->label, $e->last(Stamp\\ErrorDetailsStamp::class)->getExceptionMessage()],
                [...$this->transports->get('failed')->all()])"""
        )
        misbehaving_jobs.check(jobs, app.notes(), labels(app), dict(errors))
        assert "default" in dict(errors)["returns in a native transaction"]


@pytest.mark.parametrize("database", misbehaving_jobs.SERVERS)
def test_a_transaction_that_doctrine_forgets_with_its_connection_fails_the_message(pool, database):
    """Doctrine closes the connection by itself when it finds that it is lost."""
    pool.use_database(database)
    pool.run(CREATE)
    pool.send(
        f"$this->db->beginTransaction(); {insert('lost')}; $this->db->close()", insert("kept")
    )
    pool.work_until_empty("async")
    assert (labels(pool), len(pool.dead_reasons())) == (["kept"], 1)


@pytest.mark.smoke
@pytest.mark.parametrize("close", ["", "$this->db->close()"], ids=["open", "closed"])
def test_a_rollback_only_transaction_does_not_prevent_later_commits(pool, close):
    """The middleware doctrine_close_connection closes the connection."""
    pool.run(CREATE)
    pool.send(
        f"$this->db->beginTransaction(); $this->db->setRollbackOnly(); {close}",
        f"$this->db->transactional(fn () => {insert('kept')})",
    )
    pool.work_until_empty("async")
    assert (labels(pool), len(pool.dead_reasons())) == (["kept"], 1)


@both_workers
@pytest.mark.parametrize("event", ["Started", "Running"])
def test_a_transaction_of_a_worker_listener_is_not_blamed_on_a_message(make_app, worker, event):
    leak = listen(event, f"$this->db->beginTransaction(); {insert('lost')}")
    with make_app(worker) as app:
        app.run(CREATE)
        app.send(insert("a"), insert("b"))
        assert 'left open on the connection "default"' in app.work_until_empty(
            "async", on_boot=leak
        )
        assert (labels(app), app.events("Failed")) == (["a", "b"], [])


def test_a_transaction_that_is_older_than_the_worker_is_left_open(make_app):
    count = "$this->note($this->db->fetchOne('SELECT count(*) FROM entries'))"
    with make_app(TRANSPORT) as app:
        app.run(CREATE)
        app.send(insert("a"), count)
        app.work_until_empty("async", on_boot="$this->db->beginTransaction()")
        assert (app.notes(), app.events("Failed")) == ([2], [])


def test_a_worker_without_a_jobqueue_transport_is_left_alone(make_app):
    with make_app(STOCK) as app:
        app.run(CREATE)
        app.send(f"$this->db->beginTransaction(); {insert('a')}", "$this->db->commit()")
        app.work_until_empty("async")
        assert labels(app) == ["a"]


@pytest.mark.parametrize("worker", [TRANSPORT, POOL])
def test_a_batch_that_ends_inside_a_transaction_fails(make_app, worker):
    with make_app(worker) as app:
        app.run(
            f"""{CREATE};
            foreach (['a', 'b'] as $note) $this->bus->dispatch(new Batched($note, leavesTransactionOpen: true))"""
        )
        app.work_until_empty("async")
        assert (app.events("Handled"), labels(app)) == ([], [])
        assert [event[:3] for event in app.events("Failed")] == [["async", 0, False]] * 2
        assert len(app.dead_reasons()) == 2


def test_a_retry_repeats_a_successful_handler_whose_writes_were_rolled_back(pool):
    pool.run(CREATE)
    pool.send(
        f"""$this->db->beginTransaction(); {insert('a')};
        if ($this->first()) $this->state['second handler throws'] = true; else $this->db->commit()"""
    )
    pool.work_until_empty("async")
    assert (pool.events("Handled"), labels(pool)) == ([["async", 1]], ["a"])


@both_workers
@pytest.mark.parametrize("boot, copies", [("", 2), (NO_AUTO_COMMIT, 0)], ids=["on", "off"])
def test_a_doctrine_failure_transport_on_the_same_connection_loses_nothing(
    make_app, worker, boot, copies
):
    """Without auto-commit, Messenger's Doctrine transport never commits the copy, so the dead job
    is the record.
    """
    leak = listen("MessageFailed", f"$this->db->beginTransaction(); {insert('lost')}")
    with make_app(worker) as app:
        app.env["TEST_FAILURE_DSN"] = "doctrine://default"
        app.run(f"{CREATE}; $this->transports->get('failed')->setup()")
        app.send(*[f"$this->db->beginTransaction(); {insert('lost')}; {FAIL}"] * 2)
        app.work_until_empty("async", on_boot=f"{boot}; {leak}")
        assert (app.count("failed"), len(app.dead_reasons())) == (copies, 2 - copies)
        assert labels(app) == []


def test_the_rule_applies_to_a_message_that_the_retry_command_handles(pool):
    pool.run(CREATE)
    pool.send(
        f"if ($this->first()) {FAIL}; $this->db->beginTransaction(); {insert('lost')}",
        to="doctrine",
    )
    pool.console("messenger:consume", "doctrine", "--limit=1").output()
    pool.console("messenger:failed:retry", "--force", *pool.failed_ids()).output()
    assert "transaction" in pool.events("Failed")[1][-1]
    assert (labels(pool), pool.count("failed")) == ([], 1)


@both_workers
@pytest.mark.parametrize("configured", ["true", "false"])
def test_a_handler_that_switches_auto_commit_does_not_affect_the_next(make_app, worker, configured):
    commit = "; $this->db->commit()" * (configured == "false")
    with make_app(worker) as app:
        app.run(CREATE)
        app.send(f"$this->db->setAutoCommit(!{configured})", insert("a") + commit)
        app.work_until_empty("async", on_boot=f"$this->db->setAutoCommit({configured})")
        assert (labels(app), app.events("Failed")) == (["a"], [])


def test_a_transaction_that_mysql_has_committed_implicitly_does_not_fail_the_message(pool):
    """Doctrine Migrations does not call commit() after a statement that has ended the transaction."""
    migrate = "$this->db->beginTransaction(); $this->db->executeStatement('CREATE {} (n INT)')"
    pool.use_database("mariadb")
    pool.run(CREATE)
    pool.send(
        f"{migrate.format('TABLE a')}; {insert('kept')}",
        f"{migrate.format('TEMPORARY TABLE b')}; {insert('lost')}; $this->db->close()",
    )
    pool.work_until_empty("async")
    assert (labels(pool), len(pool.dead_reasons())) == (["kept"], 1)


def test_a_lost_connection_that_doctrine_has_not_noticed_is_reopened(make_app):
    kill = "SELECT pg_terminate_backend(pg_backend_pid())"
    ignoring_errors = (
        "try {{ $this->db->getNativeConnection()->exec('{}'); }} catch (PDOException) {{}}"
    )
    with make_app(TRANSPORT) as app:
        app.use_database("postgres")
        app.run(CREATE)
        app.send(ignoring_errors.format(kill) + ignoring_errors.format("SELECT 1"), insert("a"))
        app.work_until_empty("async")
        assert (labels(app), app.events("Failed")) == (["a"], [])
