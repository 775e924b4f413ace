# SPDX-License-Identifier: MIT
"""The option `cost` of @task (rule U12)."""
from __future__ import annotations

from typing import Any

import pytest

from jobqueue import Job, Queue, Worker, task
from jobqueue.testing import JobTester


@pytest.fixture
def queue() -> Queue:
    return Queue("memory:")


@task(queue="llm", cost=500)
def classify() -> None:
    ...


@task(queue="llm", cost="tokens")
def ask(tokens: Any = 20) -> None:
    ...


def costs(queue: Queue) -> list[int]:
    return sorted(job.options.get("cost", 0) for job in queue.jobs("llm"))


def test_the_cost_is_a_number_or_an_argument_and_using_replaces_it(queue: Queue) -> None:
    classify.push(queue)
    classify.using(cost=0).push(queue)
    ask.push(queue)
    ask.push(queue, 30)
    ask.using(cost=40).push(queue, 30)
    assert costs(queue) == [0, 20, 30, 40, 500]


def test_a_parameter_named_cost_is_only_an_argument(queue: Queue) -> None:
    task("buy", queue="llm")(lambda cost: None).push(queue, cost=12)
    assert costs(queue) == [0]


@task()
def call_one(job: Job) -> None:
    job.call("child", ask, 30)


@task()
async def await_one(job: Job) -> None:
    await job.acall("child", classify.using(cost=40))


@task(cost=9)
def call_many(job: Job) -> None:
    job.call_all("children", [ask.message(30), classify, ("plain", None, {"queue": "llm"})])


@pytest.mark.parametrize(
    ("parent", "expected"), [(call_one, [30]), (await_one, [40]), (call_many, [0, 30, 500])]
)
def test_a_child_has_its_own_cost(queue: Queue, parent: Any, expected: list[int]) -> None:
    parent.push(queue)
    worker = Worker(queue, tasks=[parent], processes=0)
    while worker.run_next():
        pass
    assert costs(queue) == expected


def test_members_of_flows_have_their_costs(queue: Queue) -> None:
    queue.batch([ask.message(30), classify])
    assert costs(queue) == [30, 500]


def test_the_jobs_of_a_schedule_have_its_cost(queue: Queue) -> None:
    seen = []

    @task(every=3600, cost=500)
    def digest(job: Job) -> None:
        seen.append(tester.queue.find(job.id).options["cost"])

    with JobTester(Worker(queue, tasks=[digest])) as tester:
        tester.queue.schedule("other", digest.using(cost=30).message(), every=3600)
        tester.run_pending()
        tester.advance(3600)
        tester.run_pending()
    assert sorted(seen) == [30, 500]


@pytest.mark.parametrize("cost", [-1, 1.5, True, "tokns"])
def test_an_invalid_cost_is_rejected_by_the_decorator(cost: Any) -> None:
    with pytest.raises((TypeError, ValueError), match="cost"):
        task("ask", cost=cost)(lambda tokens: None)


@pytest.mark.parametrize("tokens", [-1, 1.5, True, "30", None])
def test_an_invalid_argument_is_rejected_by_the_push(queue: Queue, tokens: Any) -> None:
    with pytest.raises(ValueError, match='cost: the argument "tokens" .* must be an integer'):
        ask.push(queue, tokens)


def test_a_declared_schedule_has_no_argument_for_the_cost() -> None:
    with pytest.raises(ValueError, match="an option that names a parameter"):
        task("ask", cost="tokens", every=60)(lambda tokens=1: None)
