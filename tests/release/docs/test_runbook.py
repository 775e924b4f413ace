# SPDX-License-Identifier: MIT
"""Causes each incident of doc/operations/runbook.md, and resolves it with that page's commands."""
import os
import re
import shlex
import socket
import subprocess
import sys
import time

import pytest

from samples import ROOT, TEMPLATES, TIMEOUT_SECONDS, run_command

sys.path.append(str(ROOT / "python-ext" / "tests"))
from stores import STORES, fresh_store

from jobqueue import Queue

CUSTOMER = ["customer:42"]


def commands_of(title):
    page = (ROOT / "doc/operations/runbook.md").read_text()
    section = page.split(f"\n## {title}\n")[1].split("\n## ")[0]
    return re.findall(r"^jobqueue (.*)", section, re.M)


def wait_until(condition):
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.02)


class Site:
    """A store, and the worker of templates/incidents.py."""

    def __init__(self, dsn, directory):
        self.directory, self.broken, self.worker = directory, directory / "broken", None
        self.env = os.environ | {"JOBQUEUE_DSN": dsn}
        self.queue = Queue(dsn)
        self.queue.migrate()

    def start_worker(self):
        command = [sys.executable, TEMPLATES / "incidents.py"]
        self.worker = subprocess.Popen(command, cwd=self.directory, env=self.env)

    def stop_worker(self):
        if self.worker:
            self.worker.terminate()
            self.worker.wait()

    def run(self, command, job_id=None):
        words = [job_id if word == "ID" else word for word in shlex.split(command)]
        status, output = run_command(
            [self.env["JOBQUEUE_BIN"], *words], self.directory, self.env, {}
        )
        assert status == 0, output
        return output

    def wait(self, job_id, state):
        wait_until(lambda: self.queue.find(job_id).state == state)
        return job_id

    def run_other_job(self):
        self.wait(self.queue.push("other", track=True), "done")


@pytest.fixture(params=STORES)
def site(request, tmp_path):
    for dsn in fresh_store(request.param, tmp_path):
        site = Site(dsn, tmp_path)
        yield site
        site.stop_worker()
        site.queue.close()


def test_a_hanging_job_is_stopped_and_shows_where_it_was(site):
    find, stop = commands_of("A job hangs")
    job_id = site.queue.push("hang", timeout=900)
    site.start_worker()
    wait_until((site.directory / "started").exists)

    wait_until(lambda: job_id in site.run(find))
    site.run(stop, job_id)

    details = site.run("show ID", site.wait(job_id, "dead"))
    assert "wait_for_supplier" in details and "calling the supplier" in details


def test_a_job_that_exhausts_memory_is_found_and_held_back(site):
    find, pause = commands_of("A job exhausts memory")
    site.start_worker()
    job_id = site.wait(site.queue.push("report", tries=1), "dead")

    assert job_id in site.run(find)
    site.run(pause)

    assert "load_all_rows" in site.run("show ID", job_id)
    held = site.wait(site.queue.push("report", tries=1), "blocked")
    site.run_other_job()
    assert site.queue.find(held).blocked_by == "paused"


def test_jobs_wait_for_a_supplier_without_using_tries(site):
    pause, retry = commands_of("A supplier is down")
    site.broken.touch()
    site.start_worker()
    job_id = site.wait(site.queue.push("supplier.sync", tries=1, track=True), "dead")

    site.run(pause)
    site.run(retry)

    site.wait(job_id, "blocked")
    site.run_other_job()
    site.broken.unlink()
    site.run("resume default --name=supplier.sync")
    site.wait(job_id, "done")


def test_other_jobs_overtake_a_flood(site):
    find, limit, move, cancel = commands_of("One customer floods a queue")
    site.queue.push_many([("hang", {"customer": 42}, {"timeout": 900})] * 100)

    assert re.search("100%.* customer=42", site.run(find))
    site.run(limit)
    site.start_worker()
    site.run_other_job()
    wait_until((site.directory / "started").exists)

    site.run(move)
    assert site.queue.stats("slow").backlog == 99
    assert site.run(cancel).splitlines()[-1] == "99 cancelled"


def test_the_jobs_of_a_misspelt_queue_are_moved(site):
    find, move = commands_of("Jobs wait in a misspelt queue")
    job_id = site.queue.push("other", queue="emials")

    assert re.search("emials.* no worker", site.run(find))
    site.run(move)

    assert site.queue.find(job_id).queue == "emails"


def test_the_failures_of_a_bad_host_do_not_return_to_it(site):
    host = socket.gethostname()
    site.broken.touch()
    site.start_worker()
    job_id = site.wait(site.queue.push("invoice.send", tries=1, track=True), "dead")

    for command in commands_of("One host fails its jobs"):
        site.run(command.replace("web-3", host))

    site.stop_worker()
    assert site.queue.find(job_id).state == "ready"
    site.broken.unlink()
    site.run(f"resume --worker={host}")
    site.start_worker()
    site.wait(job_id, "done")


