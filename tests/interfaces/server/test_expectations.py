# SPDX-License-Identifier: MIT
"""An action applies to the state that its caller saw, and only once (rule F16)."""
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from openapi import Api
from serving import PROGRAM
from stores import STORES

from jobqueue import ActionIncomplete, ChildFailed, JobUndone, NotRetryable, Suspended

on_all_stores = pytest.mark.parametrize("dsn", STORES, indirect=True)


@pytest.fixture
def api(server):
    return Api(server)


class Shop:
    """Runs the jobs of a queue in this process, and records their effects."""

    def __init__(self, queue):
        self.queue, self.effects, self.can_refund = queue, [], True

    def refund(self):
        if not self.can_refund:
            raise NotRetryable("the bank is down")
        self.effects.append("refund")

    def step(self, job, name, undo=None):
        job.step(name, lambda: self.effects.append(name), undo=undo)

    def handle(self, job):
        """The payload lists what the handler does."""
        for action in job.payload:
            if action == "charge":
                self.step(job, action, undo=self.refund)
            elif action == "commit":
                job.commit()
            elif action == "wait":
                job.wait_for("approved")
            elif action == "give up":
                raise NotRetryable("out of stock")
            elif isinstance(action, list):
                job.call("child", "parcel", action)
            else:
                self.step(job, action)

    def work(self):
        while job := self.queue.reserve():
            try:
                self.handle(job)
            except Suspended:
                job.release()
            except (NotRetryable, ChildFailed, JobUndone) as error:
                job.fail(error)
            except Exception as error:
                job.retry(error=error)
            else:
                job.done()

    def order(self, *actions, **options):
        job_id = self.queue.push("order", list(actions), **options)
        self.work()
        return job_id


@pytest.fixture
def shop(queue):
    return Shop(queue)


def fail_next(queue):
    queue.reserve().fail("bug")


def dead_job(queue):
    job_id = queue.push("send")
    fail_next(queue)
    return job_id


def as_seen(api, job_id):
    job = api.get("jobs/{id}", job_id)
    return {"expected_state": job["state"], "fence": job["fence"]}


def refusal(api, action, job_id, **query):
    reply = api.request("POST", f"jobs/{{id}}/{action}", job_id, **query)
    assert reply.error == (409, "conflict")
    return reply.json["error"]["message"]


# ---- the state and the fence

ACTIONS = {"retry": {}, "delete": {}, "move": {"to": "other"}}


@on_all_stores
@pytest.mark.parametrize("action", ACTIONS)
def test_a_job_that_is_as_expected_is_changed(queue, api, action):
    job_id = dead_job(queue)
    query = {**as_seen(api, job_id), **ACTIONS[action]}
    assert api.post(f"jobs/{{id}}/{action}", job_id, **query)["affected"] == 1


@on_all_stores
@pytest.mark.parametrize("action", ACTIONS)
def test_a_job_that_has_died_again_is_refused(queue, api, action):
    job_id = dead_job(queue)
    seen = as_seen(api, job_id)
    queue.retry(job_id)
    fail_next(queue)
    before = queue.find(job_id)
    assert "has run again" in refusal(api, action, job_id, **seen, **ACTIONS[action])
    assert queue.find(job_id) == before


@on_all_stores
def test_a_row_has_the_fence_of_its_job(queue, api):
    job_id = dead_job(queue)
    queue.retry(job_id)
    fail_next(queue)
    assert [job["fence"] for job in api.get("jobs", state="dead")["jobs"]] == [2]


def test_a_retry_does_not_revive_a_job_that_was_cancelled_meanwhile(queue, api):
    job_id = dead_job(queue)
    seen = as_seen(api, job_id)
    queue.retry(job_id)
    queue.cancel(job_id)
    assert "was cancelled meanwhile" in refusal(api, "retry", job_id, **seen)


def test_a_repeated_retry_does_not_end_a_delay(queue, api):
    job_id = queue.push("send", delay=3600)
    queue.cancel(job_id)
    seen = {"expected_state": "cancelled", "fence": 0}
    assert api.post("jobs/{id}/retry", job_id, **seen)["not_due"] == 1
    assert "is now delayed" in refusal(api, "retry", job_id, **seen)


def test_waiting_stands_for_every_waiting_state(queue, api):
    job_id = queue.push("send", delay=3600)
    api.post("jobs/{id}/reschedule", job_id, expected_state="waiting", fence=0, delay=0)
    api.post("jobs/{id}/delete", job_id, expected_state="waiting", fence=0)
    assert queue.find(job_id) is None


@pytest.mark.parametrize("query", [{"expected_state": "gone"}, {"fence": -1}, {"intent": "undo"}])
def test_an_invalid_expectation_changes_nothing(queue, api, query):
    job_id = dead_job(queue)
    assert api.request("POST", "jobs/{id}/retry", job_id, **query).status == 400
    assert queue.find(job_id).state == "dead"


