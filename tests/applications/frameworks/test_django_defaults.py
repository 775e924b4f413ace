# SPDX-License-Identifier: MIT
"""With default settings, a Django task behaves as under db_worker (rules C17 and B8)."""
import os
import signal
import time
import uuid
from typing import Any

import pytest
from test_django import on_sqlite, project  # noqa: F401 (a fixture)

HELPERS = """
        from shop.default_tasks import *

        def work(*options):  # unlike the prelude's, it sets no tries
            command = [sys.executable, sys.argv[0], "jobqueue", "work", "--backoff=0", *options]
            subprocess.run([*command, "--stop-when-empty-for=0.3"], check=True)

        def work_here():
            backend.create_worker().run(processes=0, stop_when_empty=True)
"""


@pytest.fixture
def run(project):  # noqa: F811
    project.options["IMPORTS"] = ["shop.default_tasks"]
    return lambda script: project.run(HELPERS + script)


@on_sqlite
@pytest.mark.parametrize(
    "task, tries",
    [
        ("plain", 1),
        ("plain_with_context", 1),
        ("with_options", 1),
        ("with_steps", 3),
        ("with_retry_on", 3),
        ("with_tries", 2),
    ],
)
def test_the_tries_depend_on_the_declaration(run, task, tries):
    run(
        f"""
        result = {task}.enqueue()
        work()
        assert (refreshed(result).status, len(notes())) == ("FAILED", {tries}), notes()
        """
    )


@on_sqlite
@pytest.mark.parametrize(
    "options, arguments",
    [
        ({"WORKER": {"tries": 2}}, []),
        ({"POOLS": {"all": {"tries": 2}}}, []),
        ({"TASK_OPTIONS": {"shop.default_tasks.plain": {"tries": 2}}}, []),
        ({}, ["--tries=2"]),
    ],
    ids=["worker", "pool", "task_options", "command"],
)
def test_the_settings_can_give_a_task_more_tries(project, run, options, arguments):  # noqa: F811
    project.options |= options
    run(
        f"""
        plain.enqueue()
        work(*{arguments})
        assert len(notes()) == 2, notes()
        """
    )


@on_sqlite
def test_a_native_task_keeps_three_tries(run):
    run(
        """
        native.delay()
        work()
        assert len(notes()) == 3, notes()
        """
    )


@on_sqlite
@pytest.mark.parametrize("arguments, has_timeout", [([], False), (["--timeout=600"], True)])
def test_a_task_has_a_timeout_only_if_one_is_set(run, arguments, has_timeout):
    run(
        f"""
        results = [task.enqueue() for task in (has_timeout, has_timeout_with_steps)]
        work(*{arguments})
        assert [refreshed(result).return_value for result in results] == [{has_timeout}] * 2
        """
    )


@on_sqlite
def test_a_timeout_of_none_overrides_the_workers(project, run):  # noqa: F811
    """Rule I1."""
    project.options["TASK_OPTIONS"] = {"shop.default_tasks.has_timeout": {"timeout": None}}
    run(
        """
        results = [task.enqueue() for task in (has_timeout, has_timeout_despite_none)]
        work("--timeout=600")
        assert [refreshed(result).return_value for result in results] == [False, False]
        """
    )


@on_sqlite
def test_the_worker_warns_of_jobs_in_a_queue_that_it_was_not_given(run):
    """Rule N14."""
    run(
        """
        native_unlisted.push(backend.queue)
        command = [sys.executable, sys.argv[0], "jobqueue", "work", "--max-time=60"]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as worker:
            has_warned = any('waiting in the queue "unlisted"' in line for line in worker.stderr)
            worker.terminate()
        assert has_warned
        """
    )


@on_sqlite
def test_a_task_that_is_killed_does_not_run_again(run):
    run(
        """
        result = crash.enqueue()
        work()
        assert (refreshed(result).status, result.attempts) == ("FAILED", 1)
        """
    )


@on_sqlite
@pytest.mark.parametrize("tries, status", [([], "FAILED"), (["--tries=2"], "READY")])
def test_a_hard_stop_uses_the_only_try(project, run, tries, status):  # noqa: F811
    run("        run_forever.enqueue()")
    with project.start("jobqueue", "work", "--drain=0.1", *tries) as worker:
        while not (project.directory / "started").exists():
            assert worker.poll() is None
            time.sleep(0.05)
        worker.send_signal(signal.SIGTERM)
    run(
        f"""
        assert backend.get_result(open("started").read()).status == "{status}"
        """
    )


