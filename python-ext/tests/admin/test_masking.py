# SPDX-License-Identifier: MIT
"""What is masked in a list is masked everywhere that operators look (rules P4 and P5)."""
import json
import logging

import pytest

from jobqueue import Dashboard, Queue, Worker

VALUE, HIDDEN = "swordfish", "(hidden)"
LONG_VALUE = "eyJhbGciOi." + "x" * 300 + VALUE
SMTP = {"host": "mail", "password": VALUE}
PHP_JOB = (
    'O:4:"Send":4:{s:4:"rate";d:1.5;s:4:"suit";E:9:"Suit:Club";s:4:"list";C:1:"L":3:{a;b}'
    's:6:"config";O:4:"Smtp":2:{s:4:"port";N;s:11:"\0*\0password";s:9:"swordfish";}}'
)
ENVELOPES = {
    "django": [{"accounts": [SMTP]}],
    "celery": json.dumps([[{"accounts": [SMTP]}], {}]),
    "laravel": json.dumps({"data": {"command": PHP_JOB}}),
    "chain": f'a:1:{{s:7:"chained";a:1:{{i:0;s:{len(PHP_JOB)}:"{PHP_JOB}";}}}}',
    "symfony": PHP_JOB.replace('"', '\\"').replace("\0", "\\0"),
}
# A payload, its push options, and the value that its handler quotes.
JOBS = {
    "flat": ({"user": 1, "password": VALUE}, {}, VALUE),
    "number": ({"user": 1, "otp": 40931877}, {}, "40931877"),
    "list": ({"user": 1, "tokens": ["other", VALUE]}, {}, VALUE),
    "deep": ({"user": 1, "accounts": [{"smtp": SMTP}]}, {}, VALUE),
    "large": ({"user": 1, "password": VALUE, "file": "x" * 100_000}, {}, VALUE),
    "sensitive": ({"user": 1, "to": {"IBAN": VALUE}}, {"sensitive": ["to.iban"]}, VALUE),
    "envelope": ({"$arguments": {"token": VALUE}, "$edits": {}, "args": [VALUE]}, {}, VALUE),
    "long": ({"$arguments": {"token": LONG_VALUE}, "args": [LONG_VALUE]}, {}, LONG_VALUE),
    "parameter": ({"$arguments": {"iban": VALUE}, "args": [VALUE]}, {"sensitive": ["iban"]}, VALUE),
    "context": ({"user": 1}, {"context": {"auth_token": VALUE}}, VALUE),
    **{
        name: ({"$arguments": {"user": 1}, "body": body, "repr": VALUE}, {}, VALUE)
        for name, body in ENVELOPES.items()
    },
}
each_job = pytest.mark.parametrize("payload, options, value", JOBS.values(), ids=list(JOBS))


@pytest.fixture
def queue(directory):
    return Queue(f"sqlite:{directory}/queue.db")


def request(queue, method, target, body=b""):
    status, _, reply = Dashboard(queue).handle(method, f"/api/{target}", "/", "", "", body)
    return status, json.loads(reply)


def get(queue, target):
    status, reply = request(queue, "GET", target)
    assert status == 200, reply
    return reply


def work(queue, handler, processes=0):
    worker = Worker(queue, processes=processes, output="quiet", tries=1)
    worker.handle("a", handler)
    worker.run(stop_when_empty=True)


@each_job
@pytest.mark.parametrize("processes", [0, 1])
def test_page_of_a_failed_job_has_no_hidden_value(queue, payload, options, value, processes):
    def sign_in(job, payload):
        job.step("link", lambda: {"url": f"https://shop.example/?key={value}", "status": "sent"})
        job.progress(50, f"trying {value}")
        logging.getLogger().warning("signing in with %s", value)
        raise ValueError(f"wrong password {value}")

    id = queue.push("a", payload, **options)
    work(queue, sign_in, processes)

    page, steps = get(queue, f"jobs/{id}"), get(queue, f"jobs/{id}/steps")["steps"]
    assert value[-8:] not in str([page, steps, get(queue, "jobs"), get(queue, "dead/groups")])
    assert page["last_error"]["message"] == "wrong password ***"
    assert page["progress"]["note"] == "trying ***"
    assert "signing in with ***" in page["history"][0]["log"]
    assert steps[0]["value"] == {"url": HIDDEN, "status": "sent"}
    assert value in str(queue.steps(id)[0].value)


