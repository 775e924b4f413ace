# SPDX-License-Identifier: MIT
"""An erasure reaches the tasks that a task has published, and the result backend (rule F10)."""
import os
import sys

import pytest
from celery import chain, chord, group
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

    @app.task(name="bounce", shared=False)
    def bounce(to):
        raise ValueError(to)

    return app


def work(app):
    assert app.create_worker().run("celery", processes=0, stop_when_empty=True) == 0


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


@BY_EACH_FILTER
def test_a_subtask_is_erased_after_its_origins_are_gone(app, filter):
    for address in ADA, BOB:
        app.send_task("mail", [address])
    work(app)
    app.queue.forget(state="done", all=True)
    app.queue.forget(state="any", **filter)
    assert waiting(app) == ["bob"]


@BY_CUSTOMER
@pytest.mark.parametrize("options", [{}, {"newer_than": 3600}])
def test_a_job_that_holds_another_persons_task_stays_and_is_named(app, filter, options):
    bill = app.tasks["bill"]
    (bill.si(42) | app.tasks["render"].s() | bill.si(42) | bill.si(45)).delay()
    [job] = app.queue.jobs(state="any")
    assert app.queue.forget(state="any", **filter, **options, dry_run=True) == 0
    with pytest.raises(ActionIncomplete, match=job.id):
        app.queue.forget(state="any", **filter, **options)
    assert app.queue.find(job.id)


@BY_EACH_FILTER
@pytest.mark.parametrize("people", [(ADA, BOB), (BOB, ADA)])
def test_no_program_erases_a_chain_of_two_people(app, filter, people):
    chain(map(app.tasks["mail"].si, people)).delay()
    [job] = app.queue.jobs(state="any")
    for queue in Queue(app.queue.dsn), app.queue:
        with pytest.raises(ActionIncomplete, match=job.id):
            queue.forget(state="any", **filter)
    work(app)
    app.queue.forget(state="any", **filter)
    assert waiting(app) == ["bob"]


@BY_CUSTOMER
def test_a_chain_of_one_person_is_erased_without_an_error(app, filter):
    (app.tasks["bill"].si(42) | app.tasks["render"].s() | app.tasks["bill"].si(42)).delay()
    assert app.queue.forget(state="any", **filter) == 1


@pytest.fixture(params=["counting", "polling", "chains"])
def publish_chord(request, app, tmp_path):
    """Returns a function that bills customers, and returns the id of the body, which never runs."""
    if request.param == "polling":
        app.backend_cls = app.conf.result_backend = f"file://{tmp_path}"

    @app.task(name="report", shared=False)
    def report(results):
        pass

    def publish(*customers):
        members = [app.tasks["bill"].si(customer) for customer in customers]
        if request.param == "chains":
            members = [member | app.tasks["mail_all"].si([]) for member in members]
        return chord(members, report.s().set(queue="idle")).delay().id

    return publish


def publish_body(app):
    work(app)
    if app.queue.jobs(state="waiting", name="celery.chord_unlock"):
        app.queue.retry(state="delayed", name="celery.chord_unlock")
        app.create_worker().run("idle", processes=0, max_jobs=1)


@BY_CUSTOMER
@pytest.mark.parametrize("has_run", [False, True])
def test_a_chord_of_one_person_is_erased_with_its_body(app, publish_chord, filter, has_run):
    body = publish_chord(42, 42)
    chord_id = app.queue.jobs(state="ready")[0].context["$chord"]
    if has_run:
        publish_body(app)
        assert app.queue.find(body).options["tags"] == ["customer:42"]
    app.queue.forget(state="any", **filter)
    assert {job.name for job in app.queue.jobs(state="any")} <= {"celery.chord_unlock"}
    assert list(app.queue.jobs(state="waiting")) == []
    assert app.backend.get_result(chord_id) is None


@BY_CUSTOMER
@pytest.mark.parametrize("customers", [(42, 47), (47, 42)])
def test_a_shared_chord_is_named_until_it_has_finished(app, publish_chord, filter, customers):
    body = publish_chord(*customers)
    [member] = app.queue.jobs(state="any", tag="customer:42")
    for advance in work, publish_body:
        with pytest.raises(ActionIncomplete, match=member.id):
            app.queue.forget(state="any", **filter)
        advance(app)
    assert "tags" not in app.queue.find(body).options
    with pytest.raises(ActionIncomplete, match="share a chord"):
        app.queue.forget(state="any", **filter)
    app.queue.reserve("idle").done()
    assert app.queue.forget(state="any", **filter) > 0


