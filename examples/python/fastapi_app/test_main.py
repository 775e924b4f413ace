# SPDX-License-Identifier: MIT
"""Tests the application without a server or a worker process: JOBQUEUE_DSN=memory: pytest"""
import pytest
from fastapi.testclient import TestClient

from main import app, build_report, worker


@pytest.fixture
def job_worker():
    return worker


def test_report(job_tester):
    client = TestClient(app)
    id = client.post("/reports?year=2026").json()["id"]
    job_tester.assert_pushed(build_report, year=2026)
    assert client.get(f"/reports/{id}").status_code == 202

    job_tester.run_pending()  # in an async test: await job_tester.arun_pending()
    assert client.get(f"/reports/{id}").json() == {"title": "Sales in 2026"}