def test_steps_are_not_discarded_for_a_job_that_has_run_again(queue, api, shop):
    job_id = shop.order("pack", "give up")
    seen = as_seen(api, job_id)
    queue.retry(job_id)
    shop.work()
    refusal(api, "retry", job_id, **seen, step="pack")
    assert [step.name for step in queue.steps(job_id)] == ["pack"]


# ---- intents


@on_all_stores
@pytest.mark.parametrize("intent", ["continue", "continue_undoing"])
def test_only_begin_again_retries_an_undone_job(api, shop, intent):
    job_id = shop.order("charge", "give up")
    seen = as_seen(api, job_id)
    assert "has been undone" in refusal(api, "retry", job_id, **seen, intent=intent)
    api.post("jobs/{id}/retry", job_id, **seen, intent="begin_again")
    shop.work()
    assert shop.effects == ["charge", "refund"] * 2


@on_all_stores
def test_concurrent_requests_continue_undoing_once(queue, serve, shop):
    shop.can_refund = False
    job_id = shop.order("charge", "give up")
    shop.can_refund = True
    servers = [serve(), serve()]
    query = {**as_seen(Api(servers[0]), job_id), "intent": "continue_undoing"}
    with ThreadPoolExecutor() as pool:
        replies = [
            pool.submit(server.request, "POST", f"/api/jobs/{job_id}/retry", **query)
            for server in servers * 8
        ]
        while not all(reply.done() for reply in replies):
            shop.work()
    shop.work()
    assert sorted(reply.result().status for reply in replies) == [200] + [409] * 15
    assert shop.effects == ["charge", "refund"]


def test_an_undo_does_not_depend_on_the_fence(queue, api, shop):
    job_id = shop.order("charge", "wait", "pack", "wait")
    queue.signal(job_id, "approved")
    shop.work()
    assert api.post("jobs/{id}/cancel", job_id, intent="undo")["requested"] == 1
    shop.work()
    assert shop.effects == ["charge", "pack", "refund"]


@pytest.mark.parametrize("later_steps", [[], ["charge"]])
def test_an_undo_is_refused_after_a_commit(queue, api, shop, later_steps):
    job_id = shop.order("charge", "wait", "commit", *later_steps, "wait")
    seen = {"final_steps": api.get("jobs/{id}/steps", job_id)["final_steps"]}
    queue.signal(job_id, "approved")
    shop.work()
    assert "no longer be undone" in refusal(api, "cancel", job_id, intent="undo", **seen)
    assert queue.find(job_id).waiting_for


def test_steps_after_a_commit_can_be_undone(api, shop):
    job_id = shop.order("charge", "commit", "charge", "wait")
    final_steps = api.get("jobs/{id}/steps", job_id)["final_steps"]
    api.post("jobs/{id}/cancel", job_id, intent="undo", final_steps=final_steps)
    shop.work()
    assert shop.effects == ["charge", "charge", "refund"]


# ---- signals


def answer(api, job_id):
    return {"name": "approved", "fence": api.get("jobs/{id}/steps", job_id)["fence"]}


@on_all_stores
@pytest.mark.parametrize("has_run", [False, True])
def test_an_answer_does_not_reach_the_next_wait(api, shop, has_run):
    job_id = shop.order("wait", "deposit", "wait", "balance")
    query = answer(api, job_id)
    api.post("jobs/{id}/signal", job_id, **query)
    if has_run:
        shop.work()
    assert "moved on" in refusal(api, "signal", job_id, **query)
    shop.work()
    assert shop.effects == ["deposit"]
    assert [wait["title"] for wait in api.get("jobs/{id}/steps", job_id)["open_waits"]] == [
        "approved #2"
    ]


@on_all_stores
def test_concurrent_answers_store_one_signal(serve, shop):
    job_id = shop.order("wait", "deposit", "wait", "balance")
    servers = [serve(), serve()]
    query = answer(Api(servers[0]), job_id)
    with ThreadPoolExecutor() as pool:
        for server in servers * 4:
            pool.submit(server.request, "POST", f"/api/jobs/{job_id}/signal", **query)
    shop.work()
    assert shop.effects == ["deposit"]


def test_a_job_that_has_ended_gets_no_answer(queue, api, shop):
    job_id = shop.order("wait", "deposit")
    query = answer(api, job_id)
    queue.cancel(job_id)
    assert "already ended" in refusal(api, "signal", job_id, **query)
    assert [step.kind for step in queue.steps(job_id)] == ["wait"]


def test_an_answer_needs_a_name_that_the_wait_accepts(api, shop):
    job_id = shop.order("wait")
    refusal(api, "signal", job_id, **{**answer(api, job_id), "name": "approved "})


def test_a_job_that_has_begun_again_takes_a_new_answer(queue, api, shop):
    job_id = shop.order("charge", "wait", "give up")
    for _ in range(2):
        api.post("jobs/{id}/signal", job_id, **answer(api, job_id))
        shop.work()
        queue.retry(job_id)
        shop.work()
    assert shop.effects == ["charge", "refund", "charge", "refund", "charge"]


# ---- pushing once