@each_job
def test_result_is_masked_only_for_operators(queue, payload, options, value):
    id = queue.push("a", payload, track=True, **options)
    work(queue, lambda job, payload: {"header": f"Bearer {value}", "count": 3})
    assert get(queue, f"jobs/{id}")["result"] == {"header": HIDDEN, "count": 3}
    assert queue.find(id).result == {"header": f"Bearer {value}", "count": 3}


@pytest.mark.parametrize("quote", [repr, json.dumps, lambda text: text.replace("/", "\\/")])
def test_escaped_credential_is_masked(queue, quote):
    def sign_in(job, payload):
        raise ValueError(quote(payload["password"]))

    id = queue.push("a", {"password": "a/b\\c\"d'" + VALUE})
    work(queue, sign_in)
    assert queue.find(id).last_error["message"].strip("'\"") == "***"


def test_payload_keeps_what_is_not_hidden(queue):
    secret = "jq1.01234567." + "A" * 40
    payload = {"max_tokens": 9, "smtp": SMTP, "api_key": secret, "code": "DE", "rows": [[1, "a"]]}
    shown = get(queue, f"jobs/{queue.push('a', payload)}")["payload"]
    assert shown == payload | {"smtp": SMTP | {"password": HIDDEN}}


def test_envelope_without_hidden_arguments_is_shown(queue):
    # Neither a value that is named like a credential nor a framework's own keys hide it.
    job = 'a:2:{s:5:"class";s:8:"ApiToken";s:4:"lock";O:1:"L":1:{s:3:"key";s:5:"order";}}'
    payload = {"$arguments": {"user": 1}, "body": job, "envelope": '{"routing_key": "celery"}'}
    assert get(queue, f"jobs/{queue.push('a', payload)}")["payload"] == payload


@pytest.mark.parametrize("text", [VALUE, "4093", "only-in-the-envelope"])
def test_search_uses_the_real_values(queue, text):
    arguments = {"token": VALUE, "otp": 4093}
    id = queue.push("a", {"$arguments": arguments, "args": [VALUE, 4093, "only-in-the-envelope"]})
    assert [job.id for job in queue.jobs(search=text)] == [id]


EDITED = {"user": 1, "token": VALUE, "smtp": SMTP, "accounts": [SMTP, {"password": "other"}]}


def edit(queue, change):
    """Changes the arguments as the dashboard's editor does. Returns the reply and the payload."""
    id = queue.push("a", EDITED, delay=60)
    arguments = json.loads(get(queue, f"jobs/{id}")["editable_arguments"])
    assert VALUE not in str(arguments)
    change(arguments)
    body = json.dumps({"arguments": json.dumps(arguments)}).encode()
    return request(queue, "POST", f"jobs/{id}/retry", body), queue.find(id).payload


def test_edit_keeps_the_values_that_remain_masked(queue):
    def change(arguments):
        arguments["user"] = 2
        arguments["smtp"]["host"] = "relay"

    (status, _), payload = edit(queue, change)
    assert (status, payload) == (200, EDITED | {"user": 2, "smtp": SMTP | {"host": "relay"}})


def test_edit_can_replace_a_credential(queue):
    (status, _), payload = edit(queue, lambda arguments: arguments.update(token="new"))
    assert (status, payload) == (200, EDITED | {"token": "new"})


@pytest.mark.parametrize(
    "change",
    [
        lambda arguments: arguments["accounts"].pop(0),
        lambda arguments: arguments["smtp"].update(secret=arguments["smtp"].pop("password")),
    ],
    ids=["list", "key"],
)
def test_edit_that_moves_a_mask_is_refused(queue, change):
    (status, reply), payload = edit(queue, change)
    assert (status, payload) == (400, EDITED)
    assert "enter the real value" in reply["error"]["message"]
