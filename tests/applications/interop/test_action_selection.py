# SPDX-License-Identifier: MIT
"""For random filters, the list, the dry run and the action name the same jobs (rule F7).

Two stores get the same jobs. Each action is applied to one by its filter, through the command, and
to the other by the ids that the filter has listed, through Python.
"""
from __future__ import annotations

import json
import os
import socket
import subprocess
from contextlib import ExitStack, contextmanager
from random import Random

import pytest
from seeds import get_seed
from stores import STORES, fresh_store

from jobqueue import ActionIncomplete, Queue, Worker

HOUR = 3600
ROUNDS, ACTIONS_PER_ROUND = 2, 12
REPORTED_JOBS = 20  # the command names this many
QUEUES, NAMES, TAGS, GROUPS = (("a", "b"), ("mail", "payout"), ("user:4", "user:42"), ("x", "y"))

WAITING = ("waiting", "ready", "delayed", "blocked", "retrying")
ACCEPTED_STATES = {
    "cancel": (None, "any", "reserved", *WAITING),
    "retry": (None, "dead", "delayed", "retrying"),
    "delete": (None, "any", "any", "dead", "done", *WAITING),
    "move": (None, "dead", *WAITING),
}
DEFAULT_STATES = {"cancel": "waiting", "retry": "dead", "delete": "dead", "move": "waiting"}
PARTICIPLES = {"cancel": "cancelled", "retry": "retried", "delete": "deleted", "move": "moved"}

# The push options for each fate of a job.
FATES = {
    "summarized": {},
    "kept": {"track": True},
    "failed": {},
    "exhausted": {"tries": 1},
    "retrying": {"tries": 5, "backoff": HOUR},
    "dead saga": {},
    "sleeping saga": {},
    "cancelled": {},
    "reserved": {},
    "due": {},
    "delayed": {"delay": HOUR},
}


def handle(job, payload):
    fate = payload["fate"]
    job.log(f"asking gateway{payload['user']}")
    if fate.endswith("saga"):
        job.step("charge", lambda: 1, undo=lambda: None)
    if fate == "sleeping saga":
        job.sleep("rest", HOUR)
    elif fate in ("failed", "dead saga"):
        job.fail("card declined", undo=False)
    elif fate in ("exhausted", "retrying"):
        raise TimeoutError("no answer")


def number_of(job):
    """Identifies a job in both stores, whose ids differ. Even a summary has the arguments."""
    return int(job.arguments["number"])


class Population:
    def __init__(self, queue, seed):
        self.queue, self.random, self.count = queue, Random(seed), 0
        self.push("summarized", "kept", "retrying", "dead saga", "sleeping saga")
        self.create_flow("batch", "failed", "summarized", "delayed", on_failure="continue")
        for fate in ("failed", "exhausted"):  # in turn, so that dead jobs can share a unique key
            self.push(fate, may_be_unique=True)
            self.run_worker()
        queue.cancel(self.push("cancelled", may_be_unique=True))
        self.reserved = [queue.reserve(QUEUES, lease=HOUR) for _ in self.push("reserved")]
        queue.retry(min(queue.jobs(state="retrying"), key=number_of).id)  # now retrying and due
        self.push("due", "due", "delayed", may_be_unique=True)
        self.create_flow("chain", "due", "due")

    def message(self, fate, may_be_unique=False):
        choose = self.random.choice
        self.count += 1
        payload = {"number": self.count, "fate": fate, "user": choose((4, 42))}
        payload["text"] = "z" * choose((1, 1, 5000))
        options = {"queue": choose(QUEUES), "tags": [choose(TAGS)], **FATES[fate]}
        options["group"] = choose((None, None, *GROUPS))
        if may_be_unique:
            options["unique"] = choose((None, "report", f"key{self.count}"))
        return choose(NAMES), payload, options

    def push(self, *fates, may_be_unique=False):
        messages = [self.message(fate, may_be_unique) for fate in fates * 3]
        results = []
        self.queue.push_many(messages, results.extend)
        return [id for id in results if isinstance(id, str)]

    def create_flow(self, kind, *fates, **options):
        getattr(self.queue, kind)([self.message(fate) for fate in fates], **options)

    def run_worker(self):
        worker = Worker(self.queue, processes=0, output="quiet")
        for name in NAMES:
            worker.handle(name, handle)
        worker.run(QUEUES, stop_when_empty=True)

    def remove(self):
        for job in self.reserved:
            job.fail("the end")
        self.queue.delete(state="any", all=True, without_undo=True)
        assert snapshot(self.queue) == {}


def snapshot(queue):
    """Any call may admit a blocked job, so ready and blocked jobs count as the same."""
    jobs = queue.jobs(state="any", limit=1000)
    return {
        number_of(job): (job.queue, job.state.replace("blocked", "ready"), job.reason, job.cancel)
        for job in jobs
    }


def choose_filter(random, verb, jobs):
    state = random.choice(ACCEPTED_STATES[verb])
    times = [job.enqueued_at for job in jobs]
    choices = {
        "queue": QUEUES,
        "name": NAMES,
        "tag": TAGS,
        "group": GROUPS,
        "arg": ("user=4", "user=42"),
        "search": ("Timeout", "declined", "gateway4", "user:42", "saga", "report"),
        "older_than": (HOUR, *times),
        "newer_than": (HOUR, *times),
        "worker": (socket.gethostname(),),
        "larger_than": (10, 4500),
    }
    fields = random.sample(list(choices), random.choice((0, 1, 1, 1, 2)))
    filter = {field: random.choice(choices[field]) for field in fields}
    if (state or DEFAULT_STATES[verb]) == "dead" and random.random() < 0.5:
        filter["reason"] = random.choice(("any", "any", "cancelled", "attempts_exhausted"))
    return filter | ({"state": state} if state else {})


