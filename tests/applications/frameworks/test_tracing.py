# SPDX-License-Identifier: MIT
"""OpenTelemetry tracing with the real SDKs, and Sentry's PHP SDK (doc/guides/observability.md).

The programs tracing/peer.php and tracing/peer.py push or run jobs, and export their spans to a
file.
"""
import json
import os
import runpy
import subprocess
import sys
from pathlib import Path

import pytest

from jobqueue import Queue

PEERS = Path(__file__).with_name("tracing")
both_languages = pytest.mark.parametrize("language", ["php", "python"])


@pytest.fixture(scope="session")
def php():
    """Installs the Composer packages and returns the command that runs peer.php."""
    executable = os.environ["TEST_PHP_EXECUTABLE"]
    directory = Path(os.environ["JOBQUEUE_BUILD"]) / "tracing"
    installer = PEERS.parents[3] / "tools/composer-install"
    subprocess.run([installer, directory, PEERS / "composer.json"], check=True)
    extension = f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"
    return [executable, extension, PEERS / "peer.php", directory / "vendor"]


class Peers:
    """Runs the programs on one store, and reads what they have exported."""

    def __init__(self, php, directory):
        self.commands = {"php": php, "python": [sys.executable, PEERS / "peer.py"]}
        self.dsn, self.output = f"sqlite:{directory}/queue.db", directory / "spans"

    def run(self, language, *arguments):
        command = [*self.commands[language], self.dsn, self.output, *arguments]
        subprocess.run(command, check=True, timeout=90)

    def all(self, name):
        records = map(json.loads, self.output.read_text().splitlines())
        return [record for record in records if record["name"] == name]

    def one(self, name):
        (record,) = self.all(name)
        return record


@pytest.fixture
def peers(php, tmp_path):
    return Peers(php, tmp_path)


@pytest.mark.parametrize("processes", ["0", "2"])
@pytest.mark.parametrize("producer, consumer", [("php", "python"), ("python", "php")])
def test_one_trace_spans_both_languages(peers, producer, consumer, processes):
    peers.run(producer, "push", "push", "works")
    with Queue(peers.dsn) as queue:
        (job,) = queue.jobs("mail", "ready")
    peers.run(consumer, "work", processes)

    spans = list(map(peers.one, ["request", "send mail", "process mail", "query"]))
    request, send, process, query = spans
    assert {(span["trace"], span["status"]) for span in spans} == {(request["trace"], "UNSET")}
    assert [span["parent"] for span in spans] == [None, request["id"], send["id"], process["id"]]
    assert (send["kind"], process["kind"]) == ("PRODUCER", "CONSUMER")
    assert process["links"] == [send["id"]]
    for span, operation, own in (send, "send", {}), (
        process,
        "process",
        {"jobqueue.job.attempt": 1},
    ):
        assert span["attributes"] == {
            "messaging.system": "jobqueue",
            "messaging.operation.name": operation,
            "messaging.operation.type": operation,
            "messaging.destination.name": "mail",
            "messaging.message.id": job.id,
            "jobqueue.job.name": "works",
            **own,
        }
    assert query["attributes"] == {"tenant": "acme"}
    assert len(peers.all("startup")) == 1  # children do not export the spans that they inherit


@pytest.mark.parametrize(
    "language, method, span, jobs",
    [
        ("php", "many", "send", 3),
        ("php", "using", "send mail", 1),
        ("python", "using", "send mail", 1),
        ("python", "many", "send", 3),
        ("python", "async", "send mail", 1),
        ("python", "async_many", "send", 2),
    ],
)
def test_other_ways_to_push(peers, language, method, span, jobs):
    peers.run(language, "push", method, "works")
    producer = peers.one(span)
    assert producer["parent"] == peers.one("request")["id"]
    assert producer["attributes"].get("messaging.batch.message_count", 1) == jobs
    with Queue(peers.dsn) as queue:
        parents = [job.context["traceparent"].split("-")[2] for job in queue.jobs("mail", "ready")]
    assert parents == [producer["id"]] * jobs


@both_languages
@pytest.mark.parametrize("method", ["chain", "batch", "graph"])
def test_members_and_callbacks_continue_the_trace(peers, language, method):
    peers.run(language, "push", method, "works")
    peers.run(language, "work", "0")
    producer = peers.one("send")
    assert producer["parent"] == peers.one("request")["id"]
    assert producer["attributes"]["messaging.batch.message_count"] == 2
    assert [span["parent"] for span in peers.all("process mail")] == [producer["id"]] * 3


@both_languages
def test_rejected_push(peers, language):
    peers.run(language, "push", "push", "")
    span = peers.one("send")
    assert (span["status"], span["attributes"]["error.type"]) == ("ERROR", "ValueError")


@both_languages
def test_failed_attempts_without_a_trace_context(peers, language):
    with Queue(peers.dsn, queue="mail") as queue:
        for name in "throws", "fails", "sleeps":
            queue.push(name, context={"traceparent": "invalid"} if name == "fails" else {})
    peers.run(language, "work", "1")
    throws, fails, sleeps = spans = peers.all("process mail")
    assert {(span["status"], span["parent"]) for span in spans} == {("ERROR", None)}
    assert throws["attributes"]["error.type"] in ("DomainException", "LookupError")
    assert sleeps["attributes"]["error.type"].endswith("JobTimeout")
    assert [throws["events"], fails["events"]] == [["exception"], []]


