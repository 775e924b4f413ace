# SPDX-License-Identifier: MIT
"""With ENQUEUE "on_commit", a row is not committed without its task (rules B1 and B12)."""
import sys
from pathlib import Path

import pytest
from test_django import Project

ROOT = Path(__file__).resolve().parents[3]
sys.path += [str(ROOT / "python-ext/tests"), str(ROOT / "tests/reliability/faults")]
from cluster import redis_cluster  # noqa: E402
from stores import private_server  # noqa: E402

HELPERS = """
        from django.db import connection, connections
        from shop.api import signals

        def redis(*command):
            cli = ["redis-cli", "-u", settings.TASKS["default"]["OPTIONS"]["DSN"].partition("?")[0]]
            return subprocess.check_output([*cli, *command], text=True)

        def stored():
            return [job.payload["args"][0] for job in backend.queue.jobs("default", "ready")]

        def order(text):
            with transaction.atomic():
                note.func(text)
                note.enqueue(text)

        def raise_error(error=OSError):
            raise error
"""


class Shop(Project):
    def run(self, script, migrates=True):
        return super().run(HELPERS + script, migrates)

    def make_store_unreachable(self, scheme="redis"):
        self.run("")  # creates the tables
        self.options["DSN"] = f"{scheme}://127.0.0.1:1/0"


@pytest.fixture
def shop(tmp_path):
    shop = Shop(tmp_path, {"ENGINE": "django.db.backends.sqlite3", "NAME": f"{tmp_path}/shop.db"})
    with private_server("redis") as dsn:
        shop.options = {"DSN": dsn}
        yield shop


@pytest.fixture
def cluster():
    yield from redis_cluster()


# ---- callbacks that raise ----------------------------------------------------------------------


def test_pushes_keep_their_place_among_the_callbacks(shop):
    shop.run(
        """
        seen = []
        with transaction.atomic():
            for text in "ab":
                transaction.on_commit(lambda: seen.append(stored()))
                note.enqueue(text)
            transaction.on_commit(lambda: seen.append(stored()))
        assert seen == [[], ["a"], ["a", "b"]], seen
        """
    )


@pytest.mark.parametrize("error", ["OSError", "SystemExit"])
def test_every_write_follows_a_callback_that_raises(shop, error):
    shop.run(
        f"""
        queue, skipped = backend.queue, []
        waiting = queue.push("waits", queue="mail")
        with pytest.raises({error}), transaction.atomic():
            note.enqueue("before")
            transaction.on_commit(lambda: raise_error({error}))
            result = note.enqueue("after")
            with transaction.atomic():
                note.enqueue("savepoint")
                transaction.set_rollback(True)
            transaction.on_commit(lambda: skipped.append("as in Django"))
            async_to_sync(note.aenqueue)("async")
            queue.push_many([backend.message(note, "bulk")])
            flow = queue.chain([("step", None, {{"queue": "mail"}})])
            queue.signal(waiting, "paid")
        assert stored() == ["before", "after", "async", "bulk"], stored()
        assert queue.find_flow(flow) and not skipped
        assert signals_of(result) == [["task_enqueued", "READY"]]
        assert [step.name for step in queue.steps(waiting)] == ["paid"]

        with transaction.atomic():
            note.enqueue("rolled back")
            transaction.set_rollback(True)
        order("next")
        assert stored()[4:] == ["next"], stored()
        """
    )


def test_a_refused_push_does_not_stop_the_later_ones(shop):
    output = shop.run(
        """
        backend.queue.set_capacity("mail", 1)
        echo.enqueue()
        with pytest.raises(jobqueue.QueueFull), transaction.atomic():
            echo.enqueue()
            note.enqueue("a")
            print("second:", echo.enqueue().id)
            note.enqueue("b")
        assert stored() == ["a", "b"], stored()
        """
    )
    id = output.partition("second: ")[2].split()[0]
    assert f'cannot push the job "shop.tasks.echo" ({id}) after the commit' in output
    assert output.count("after the commit") == 1


def test_a_receiver_that_raises_does_not_stop_the_later_pushes(shop):
    shop.run(
        """
        signals.task_enqueued.connect(lambda **details: raise_error(), weak=False)
        with pytest.raises(OSError), transaction.atomic():
            note.enqueue("a"), note.enqueue("b")
        assert stored() == ["a", "b"], stored()
        """
    )


def test_a_callback_may_run_a_transaction_of_its_own(shop):
    shop.run(
        """
        def roll_back():
            with transaction.atomic():
                note.enqueue("rolled back")
                raise_error()

        with pytest.raises(OSError), transaction.atomic():
            transaction.on_commit(lambda: order("inner"))
            transaction.on_commit(roll_back)
            note.enqueue("outer")
        assert stored() == ["inner", "outer"], stored()
        """
    )


def test_each_database_stores_only_its_own_pushes(shop):
    shop.run(
        """
        connections.settings["other"] = connection.settings_dict | {"NAME": "other.db"}
        options = settings.TASKS["default"]["OPTIONS"] | {"DATABASE": "other"}
        other = jobqueue.django.Backend("other", {"OPTIONS": options})
        with pytest.raises(OSError), transaction.atomic():
            note.enqueue("rolled back")
            with transaction.atomic("other"):
                transaction.on_commit(raise_error, "other")
                other.push(*backend.message(note, "committed"))
        assert stored() == ["committed"], stored()
        """
    )


