# SPDX-License-Identifier: MIT
import httpx
import pytest

import tasks
from worker import worker


@pytest.fixture
def job_worker():
    return worker  # job_tester then has the application's tasks


def test_a_document_survives_a_429(job_tester, monkeypatch):
    responses = [
        httpx.Response(429, headers={"Retry-After": "30"}),
        httpx.Response(200, json={"summary": "short"}),
    ]
    transport = httpx.MockTransport(lambda request: responses.pop(0))
    monkeypatch.setattr(tasks, "api", httpx.AsyncClient(base_url="http://api", transport=transport))

    id = job_tester.queue.push("document.process", {"tenant": "ada", "pages": ["long"]}, track=True)
    job_tester.run_pending()
    assert len(responses) == 1  # the page waits after the 429

    job_tester.advance(30)
    job_tester.run_pending()
    assert job_tester.queue.find(id).result == ["short"]