def test_a_suspended_python_job_is_no_error_and_its_child_continues_the_trace(peers):
    peers.run("python", "push", "push", "calls")
    peers.run("python", "work", "0")
    first, child, second = spans = peers.all("process mail")
    assert {(span["status"], span["trace"]) for span in spans} == {("UNSET", first["trace"])}
    assert (child["parent"], second["parent"]) == (first["id"], first["parent"])


def test_a_suspended_php_job_is_no_error_and_can_pass_the_trace_to_its_child(peers):
    peers.run("php", "push", "push", "calls")
    peers.run("php", "work", "0")
    first, _child, _second = spans = peers.all("process mail")
    assert {(span["status"], span["trace"]) for span in spans} == {("UNSET", first["trace"])}
    assert peers.all("sentry") == []


def load_adapter_suite(framework, module):
    """Returns the helper module of the Laravel or Symfony suite, and its installed project."""
    directory = PEERS.parents[3] / "integrations" / framework / "tests"
    installer = [directory / "install-app", os.environ["JOBQUEUE_BUILD"]]
    project = Path(subprocess.check_output(installer, text=True).strip())
    return runpy.run_path(str(directory / module))["Application"], project


def start_sdk(php, peers):
    return f"$vendor = '{php[-1]}'; $output = '{peers.output}'; require '{PEERS}/sdk.php';"


def assert_two_attempts_continue_the_trace(peers, send_name, process_name):
    request, send = peers.one("request"), peers.one(send_name)
    first, second = attempts = peers.all(process_name)
    assert send["parent"] == request["id"]
    assert [span["parent"] for span in attempts] == [send["id"]] * 2
    assert [span["attributes"]["jobqueue.job.attempt"] for span in attempts] == [1, 2]
    assert (first["attributes"]["error.type"], second["status"]) == ("DomainException", "UNSET")
    assert peers.one("query")["parent"] == second["id"]


SPAN = "OpenTelemetry\\API\\Globals::tracerProvider()->getTracer('test')->spanBuilder('{}')->startSpan()"
IN_REQUEST = f"$span = {SPAN.format('request')}; $scope = $span->activate(); %s; $scope->detach(); $span->end();"
QUERY = f"{SPAN.format('query')}->end();"


@pytest.mark.parametrize("worker, method", [("driver", "transaction"), ("pool", "bulk")])
def test_laravel(php, peers, tmp_path, worker, method):
    application, project = load_adapter_suite("laravel", "application.py")
    job = f"job('a', function ($job) {{ throw_if($job->attempts() == 1, new DomainException); {QUERY} }})"
    with application(project, tmp_path / "app", worker) as app:
        app.configure({"queue.connections.tested.tracing": True})
        app.on_boot(start_sdk(php, peers))
        if method == "transaction":
            app.use_database("sqlite")
            app.php(IN_REQUEST % f"[DB::beginTransaction(), Queue::push({job}), DB::commit()]")
        else:
            app.php(IN_REQUEST % f"Queue::bulk([{job}])")
        app.work("--tries=2")
        send = f"send {app.queue}" if method == "transaction" else "send"
        assert_two_attempts_continue_the_trace(peers, send, f"process {app.queue}")


@pytest.mark.parametrize("worker", ["transport", "pool"])
def test_symfony(php, peers, tmp_path, worker):
    application, project = load_adapter_suite("symfony", "symfony_app.py")
    handler = f"if ($this->first()) throw new DomainException(); {QUERY}"
    dispatch = f"$this->bus->dispatch(new Run(hex2bin('{handler.encode().hex()}')))"
    with application(project, tmp_path / "app", worker) as app:
        app.env["TEST_DSN"] = app.env["TEST_DSN"].replace("?", "?tracing=true&")
        app.console("app:run", IN_REQUEST % dispatch, on_boot=start_sdk(php, peers)).output()
        app.work("async", on_boot=start_sdk(php, peers), stop_after=2).output()
        assert_two_attempts_continue_the_trace(peers, "send async", "process async")


def test_php_fatal_error_ends_the_span(peers):
    peers.run("python", "push", "push", "fatal")
    peers.run("php", "work", "1")
    assert peers.one("process mail")["status"] == "ERROR"


def test_concurrent_jobs_have_separate_spans(peers):
    peers.run("php", "push", "many", "overlaps")
    peers.run("python", "work", "1")
    attempts = {span["id"] for span in peers.all("process mail")}
    assert len(attempts) == 3 and {span["parent"] for span in peers.all("query")} == attempts


@pytest.mark.parametrize("processes", ["0", "1"])
def test_php_failures_reach_sentry(peers, processes):
    with Queue(peers.dsn, queue="mail") as queue:
        queue.push_many([("throws",), ("sleeps",)])
    peers.run("php", "work", processes)
    exceptions = [name for event in peers.all("sentry") for name in event["exceptions"]]
    assert exceptions == ["DomainException", "JobQueue\\JobTimeout"]


@pytest.mark.parametrize("processes", ["0", "1"])
def test_php_jobs_do_not_share_a_sentry_scope(peers, processes):
    with Queue(peers.dsn, queue="mail") as queue:
        queue.push_many([("tags", None, {"tags": ["a:1", "b"]}), ("throws",)])
    peers.run("php", "work", processes)
    events = peers.all("sentry")
    assert [(event["user"], event["tags"], event["breadcrumbs"]) for event in events] == [
        (7, {"role": "worker", "tenant": "acme", "job.name": "tags", "job.tags": "a:1,b"}, 1),
        (None, {"role": "worker", "job.name": "throws", "job.tags": "-"}, 0),
    ]