def test_nothing_is_stored_if_django_refuses_to_run_the_callbacks(shop):
    shop.run(
        """
        with pytest.raises(transaction.TransactionManagementError), transaction.atomic():
            note.enqueue("rolled back")
            connection.run_and_clear_commit_hooks()
        assert stored() == []
        """
    )


def test_a_test_case_captures_the_pushes(shop):
    shop.run(
        """
        from django.test import TestCase
        with TestCase._enter_atomics()["default"]:
            with TestCase.captureOnCommitCallbacks() as callbacks:
                transaction.on_commit(print)
                note.enqueue("captured")
            with TestCase.captureOnCommitCallbacks(execute=True):
                note.enqueue("executed")
            assert len(callbacks) == 2 and callbacks[0] is print and stored() == ["executed"]
            callbacks[1]()
            assert stored() == ["executed", "captured"]
        """
    )


# ---- checks before the commit ------------------------------------------------------------------


@pytest.mark.parametrize(
    "fault, repair",
    [
        ("config set maxmemory 1", "config set maxmemory 0"),
        ("replicaof 127.0.0.1 1", "replicaof no one"),
        ("config set min-replicas-to-write 1", "config set min-replicas-to-write 0"),
    ],
    ids=["full", "read_only", "without_replicas"],
)
def test_a_redis_that_refuses_pushes_rolls_the_transaction_back(shop, fault, repair):
    shop.run(
        f"""
        order("before")
        redis(*{fault.split()})
        pytest.raises(jobqueue.StoreError, order, "refused")
        job = backend.message(note, "refused")
        with transaction.atomic():
            for push in backend.queue.push_many, backend.queue.batch:
                pytest.raises(jobqueue.StoreError, push, [job])
        redis(*{repair.split()})
        order("after")
        assert notes() == stored() == ["before", "after"], (notes(), stored())
        """
    )


def test_a_full_cluster_rolls_the_transaction_back(shop, cluster):
    shop.options["DSN"] = cluster
    shop.run(
        f"""
        order("before")
        for node in {cluster.partition("//")[2].split(",")}:
            subprocess.run(f"redis-cli -u redis://{{node}} config set maxmemory 1".split())
        pytest.raises(jobqueue.StoreError, order, "refused")
        assert notes() == ["before"]
        """
    )


def test_a_redis_that_has_stopped_rolls_the_transaction_back(shop):
    shop.run(
        """
        order("before")
        redis("shutdown", "nosave")
        pytest.raises(jobqueue.StoreError, order, "refused")
        assert notes() == ["before"]
        """
    )


@pytest.mark.parametrize("scheme", ["redis", "postgresql", "mysql"])
def test_an_unreachable_store_rolls_the_transaction_back(shop, scheme):
    shop.make_store_unreachable(scheme)
    shop.run(
        """
        pytest.raises(jobqueue.StoreError, order, "refused")
        with transaction.atomic():
            pytest.raises(jobqueue.StoreError, backend.queue.signal, "job", "paid")
        assert notes() == []
        """,
        migrates=False,
    )


def test_a_test_case_needs_no_store(shop):
    shop.make_store_unreachable()
    shop.run(
        """
        from django.test import TestCase
        with TestCase._enter_atomics()["default"]:
            order("never committed")
            transaction.set_rollback(True)
        """,
        migrates=False,
    )


def test_a_full_redis_still_gets_an_awaited_signal(shop):
    shop.run(
        """
        worker = jobqueue.Worker(backend.queue)
        worker.handle("waits", lambda job, payload: job.wait_for("paid", timeout=3600))
        id = backend.queue.push("waits")
        worker.run_next()
        redis("config", "set", "maxmemory", "1")
        with transaction.atomic():
            backend.queue.signal(id, "paid")
        assert backend.queue.find(id).state == "ready"
        """
    )


def test_a_transaction_checks_redis_with_one_command(shop):
    shop.run(
        """
        order("connects")
        redis("config", "resetstat")
        with transaction.atomic():
            for text in "abc":
                note.enqueue(text)
            lines = redis("info", "commandstats").split()
        calls = {line.partition(",")[0] for line in lines if ":" in line and "config" not in line}
        assert calls == {"cmdstat_evalsha:calls=1", "cmdstat_xadd:calls=1"}, calls  # in the script
        """
    )


def test_a_closed_connection_or_lost_script_does_not_fail_the_check(shop):
    shop.run(
        """
        order("a")
        redis("client", "kill", "type", "normal")
        redis("script", "flush")
        order("b")
        assert stored() == ["a", "b"]
        """
    )


def test_the_check_creates_no_store_if_the_dsn_forbids_that(shop):
    shop.run("")
    shop.options["DSN"] += "?prefix=new&migrate=false"
    shop.run(
        """
        pytest.raises(jobqueue.StoreError, order, "refused")
        assert notes() == [] and not redis("keys", "*new*").strip()
        """,
        migrates=False,
    )


def test_a_store_in_the_transactions_database_is_not_checked(shop):
    shop.run("")
    shop.options = {"ENQUEUE": "on_commit"}
    # Creating the store's tables would wait for the transaction's lock.
    shop.run(
        """
        order("a")
        assert stored() == ["a"]
        """,
        migrates=False,
    )


def test_a_payload_that_is_too_large_rolls_the_transaction_back(shop):
    shop.run(
        """
        pytest.raises(jobqueue.PayloadError, order, "x" * 2**26)
        assert notes() == []
        """
    )
