# SPDX-License-Identifier: MIT
"""Reruns and edited retries (rules F12, F13), on the command line and over HTTP."""
import json
import subprocess
from datetime import UTC, datetime, timedelta

import pytest
from serving import PROGRAM
from stores import STORES

from jobqueue import Worker, task

on_every_store = pytest.mark.parametrize("dsn", STORES, indirect=True)
SECRET = "jq1.0123abcd." + "A" * 44
NOON = datetime(2026, 11, 30, 12, tzinfo=UTC)
PAYLOAD = {
    "customer": 42,
    "zip": "99999",
    "rate": 1.0,
    "big": 2**64 - 1,
    "raw": b"\xff",
    "urgent": False,
    "note": None,
    "at": NOON,
    "day": {"$py:date": "2026-11-30"},
    "items": [1, {7: "x"}],
}


@pytest.fixture
def cli(dsn):
    def run(*arguments, status=0):
        """Returns the standard output, or the standard error of a failure."""
        done = subprocess.run([PROGRAM, *arguments, f"--dsn={dsn}"], capture_output=True, text=True)
        assert done.returncode == status, done.stderr
        return (done.stderr if status else done.stdout).strip()

    return run


def dead(queue, payload=PAYLOAD, **options):
    id = queue.push("mail", payload, **options)
    queue.reserve().fail("no")
    return id


def done(queue, **options):
    id = queue.push("mail", PAYLOAD, **options)
    assert Worker(queue).handle("mail", lambda job, payload: "old").run(stop_when_empty=True) == 0
    return id


def edit(arguments):
    return json.dumps({"arguments": arguments}).encode()


# ---- reruns


@on_every_store
@pytest.mark.parametrize("finish", [dead, done])
def test_a_rerun_is_a_linked_copy(queue, cli, finish):
    options = dict(tags=["a"], group="g", priority=3, tries=7, unique="key", context={"k": "v"})
    old = queue.find(finish(queue, track=True, **options))
    new = queue.find(cli("rerun", old.id))
    for field in "name", "payload", "options", "group", "priority":
        assert getattr(new, field) == getattr(old, field)
    assert (new.unique, new.history, new.context) == ("key", [], {"k": "v", "$rerun_of": old.id})
    assert f"rerun of   {old.id}" in cli("show", new.id)
    assert f'job "{new.id}" has its unique key' in cli("rerun", old.id, status=1)
    queue.reserve().done("new")
    assert (queue.find(new.id).result, queue.find(old.id)) == ("new", old)


def test_the_link_names_the_latest_job_and_outlives_the_payload(queue, cli):
    second = cli("rerun", dead(queue))
    queue.reserve().fail("no")
    third = cli("rerun", second)
    done(queue)
    assert f"rerun of   {second}" in cli("show", third)


def test_a_rerun_is_not_stopped_by_past_deadlines(queue, cli):
    past = datetime.now(UTC) - timedelta(hours=1)
    queue.cancel(id := queue.push("mail", expires=past, retry_until=past))
    assert cli("rerun", id) == queue.reserve().id


@pytest.mark.parametrize("options", [{}, {"id": "once", "idempotent": True}])
def test_a_job_without_its_payload_is_refused(queue, cli, options):
    assert "keep_done or track" in cli("rerun", done(queue, **options), status=1)


def test_a_member_of_a_flow_is_refused(queue, cli):
    queue.batch([("mail", 1)])
    (job := queue.reserve()).fail("no")
    assert "retry it instead" in cli("rerun", job.id, status=1)


def test_a_refusal_does_not_stop_the_other_reruns(queue, cli):
    old, waiting = dead(queue), queue.push("other")
    assert "has not finished" in cli("rerun", waiting, "unknown", old, status=1)
    assert len(queue.jobs(state="ready", name="mail")) == 1


def test_a_full_queue_refuses_a_rerun(queue, server):
    queue.set_capacity("default", 1)
    assert server.request("POST", f"/api/jobs/{dead(queue)}/rerun").error == (409, "conflict")


def test_the_api_reruns_a_job_with_new_arguments(queue, server):
    id = dead(queue, {"customer": 42})
    old = server.get(f"/api/jobs/{id}")
    assert (old["rerun_of"], old["rerun_refusal"], old["edit_refusal"]) == (None, None, None)
    reply = server.post(f"/api/jobs/{id}/rerun", body=edit('{"customer": 43}'))
    new = server.get(f"/api/jobs/{reply['id']}")
    assert (new["rerun_of"], new["payload"]) == (id, {"customer": 43})
    assert "has not finished" in new["rerun_refusal"]