def test_the_copy_of_an_unfinished_chords_results_in_redis_is_named(app):
    url = os.environ.get("JOBQUEUE_TEST_REDIS") or pytest.skip("JOBQUEUE_TEST_REDIS is not set")
    app.backend_cls = app.conf.result_backend = url.partition("?")[0]
    mail = app.tasks["mail"]
    body = chord([mail.si(ADA), mail.si(ADA).set(queue="idle")], app.tasks["render"].s()).delay()
    work(app)
    with pytest.raises(ActionIncomplete, match=f"contain {body.parent.id}"):
        app.queue.forget(state="any", arg=f"to={ADA}")
    assert app.backend.client.keys(f"*{body.parent.id}*")


@BY_CUSTOMER
def test_a_chunk_of_one_person_is_erased(app, filter):
    app.tasks["bill"].chunks([(42,), (42,), (46,)], 2).delay()
    assert app.queue.forget(state="any", **filter) == 1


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
    with pytest.raises(ActionIncomplete, match=f"later job that matches.*{job.id}"):
        app.queue.forget(state="any", **filter)
    assert app.queue.find(job.id)


def test_a_hidden_member_is_not_found_by_its_argument(app):
    (app.tasks["bill"].si(46) | app.tasks["bill"].si(42).set(argsrepr="?")).delay()
    assert app.queue.forget(state="any", arg="customer=42") == 0


@BY_EACH_FILTER
def test_the_error_is_erased_from_the_results_of_tasks_that_never_ran(app, filter):
    bounce, render = app.tasks["bounce"], app.tasks["render"]
    canvases = bounce.si(ADA) | render.s(), chord([bounce.si(ADA), bounce.si(ADA)], render.s())
    ids = [canvas.delay().id for canvas in canvases]
    work(app)
    assert all(ADA in str(app.AsyncResult(id).result) for id in ids)
    app.queue.forget(state="any", **filter)
    assert [app.AsyncResult(id).result for id in ids] == [None, None]


def test_the_error_is_erased_from_the_result_of_a_nested_canvas(app, tmp_path):
    (results := tmp_path / "results").mkdir()
    app.backend_cls = app.conf.result_backend = f"file://{results}"
    render = app.tasks["render"]
    (app.tasks["bounce"].si(ADA) | group(render.s(), render.s()) | render.s()).delay()
    work(app)
    assert len(list(results.iterdir())) > 1
    app.queue.forget(state="any", arg=f"to={ADA}")
    assert list(results.iterdir()) == []


def test_the_result_of_a_shared_chords_body_is_erased(app):
    mail = app.tasks["mail"]
    body = chord([mail.si(ADA), mail.si(BOB)], app.tasks["celery.accumulate"].s()).delay().id
    work(app)
    assert app.AsyncResult(body).result == [[ADA, BOB]]
    app.queue.forget(state="any", arg=f"to={ADA}")
    assert app.AsyncResult(body).result is None


def test_a_completed_chunk_is_reported(app):
    app.tasks["bill"].chunks([(42,), (46,)], 2).delay()
    work(app)
    with pytest.raises(ActionIncomplete, match="completed chunks"):
        app.queue.forget(state="any", arg="customer=42")


def test_a_completed_chunk_that_is_retained_is_erased(app):
    app.conf.jobqueue_worker = {"keep_done": 86400}
    [chunk] = app.tasks["bill"].chunks([(42,), (46,)], 2).delay().results
    work(app)
    assert app.queue.forget(state="any", arg="customer=42") == 1
    assert chunk.state == "PENDING"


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


def test_an_erasure_fails_if_results_may_have_outlived_their_summaries(app, tmp_path):
    queue = Queue(f"sqlite://{tmp_path}/jobs.db", history_size=0)
    queue.push("other")
    queue.reserve("default").done()
    queue.close()
    with pytest.raises(ActionIncomplete, match='history_size of queue "default"'):
        app.queue.forget(state="any", search=ADA)


def test_keep_done_makes_long_lived_results_erasable(app):
    app.conf.result_expires = 14 * 86400
    with pytest.raises(ActionIncomplete, match="over a week ago"):
        app.queue.forget(state="any", search=ADA)
    app.conf.jobqueue_worker = {"keep_done": 14 * 86400}
    id = app.send_task("mail", [ADA]).id
    work(app)
    assert app.queue.find(id)
    app.queue.forget(state="any", search=ADA)
    assert app.AsyncResult(id).result is None