@on_sqlite
@pytest.mark.parametrize("task", ["plain", "crash"])
def test_a_retry_that_is_already_waiting_runs_once(run: Any, task: str) -> None:
    run(
        f"""
        result = {task}.enqueue()
        work("--tries=3", "--backoff=3600")  # version 0.1.0 had three tries
        assert (refreshed(result).status, result.attempts) == ("READY", 1)
        backend.queue.reschedule(result.id, delay=0)
        work()
        history = backend.queue.find(result.id).history
        outcomes = [entry["outcome"] for entry in history if entry["worker"]]
        assert refreshed(result).status == "FAILED" and outcomes == outcomes[:1] * 2, history
        """
    )


@on_sqlite
@pytest.mark.parametrize("was_retried", [False, True])
def test_a_task_whose_worker_is_killed_does_not_run_again(run: Any, was_retried: bool) -> None:
    run(
        f"""
        result = kill_worker.enqueue(fails_first={was_retried})
        if {was_retried}:
            work("--tries=3", "--backoff=3600")
            backend.queue.reschedule(result.id, delay=0)
        pytest.raises(subprocess.CalledProcessError, work, "--processes=0", "--lease=1")
        while not refreshed(result).is_finished:
            work()
        assert (result.status, len(notes())) == ("FAILED", 1 + {was_retried}), notes()
        """
    )


@on_sqlite
def test_rescheduling_the_task_of_a_killed_worker_does_not_repeat_it(run: Any) -> None:
    run(
        """
        result = kill_worker.enqueue(fails_first=False)
        pytest.raises(subprocess.CalledProcessError, work, "--processes=0", "--lease=1")
        while refreshed(result).status != "READY":
            work("--queue=mail", "--stop-when-empty-for=2")  # only rescues the job
        backend.queue.reschedule(result.id, delay=0)
        work()
        assert (refreshed(result).status, notes()) == ("FAILED", ["killed"])
        """
    )


HOUR, TWO_WEEKS = 3600, 14 * 86400
KEPT_FOR = """
        def kept_for(id):
            job = backend.queue.find(id)
            return round((job.kept_until - job.history[-1]["ended"]).total_seconds(), -2)
"""


@pytest.mark.parametrize("project", ["sqlite", "postgresql", "mariadb"], indirect=True)
def test_an_sql_store_keeps_a_result_for_two_weeks(run: Any) -> None:
    run(
        f"""{KEPT_FOR}
        result, native_id = echo.enqueue(), native_note.using(track=True).delay(text="a")
        work()
        assert (kept_for(result.id), kept_for(native_id)) == ({TWO_WEEKS}, {HOUR})
        """
    )


@on_sqlite
@pytest.mark.parametrize(
    "options, arguments, seconds",
    [
        ({"WORKER": {"keep_done": 7200}}, [], 7200),
        ({"WORKER": {"keep_done": 0}}, [], HOUR),
        ({"POOLS": {"all": {"keep_done": 7200}}}, [], 7200),
        ({"TASK_OPTIONS": {"shop.tasks.echo": {"keep_done": 7200}}}, [], 7200),
        ({}, ["--keep-done=7200"], 7200),
        ({"DSN": "sqlite:jobs.db?keep_done=0"}, [], HOUR),
        ({"DSN": "sqlite:jobs.db?history_size=0"}, [], HOUR),
        ({"DSN": "sqlite:jobs.db?history_size=0&keep_done=7200"}, [], 7200),
        ({"DSN": "sqlite:jobs.db?history_size=1"}, [], TWO_WEEKS),
    ],
)
def test_the_settings_decide_how_long_a_result_is_kept(
    project: Any, run: Any, options: Any, arguments: list[str], seconds: int  # noqa: F811
) -> None:
    project.options |= options
    run(
        f"""{KEPT_FOR}
        result = echo.enqueue()
        work(*{arguments})
        assert kept_for(result.id) == {seconds}, kept_for(result.id)
        """
    )


@on_sqlite
def test_redis_keeps_a_result_for_an_hour(project: Any, run: Any) -> None:  # noqa: F811
    server = os.environ["JOBQUEUE_TEST_REDIS"].partition("?")[0]
    project.options["DSN"] = f"{server}?prefix={uuid.uuid4().hex}"
    run(
        f"""{KEPT_FOR}
        result = echo.enqueue()
        work()
        assert kept_for(result.id) == {HOUR}
        """
    )


@on_sqlite
@pytest.mark.parametrize("extra", [{}, {"idempotent": True, "idempotent_for": 0.001}])
def test_the_id_of_an_untracked_push_is_not_kept_for_two_weeks(run: Any, extra: Any) -> None:
    run(
        f"""
        name, payload, options = backend.message(echo)
        options |= dict(id="report", **{extra})
        backend.push(name, payload, options)
        work()
        backend.push(name, payload, options)
        assert backend.queue.find("report").state == "ready"
        """
    )