# ---- edits


@on_every_store
@pytest.mark.parametrize("padding", [0, 200_000])
def test_an_edit_keeps_the_job_and_updates_its_lists(queue, cli, server, padding):
    id = dead(queue, {"customer": 42, "text": "x" * padding}, tags=["a"])
    assert cli("retry", id, "--set", "customer=43") == "1 retried"
    history = [(entry["outcome"], entry["message"]) for entry in queue.find(id).history]
    assert history == [("failed", "no"), ("edited", "changed customer")]
    [listed] = server.get("/api/jobs", arg="customer=43", tag="a")["jobs"]
    assert (listed["id"], listed["arguments"]["customer"]) == (id, 43)
    assert server.get("/api/jobs", arg="customer=42")["jobs"] == []


@on_every_store
@pytest.mark.parametrize("paused", [42, 43])
def test_a_retrying_job_is_held_by_its_new_arguments(queue, cli, paused):
    id = queue.push("mail", PAYLOAD, tries=2)
    queue.reserve().release(3600, error=ValueError())
    queue.pause("default", arg=f"customer={paused}")
    cli("retry", id, "--set=customer=43")
    job = queue.reserve()
    assert (job and (job.attempt, job.payload["customer"])) == ((2, 43) if paused == 42 else None)


def test_a_job_that_a_limit_has_selected_must_be_cancelled_first(queue, cli):
    queue.limit("default", arg="customer=42", rate=1, per=3600)
    id = queue.push("mail", PAYLOAD)
    queue.reserve().release(3600)
    assert "cancel it first" in cli("retry", id, "--set=customer=43", status=1)
    queue.cancel(id)
    cli("retry", id, "--set=customer=43")
    assert queue.reserve().id == id


@pytest.mark.parametrize(
    "assignment, value",
    [
        ("customer=43", 43),
        ("customer:=null", None),
        ('customer:="43"', "43"),
        ("zip=01234", "01234"),
        ("zip=12345", "12345"),
        ("zip=", ""),
        ("rate=2", 2.0),
        ("raw=a=b", b"a=b"),
        ("urgent=true", True),
        ("note=5", 5),
        ("note=01234", "01234"),
        ("at=2026-11-30T13:00:00Z", NOON + timedelta(hours=1)),
        ("day=2027-01-01", {"$py:date": "2027-01-01"}),
        ("items=[2]", [2]),
    ],
)
def test_values_keep_their_types(queue, cli, assignment, value):
    cli("retry", dead(queue), "--set", assignment)
    name = assignment.split("=")[0].rstrip(":")
    assert repr(queue.reserve().payload) == repr({**PAYLOAD, name: value})


@pytest.mark.parametrize("old, new", [(1, 2), ([1, "a"], [2, "a"]), ({0: 1}, {0: 2})])
def test_arguments_without_a_name_have_a_number(queue, cli, old, new):
    cli("retry", dead(queue, old), "--set=0=2")
    assert queue.reserve().payload == new


@pytest.mark.parametrize(
    "assignment, message",
    [
        ("custmer=43", 'no argument "custmer", only customer, zip'),
        ("customer=043", 'must be an integer, got "043"'),
        ("customer=4.5", "must be an integer"),
        ("customer=", "must be an integer"),
        ("urgent=1", "must be true or false"),
        ("items=5", "must be a JSON array"),
        ("zip:=abc", '"zip" must be JSON'),
    ],
)
def test_an_invalid_edit_changes_nothing(queue, cli, assignment, message):
    old = queue.find(dead(queue))
    assert message in cli("retry", old.id, "--set=rate=2", "--set", assignment, status=2)
    assert queue.find(old.id) == old


def test_a_dry_run_changes_nothing(queue, cli):
    old = queue.find(dead(queue))
    assert cli("retry", old.id, "--set=rate=2", "--dry-run").endswith("\n1 would be retried")
    assert queue.find(old.id) == old


def test_an_edit_needs_one_id(queue, cli):
    assert "the id of one job" in cli("retry", "all", "--set=rate=2", status=2)


