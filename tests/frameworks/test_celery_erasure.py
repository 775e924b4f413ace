# SPDX-License-Identifier: MIT
"""An erasure reaches the tasks that a task has published, and the result backend (rule F10)."""
import sys

import pytest
from celery import chord
from jobqueue import ActionIncomplete, Queue, console
from jobqueue.celery import Celery

ADA, BOB = "ada@example.com", "bob@example.com"
BY_EACH_FILTER = pytest.mark.parametrize("filter", [{"arg": f"to={ADA}"}, {"search": ADA}])
BY_CUSTOMER = pytest.mark.parametrize(
    "filter", [{"tag": "customer:42"}, {"arg": "customer=42"}, {"search": "42"}]
)


@pytest.fixture
def app(tmp_path):
    app = Celery(jobqueue_dsn=f"sqlite://{tmp_path}/jobs.db", backend="cache+memory://")

    @app.task(name="mail_all", shared=False)
    def mail_all(to):
        for address in to:
            mail.delay(address)

    @app.task(name="mail", shared=False)
    def mail(to):
        render.delay(to[:3])
        return to

    @app.task(name="render", shared=False)
    def render(page):
        app.send_task("print", [page], queue="idle")

    @app.task(name="bill", shared=False, jobqueue_tags=["customer:{customer}"])
    def bill(customer):
        pass

    return app


def work(app):
    assert app.create_worker().run(processes=0, stop_when_empty=True) == 0


def waiting(app):
    return sorted(job.arguments["0"] for job in app.queue.jobs("idle", "ready"))


@BY_EACH_FILTER
def test_only_the_persons_part_of_a_fan_out_is_erased(app, filter):
    app.send_task("mail_all", [[ADA, BOB]])
    work(app)
    app.queue.forget(state="any", **filter)
    assert waiting(app) == ["bob"]


@BY_EACH_FILTER
def test_the_next_member_stays_if_it_names_someone_else(app, filter):
    (app.tasks["mail"].si(ADA) | app.tasks["mail"].si(BOB)).delay()
    work(app)
    app.queue.forget(state="any", **filter)
    assert waiting(app) == ["bob"]


@BY_EACH_FILTER
def test_the_successor_of_a_task_for_several_people_stays_and_is_named(app, filter):
    last = (app.tasks["mail_all"].si([ADA, BOB]) | app.tasks["render"].si("report")).delay()
    work(app)
    with pytest.raises(ActionIncomplete, match=last.id):
        app.queue.forget(state="any", **filter)
    assert waiting(app) == ["bob", "report"]


def test_a_chords_body_does_not_belong_to_the_last_member(app):
    chord(map(app.tasks["mail"].si, [BOB, ADA]), app.tasks["render"].si("report")).delay()
    work(app)
    app.queue.forget(state="any", arg=f"to={ADA}")
    assert waiting(app) == ["bob", "report"]


def test_a_repetition_finds_the_subtask_that_was_running(app):
    app.send_task("mail", [ADA])
    work(app)
    job = app.queue.reserve("idle")
    with pytest.raises(ActionIncomplete, match=job.id):
        app.queue.forget(state="any", search=ADA)
    job.fail("out of paper")
    app.queue.forget(state="any", search=ADA)
    assert list(app.queue.jobs()) == []


@BY_CUSTOMER
def test_another_persons_member_inside_an_erased_job_is_named(app, filter):
    bill = app.tasks["bill"]
    last = (bill.si(42) | app.tasks["render"].s() | bill.si(42) | bill.si(45)).delay()
    with pytest.raises(ActionIncomplete, match=rf"erased one: bill\[{last.id}\]"):
        app.queue.forget(state="any", **filter)
    assert app.queue.forget(state="any", **filter) == 0


@BY_CUSTOMER
def test_a_chain_of_one_person_is_erased_without_an_error(app, filter):
    (app.tasks["bill"].si(42) | app.tasks["render"].s() | app.tasks["bill"].si(42)).delay()
    assert app.queue.forget(state="any", **filter) == 1


@BY_CUSTOMER
def test_a_chord_that_cannot_finish_is_named(app, filter, tmp_path):
    app.backend_cls = app.conf.result_backend = f"file://{tmp_path}"
    body = chord(map(app.tasks["bill"].si, [42, 47]), app.tasks["render"].s()).delay()
    [unlock] = app.queue.jobs(name="celery.chord_unlock", state="any")
    with pytest.raises(ActionIncomplete, match=f"{body.id}.*{unlock.id}"):
        app.queue.forget(state="any", **filter)


@BY_CUSTOMER
@pytest.mark.parametrize(
    "canvas",
    [
        lambda bill: bill.si(46) | bill.si(42),
        lambda bill: bill.si(46).set(compression="zlib", link=bill.si(customer=42)),
        lambda bill: bill.si(46) | chord([bill.si(47), bill.si(42)], bill.si(48)),
        lambda bill: bill.chunks([(46,), (42,)], 2),
    ],
    ids=["chain", "callback", "nested", "chunks"],
)
def test_a_job_that_holds_the_persons_task_stays_and_is_named(app, filter, canvas):
    canvas(app.tasks["bill"]).delay()
    [job] = app.queue.jobs(state="any")
    with pytest.raises(ActionIncomplete, match=f"hold a match: {job.id}"):
        app.queue.forget(state="any", **filter)
    assert app.queue.find(job.id)


def test_a_hidden_member_is_not_found_by_its_argument(app):
    (app.tasks["bill"].si(46) | app.tasks["bill"].si(42).set(argsrepr="?")).delay()
    assert app.queue.forget(state="any", arg="customer=42") == 0


@pytest.fixture
def stored_results(app):
    """Runs a task for each person. Returns a function that reads the results from the backend."""
    ids = [app.send_task("mail", [to]).id for to in (ADA, BOB)]
    work(app)
    return lambda: [app.AsyncResult(id).result for id in ids]


def test_the_applications_command_erases_results(app, stored_results, monkeypatch):
    monkeypatch.setattr(sys.modules[__name__], "shop", app, raising=False)
    command = ["jobqueue", "forget", f"--app={__name__}:shop", "--state=any", f"--arg=to={ADA}"]
    assert console.run([*command, "--dry-run"]) == 0
    assert stored_results() == [ADA, BOB]
    assert console.run([*command, "--force"]) == 0
    assert stored_results() == [None, BOB]


def test_the_application_finishes_the_erasure_of_another_program(app, stored_results):
    with pytest.raises(ActionIncomplete, match="result backend"):
        Queue(app.queue.dsn).forget(state="any", search=ADA)
    app.queue.forget(state="any", search=ADA)
    assert stored_results() == [None, BOB]


def test_an_erasure_can_be_repeated_after_an_error_of_the_backend(app, stored_results, monkeypatch):
    def refuse(id):
        raise OSError("the backend is down")

    with monkeypatch.context() as patch, pytest.raises(ActionIncomplete, match="is down"):
        patch.setattr(app.backend, "forget", refuse)
        app.queue.forget(state="any", search=ADA)
    app.queue.forget(state="any", search=ADA)
    assert stored_results() == [None, BOB]