def list_selected(queue, verb, filter, asked_to_cancel, to=None):
    """Lists the jobs, except those that are already where the action would put them."""
    defaults = {"state": DEFAULT_STATES[verb]}
    if verb == "delete" and "state" not in filter:
        defaults["reason"] = "any"
    jobs = queue.jobs(**defaults | filter, limit=1000)
    if verb == "cancel":
        jobs = [job for job in jobs if job.state not in ("dead", "done")]
        return [job for job in jobs if job.id not in asked_to_cancel]
    if verb == "retry":
        return [job for job in jobs if job.state in ("dead", "delayed")]
    return [job for job in jobs if job.queue != to]


def run_command(dsn, verb, options, *flags):
    command = [os.environ["JOBQUEUE_BIN"], verb, f"--dsn={dsn}", "--json", "--force", "--all"]
    for name, value in options.items():
        unit = "s" if name in ("older_than", "newer_than") and value == HOUR else ""
        command.append(f"--{name.replace('_', '-')}={value}{unit}")
    command += [*flags, *(["--exact-name"] if "name" in options else [])]
    result = subprocess.run(command, capture_output=True, text=True, timeout=60)
    report = json.loads(result.stdout)
    assert result.returncode == (1 if report.get("skipped") else 0), result
    return report


def act_on_ids(queue, verb, numbers, options):
    """Returns the reasons of the skipped jobs."""
    numbers_by_id = {job.id: number_of(job) for job in queue.jobs(state="any", limit=1000)}
    ids = [id for id, number in numbers_by_id.items() if number in numbers]
    try:
        assert not ids or getattr(queue, verb)(ids, **options) == len(ids)
    except ActionIncomplete as incomplete:
        assert incomplete.affected + incomplete.skipped == len(ids)
        return {numbers_by_id[id]: reason for id, reason in incomplete.reasons.items()}
    return {}


def check_report(report, verb, listed, skipped):
    outcomes = {job["id"]: job["outcome"] for job in report["jobs"]}
    assert outcomes.keys() <= listed.keys()
    assert len(outcomes) == min(len(listed), REPORTED_JOBS)
    for id, outcome in outcomes.items():
        assert outcome.replace("requested", "changed") == skipped.get(listed[id], "changed")
    assert report[PARTICIPLES[verb]] == len(listed) - len(skipped)
    assert report["skipped"] == len(skipped)


def check_action(dsn, queue, twin, verb, filter, asked_to_cancel):
    """Returns the number of changed jobs."""
    options = {"to": "a" if filter.get("queue") == "b" else "b"} if verb == "move" else {}
    before = snapshot(queue)
    jobs = list_selected(queue, verb, filter, asked_to_cancel, **options)
    listed = {job.id: number_of(job) for job in jobs}
    print(verb, filter, options, sorted(listed.values()))
    skipped = act_on_ids(twin, verb, listed.values(), options)

    check_report(run_command(dsn, verb, filter | options, "--dry-run"), verb, listed, skipped)
    assert snapshot(queue) == before
    check_report(run_command(dsn, verb, filter | options), verb, listed, skipped)
    after = snapshot(queue)
    assert after == snapshot(twin)

    changed = {number for number in before | after if before.get(number) != after.get(number)}
    expected = set(listed.values()) - skipped.keys()
    if verb == "cancel":
        sagas = [job for job in jobs if job.payload["fate"].endswith("saga")]
        asked_to_cancel.update(job.id for job in jobs if job.state == "reserved" or job in sagas)
        # No listing shows that a due job will now run its undos.
        changed |= {number_of(job) for job in sagas if job.state != "delayed"}
    assert changed == expected
    return len(changed)


@pytest.fixture(params=STORES)
def dsns(request, tmp_path_factory):
    with ExitStack() as stack:
        create = contextmanager(fresh_store)
        directories = [tmp_path_factory.mktemp("store") for _ in range(2)]
        yield [stack.enter_context(create(request.param, path)) for path in directories]


@pytest.mark.smoke
def test_the_list_the_dry_run_and_the_action_name_the_same_jobs(dsns):
    random, changed, asked_to_cancel = Random(get_seed()), 0, set()
    with Queue(dsns[0]) as queue, Queue(dsns[1]) as twin:
        for _ in range(ROUNDS):
            seed = random.random()
            populations = [Population(queue, seed), Population(twin, seed)]
            jobs = sorted(queue.jobs(state="any", limit=1000), key=number_of)
            verbs = list(PARTICIPLES) * (ACTIONS_PER_ROUND // len(PARTICIPLES))
            for verb in random.sample(verbs, len(verbs)):
                for _ in range(3):  # many filters match nothing
                    filter = choose_filter(random, verb, jobs)
                    if list_selected(queue, verb, filter, asked_to_cancel):
                        break
                changed += check_action(dsns[0], queue, twin, verb, filter, asked_to_cancel)
            for population in populations:
                population.remove()
    assert changed > 0


def test_the_oldest_dead_job_gets_a_shared_unique_key(dsns):
    with Queue(dsns[0]) as queue, Queue(dsns[1]) as twin:
        for each in (queue, twin):
            for number, options in enumerate([{"group": "x"}, {}, {}, {"queue": "other"}]):
                each.cancel(each.push("mail", {"number": number}, unique="report", **options))
        check_action(dsns[0], queue, twin, "retry", {"reason": "any"}, set())
        assert sorted(map(number_of, queue.jobs(state="waiting"))) == [0, 3]