@on_sqlite
def test_keep_dead_may_be_shorter_than_two_weeks(run: Any) -> None:
    run(
        f"""{KEPT_FOR}
        result = plain.enqueue()
        work("--keep-dead=7200")
        assert kept_for(result.id) == 7200
        """
    )


@pytest.mark.parametrize("project", ["sqlite", "postgresql", "mariadb"], indirect=True)
def test_large_arguments_and_results_are_stored_in_a_transaction(run: Any) -> None:
    run(
        """
        with transaction.atomic():
            result = repeat.enqueue("x" * 1_200_000, 2)
        work()
        assert len(refreshed(result).return_value) == 2_400_000
        """
    )


@pytest.mark.parametrize("project", ["mariadb"], indirect=True)
def test_a_result_that_the_server_refuses_does_not_repeat_the_task(run: Any) -> None:
    run(
        """
        result = repeat.enqueue("x", 40_000_000)
        work()
        job = backend.queue.find(result.id)
        assert (job.state, job.deliveries, bool(job.result_error)) == ("done", 1, True), job.state
        """
    )


@on_sqlite
@pytest.mark.parametrize("enqueue", ["in_transaction", "immediately"])
def test_schedules_default_to_the_time_zone_of_the_project(project, run, enqueue):  # noqa: F811
    project.options["ENQUEUE"] = enqueue
    run(
        """
        settings.TIME_ZONE = "Asia/Tokyo"
        backend.create_worker().store_schedules()
        backend.queue.schedule("created", backend.message(note, "a"), cron="@yearly")
        async_to_sync(backend.queue.aschedule)("awaited", "a", cron="@yearly")
        zones = {s["name"].rpartition(".")[2]: s["timezone"] for s in backend.queue.schedules()}
        in_tokyo = dict.fromkeys(["yearly", "native_yearly", "created", "awaited"], "Asia/Tokyo")
        assert zones == {**in_tokyo, "yearly_in_utc": "UTC", "daily": None}, zones
        """
    )


@on_sqlite
@pytest.mark.parametrize("task", ["waiting", "running"])
def test_a_cancellation_is_signalled_but_logs_no_error(run, task):
    run(
        f"""
        errors = record_errors()
        result = cancel_itself.enqueue()
        if "{task}" == "waiting":
            backend.queue.cancel(result.id)
        work_here()
        assert backend.queue.find(result.id).reason == "cancelled"
        assert signals_of(result)[-1] == ["task_finished", "FAILED"]
        assert not errors, errors
        """
    )


@on_sqlite
def test_a_failure_after_a_cancellation_is_logged_as_an_error(run):
    run(
        """
        errors = record_errors()
        backend.queue.cancel(plain.enqueue().id)
        work_here()
        failed = plain.enqueue()
        work_here()
        assert len(errors) == 1 and failed.id in errors[0], errors
        """
    )


@pytest.mark.parametrize("project", ["sqlite", "postgresql", "mariadb"], indirect=True)
def test_a_duplicate_in_a_transaction_gets_the_result_of_the_first_task(run):
    run(
        """
        earlier = once.enqueue("earlier")
        with transaction.atomic():
            results = [once.enqueue(text) for text in ("earlier", "new", "new")]
        assert [result.id for result in results] == [earlier.id, results[1].id, results[1].id]
        work()
        assert [refreshed(result).return_value for result in results] == ["earlier", "new", "new"]
        assert notes() == ["earlier", "new"], notes()
        """
    )


def test_a_unique_task_that_is_rolled_back_is_not_stored(run):
    run(
        """
        with transaction.atomic():
            with transaction.atomic():
                result = once.enqueue("rolled back")
                transaction.set_rollback(True)
        pytest.raises(exceptions.TaskResultDoesNotExist, result.refresh)
        """
    )


@on_sqlite
def test_sensitive_covers_nested_values_of_a_parameter(run):  # rule P4
    run(
        """
        import jobqueue
        result = pay.enqueue([{"iban": "first"}], {"payment": {"iban": "second"}, "shop": "Oslo"})
        work()
        dashboard = jobqueue.Dashboard(backend.queue)
        page = dashboard.handle("GET", f"/api/jobs/{result.id}", "/", "", "", b"")[2]
        assert b"first" not in page and b"second" not in page, page
        assert b"'shop': 'Oslo'" in page, page
        """
    )