def test_only_the_large_jobs_of_one_type_are_deleted(site):
    find, delete = commands_of("Large payloads fill the store")
    site.queue.push_many([("newsletter", "x" * 200_000)] * 2)
    kept = {site.queue.push("newsletter"), site.queue.push("other", "x" * 60_000)}

    assert re.search("400.* kB .* newsletter", site.run(find))
    site.run(delete)

    assert {job.id for job in site.queue.jobs()} == kept


def test_a_job_is_corrected_and_then_repeated(site):
    correct, repeat = commands_of("A job has a wrong argument, or must run again")
    site.broken.touch()
    site.start_worker()
    job_id = site.wait(site.queue.push("invoice.send", {"to": "ada@"}, tries=1, track=True), "dead")
    site.broken.unlink()

    site.run(correct, job_id)
    site.run(repeat, site.wait(job_id, "done"))

    def completed_payloads():
        return [job.payload for job in site.queue.jobs(state="done")]

    wait_until(lambda: completed_payloads() == [{"to": "ada@example.com"}] * 2)


def test_only_the_jobs_that_a_release_broke_run_again(site):
    site.broken.touch()
    site.start_worker()
    planned = site.queue.push("invoice.send", delay=900)
    dead = site.wait(site.queue.push("invoice.send", tries=1, track=True), "dead")
    waiting = site.wait(site.queue.push("invoice.send", backoff=900, track=True), "delayed")
    site.broken.unlink()

    first, second = map(site.run, commands_of("A release broke a job"))

    assert "1 retried" in first.splitlines() and "--state=retrying runs them now" in first
    assert second.strip() == "1 retried"

    site.wait(dead, "done")
    site.wait(waiting, "done")
    assert site.queue.find(planned).state == "delayed"


def test_the_job_of_a_customer_explains_itself(site):
    find, show = commands_of("What happened to this customer's job?")
    site.broken.touch()
    site.start_worker()
    other = site.queue.push("invoice.send", {"customer": 421}, delay=900)
    job_id = site.wait(site.queue.push("invoice.send", {"customer": 42}, tries=1), "dead")

    listing, details = site.run(find), site.run(show, job_id[-8:])

    assert job_id in listing and other not in listing
    assert "no address" in details and "sending to {'customer': 42}" in details


def push_batch_with_callbacks(site):
    payload = {"customer": 42}
    callbacks = {"catch": ("apologize", payload), "finally_": ("report", payload)}
    return site.queue.batch([("export", payload)] * 2, **callbacks)


def test_deleting_a_customer_starts_callbacks_that_a_repetition_deletes(site):
    """Rules F7 and V4."""
    _, by_argument = commands_of("Delete a customer's jobs")
    push_batch_with_callbacks(site)
    site.queue.pause("default", name="apologize")
    site.queue.pause("default", name="report")
    site.run(by_argument)
    site.start_worker()
    wait_until(lambda: sorted(job.name for job in site.queue.jobs()) == ["apologize", "report"])
    site.stop_worker()

    assert site.run(by_argument).splitlines()[-1] == "2 deleted"


def test_a_flow_that_is_cancelled_before_the_deletion_starts_no_callback(site):
    """Rules V4 and V6."""
    _, by_argument = commands_of("Delete a customer's jobs")
    flow = push_batch_with_callbacks(site)
    site.queue.pause("default", name="report")
    site.queue.cancel(flow)
    assert [job.name for job in site.queue.jobs()] == ["report"]

    site.run(by_argument)
    site.queue.resume("default", name="report")

    assert site.queue.reserve() is None


def test_the_jobs_of_one_customer_are_deleted(site):
    by_tag, by_argument = commands_of("Delete a customer's jobs")
    site.broken.touch()
    site.start_worker()
    other = site.queue.push("other", {"customer": 421}, tags=["customer:421"], delay=900)
    site.queue.push("other", tags=CUSTOMER)
    site.wait(site.queue.push("other", tags=CUSTOMER, track=True), "done")
    site.wait(site.queue.push("invoice.send", tags=CUSTOMER, tries=1), "dead")
    site.stop_worker()
    site.queue.cancel(site.queue.push("other", tags=CUSTOMER))
    site.queue.push("other", tags=CUSTOMER, delay=900)
    site.queue.push("other", tags=CUSTOMER, queue="mail")
    site.queue.push("other", {"customer": 42})

    assert site.run(by_tag).splitlines()[-1] == "6 deleted"
    assert site.run(by_argument).splitlines()[-1] == "1 deleted"

    assert [job.id for job in site.queue.jobs()] == [other]
