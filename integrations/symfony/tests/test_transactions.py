# SPDX-License-Identifier: MIT
"""A message is not acknowledged if its database writes are rolled back, whichever worker handles it."""
import pytest
from symfony_app import POOL, TRANSPORT

CREATE = "$this->db->executeStatement('CREATE TABLE IF NOT EXISTS entries (value TEXT)')"
both_workers = pytest.mark.parametrize("worker", [TRANSPORT, POOL])


def insert(value):
    return f"$this->db->insert('entries', ['value' => '{value}'])"


def entries(app):
    return app.run("return $this->db->fetchFirstColumn('SELECT value FROM entries')")


def test_messenger_consume_retries_a_handler_that_returns_inside_a_transaction(make_app):
    with make_app(TRANSPORT) as app:
        app.send(
            f"$this->db->beginTransaction(); {insert('a')}; if (! $this->first()) $this->db->commit()",
            insert("b"),
        )
        app.work("async", "--limit=3", "--time-limit=60", on_boot=CREATE).output()
        assert entries(app) == ["b", "a"]
        assert "returned inside a transaction" in app.events("Failed")[0][-1]


def test_a_batch_that_ends_inside_a_transaction_is_retried(make_app):
    with make_app(TRANSPORT) as app:
        app.run(
            """foreach (['a', 'b'] as $note) $this->bus->dispatch(new Batched($note, leavesTransactionOpen: true))"""
        )
        app.work("async", "--limit=2").output()
        assert app.events("Handled") == []
        assert [event[:3] for event in app.events("Failed")] == [["async", 0, True]] * 2


@both_workers
def test_without_auto_commit_each_message_is_a_transaction(make_app, worker):
    """The listener stands in for a failure transport that uses the same connection."""
    boot = f"""{CREATE}; $this->db->setAutoCommit(false); $this->db->close();
        $this->events->addListener(Event\\WorkerMessageFailedEvent::class, fn () => {insert('failed')})"""
    throws = f"{insert('lost')}; throw new Exception\\UnrecoverableMessageHandlingException()"
    with make_app(worker) as app:
        app.send(throws, throws, insert("kept"))
        app.work("async", "--limit=3", on_boot=boot).output()
        assert entries(app) == ["failed", "failed", "kept"]