@on_all_stores
@pytest.mark.parametrize("route", ["jobs/{id}/rerun", "schedules/{name}/run"])
def test_a_key_pushes_once_even_after_its_job_is_done(queue, api, shop, route):
    source = shop.order("report", "give up")
    if "schedules" in route:
        source = "daily"
        queue.schedule(source, "order", ["report"], cron="0 3 29 2 *", overlap="allow")
    shop.effects.clear()
    ids = []
    for key in "first", "first", "second":
        ids.append(api.post(route, source, key=key)["id"])
        if job := queue.reserve():
            shop.step(job, "report")
            job.done()
    assert ids[0] == ids[1] != ids[2]
    assert shop.effects == ["report"] * 2


def test_one_key_reruns_each_of_several_jobs(queue, api):
    jobs = [dead_job(queue), dead_job(queue)]
    assert len({api.post("jobs/{id}/rerun", job_id, key="k")["id"] for job_id in jobs}) == 2


# ---- retries by filter (rule F4)


@on_all_stores
@pytest.mark.parametrize("options", [{}, {"fresh": True}, {"dry_run": True}])
def test_a_filter_skips_an_undone_job(queue, shop, options):
    undone = shop.order("charge", "give up")
    shop.order("give up")
    with pytest.raises(ActionIncomplete, match="was undone.*begin_again") as caught:
        queue.retry(all=True, **options)
    assert (caught.value.affected, caught.value.reasons) == (1, {undone: "undone"})
    shop.work()
    assert shop.effects == ["charge", "refund"]


def test_a_filter_begins_an_undone_job_again_on_request(queue, shop):
    shop.order("charge", "give up")
    assert queue.retry(all=True, begin_again=True) == 1
    shop.work()
    assert shop.effects == ["charge", "refund"] * 2


def test_a_filter_continues_a_failed_undo(queue, shop):
    shop.can_refund = False
    shop.order("charge", "give up")
    shop.can_refund = True
    assert queue.retry(all=True) == 1
    shop.work()
    assert shop.effects == ["charge", "refund"]


def test_the_command_line_names_the_option(dsn, shop):
    shop.order("charge", "give up")
    command = [PROGRAM, "retry", "all", f"--dsn={dsn}", "--json"]
    skipping = subprocess.run(command, capture_output=True, text=True)
    assert (skipping.returncode, json.loads(skipping.stdout)["jobs"][0]["outcome"]) == (1, "undone")
    assert "--begin-again" in skipping.stdout
    assert json.loads(subprocess.check_output([*command, "--begin-again"]))["retried"] == 1


def test_a_flow_begins_its_undone_member_again(queue, shop):
    flow = queue.batch([("order", ["charge", "give up"])])
    shop.work()
    assert queue.retry(flow) == 1


def test_the_child_of_an_undone_parent_is_skipped_with_it(api, shop):
    shop.order("charge", ["give up"])
    reply = api.post("bulk/retry", all=True)
    assert (reply["affected"], reply["undone"], reply["ancestors_to_retry"]) == (0, 2, [])


def test_an_undone_parent_is_offered_only_on_request(api, shop):
    parent = shop.order("charge", ["give up"])
    query = {"name": "parcel", "dry_run": True}
    assert api.post("bulk/retry", **query)["ancestors_to_retry"] == []
    assert api.post("bulk/retry", **query, begin_again=True)["ancestors_to_retry"] == [parent]


def test_an_undone_child_is_retried_with_its_parent(queue, shop):
    shop.order(["charge", "give up"])
    assert queue.retry(all=True) == 2
    shop.work()
    assert shop.effects == ["charge", "refund"] * 2


# ---- the jobs of a dry run


@on_all_stores
@pytest.mark.parametrize("action", ["cancel", "delete", "move"])
def test_an_action_leaves_out_the_jobs_that_were_not_counted(queue, api, action):
    queue.push("send")
    later = queue.push("send", delay=3600)
    query = {"state": "ready", "to": "other" if action == "move" else None}
    count = api.post(f"bulk/{action}", **query, dry_run=True)
    queue.retry(later)
    body = json.dumps(count["counted"]).encode()
    pages = api.pages(f"bulk/{action}", "POST", **query, until=count["until"], body=body)
    assert sum(page["affected"] for page in pages) == 1
    assert [job.id for job in queue.jobs("default", state="ready")] == [later]


def test_an_empty_count_selects_nothing(queue, api):
    dead_job(queue)
    assert api.post("bulk/retry", all=True, body=b'""')["affected"] == 0


def test_the_longest_count_fits_into_a_request(queue, api):
    queue.push_many([("send", None)] * 4000)
    pages = api.pages("bulk/delete", "POST", state="ready", dry_run=True)
    body = json.dumps("".join(page["counted"] for page in pages)).encode()
    api.pages("bulk/delete", "POST", state="ready", body=body)
    assert queue.stats("default").ready == 0


@pytest.mark.parametrize("body", [b"{}", b'"abc"', b"0123456789"])
def test_another_body_changes_nothing(queue, api, body):
    job_id = dead_job(queue)
    assert api.request("POST", "bulk/delete", all=True, body=body).status == 400
    assert queue.find(job_id)