def test_the_api_keeps_types_and_hidden_values(queue, server):
    payload = {**PAYLOAD, "card": "4111", "keys": [SECRET]}
    id = dead(queue, payload, sensitive=["card"])
    text = server.get(f"/api/jobs/{id}")["editable_arguments"]
    assert json.loads(text).keys() == PAYLOAD.keys()
    for invalid in '{"card": "(hidden)",' + text[1:], '{"keys": [],' + text[1:], "{}", "{":
        assert server.request("POST", f"/api/jobs/{id}/retry", body=edit(invalid)).status == 400
    server.post(f"/api/jobs/{id}/retry", body=edit(text.replace("99999", "SW1A")))
    assert repr(queue.reserve().payload) == repr({**payload, "zip": "SW1A"})
    assert queue.find(id).history[-1]["message"] == "changed zip"
    assert server.get(f"/api/jobs/{id}")["payload"]["card"] == "(hidden)"


def test_strings_that_were_cut_are_not_offered(queue, server):
    arguments = {"customer": 42, "text": "x" * 128 + "…"}
    id = dead(queue, {"$arguments": arguments, "$edits": {}})
    assert server.get(f"/api/jobs/{id}")["editable_arguments"] == '{"customer":42}'


def test_the_api_names_the_arguments_that_it_does_not_offer(queue, server):
    id = dead(queue, {"customer": 42, "text": "x" * 6000, "card": "4111"}, sensitive=["card"])
    assert server.get(f"/api/jobs/{id}")["omitted_arguments"] == [
        {"name": "text", "hidden": False},
        {"name": "card", "hidden": True},
    ]


def test_a_float_that_is_changed_to_a_whole_number_stays_a_float(queue, server):
    id = dead(queue, {"amount": 10.0, "count": 1})
    server.post(f"/api/jobs/{id}/retry", body=edit('{"amount": 12, "count": 2}'))
    assert repr(queue.reserve().payload) == repr({"amount": 12.0, "count": 2})


def test_a_dashboard_that_hides_payloads_reruns_but_does_not_edit(queue, serve):
    server, id = serve("--hide-payloads"), dead(queue)
    assert server.get(f"/api/jobs/{id}")["editable_arguments"] is None
    for action in "retry", "rerun":
        assert (
            "hides payloads"
            in server.request("POST", f"/api/jobs/{id}/{action}", body=edit("1")).text
        )
    server.post(f"/api/jobs/{id}/rerun")


def run_with_step(queue, **options):
    """Runs a job that dies after a step, and returns the step's result."""
    results = []

    def handle(job, payload):
        results.append(job.step("read", lambda: payload["customer"], **options))
        job.fail("no", undo=False)

    Worker(queue).handle("mail", handle).run_next()
    return results[0]


def test_stored_steps_need_fresh(queue, cli):
    id = queue.push("mail", PAYLOAD)
    run_with_step(queue)
    assert "--fresh" in cli("retry", id, "--set=customer=43", status=1)
    cli("retry", id, "--set=customer=43", "--fresh")
    assert run_with_step(queue) == 43


def test_pending_undos_refuse_an_edit(queue, cli):
    id = queue.push("mail", PAYLOAD)
    run_with_step(queue, undo=lambda: None)
    assert "pending undos" in cli("retry", id, "--set=customer=43", "--fresh", status=1)


# ---- derived unique keys


def dead_task(queue, unique, **arguments):
    send = task("mail", unique=unique)(lambda invoice, copies: None)
    id = send.push(queue, **arguments).id
    queue.reserve().fail("no")
    return id


@pytest.mark.parametrize("command", ["retry", "rerun"])
@pytest.mark.parametrize(
    "unique, invoice", [("invoice", 42), ("invoice", "A-42"), ("invoice", 1), (True, 42)]
)
def test_an_edit_that_outdates_the_unique_key_is_refused(queue, cli, command, unique, invoice):
    """The job would swallow the next push for the old invoice."""
    id = dead_task(queue, unique, invoice=invoice, copies=1)
    assert "push a new job" in cli(command, id, "--set=invoice=43", status=1)
    assert queue.stats("default").ready == 0


@pytest.mark.parametrize("invoice", [42, "A-42"])
def test_an_argument_that_is_not_in_the_unique_key_can_be_edited(queue, cli, invoice):
    id = dead_task(queue, "invoice", invoice=invoice, copies=1)
    cli("retry", id, "--set=copies=2")
    assert queue.reserve().payload == {"invoice": invoice, "copies": 2}
