# SPDX-License-Identifier: MIT
"""jobqueue.Dashboard. The handlers that it shares with `jobqueue serve` are in
tests/interfaces/server.
"""
import json
import os
import re
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from jobqueue import Dashboard, Queue


def call(dashboard: Dashboard, method: str, target: str) -> tuple[int, Any]:
    status, headers, body = dashboard.handle(method, target, "/jobs", "X-CSRF", "secret", b"")
    assert "default-src 'none'" in headers["Content-Security-Policy"]
    return status, json.loads(body)


def test_every_screen_has_current_data_without_a_token_or_thread(queue: Queue) -> None:
    dashboard = Dashboard(queue)
    assert call(dashboard, "GET", "api/queues")[1]["total"] == 0
    queue.push("a", queue="mail")
    threads = os.listdir("/proc/self/task")
    assert call(dashboard, "GET", "/api/overview?minutes=60")[1]["totals"]["ready"] == 1
    assert call(dashboard, "GET", "/api/doctor")[1]["complete"]
    for path in ("info", "jobs", "dead/groups", "workers", "schedules", "flows", "queues/mail"):
        assert call(dashboard, "HEAD", f"/api/{path}")[0] == 200
    assert len(os.listdir("/proc/self/task")) <= len(threads)
    assert call(dashboard, "GET", "/metrics")[0] == 404


def test_only_a_post_with_write_access_changes_the_store(queue: Queue) -> None:
    queue.push("a", queue="a/b%")
    pause = "/api/queues/a%252Fb%2525/pause"
    assert call(Dashboard(queue), "GET", pause)[0] == 405
    assert call(Dashboard(queue, read_only=True), "POST", pause)[1]["error"]["code"] == "read_only"
    assert not queue.stats("a/b%").paused
    assert call(Dashboard(queue), "POST", pause)[0] == 200
    assert queue.stats("a/b%").paused


def test_hidden_payloads_are_not_sent() -> None:
    queue = Queue("memory:")
    target = "/api/jobs/" + queue.push("a", "private")
    assert call(Dashboard(queue), "GET", target)[1]["payload"] == "private"
    assert call(Dashboard(queue, hide_payloads=True), "GET", target)[1]["payload"] is None


def test_logs_are_hidden_with_the_payloads() -> None:
    queue = Queue("memory:")
    target = "/api/jobs/" + queue.push("a")
    job = queue.reserve()
    assert job
    job.log("private")
    job.fail("no")
    assert call(Dashboard(queue), "GET", target)[1]["history"][0]["log"] == "private"
    assert "private" not in str(call(Dashboard(queue, hide_payloads=True), "GET", target))


def test_threads_share_a_dashboard(queue: Queue) -> None:
    queue.push("a")
    dashboard = Dashboard(queue)
    with ThreadPoolExecutor(4) as pool:
        replies = pool.map(lambda _: call(dashboard, "GET", "/api/queues"), range(12))
        assert [body["total"] for _, body in replies] == [1] * 12


def test_an_unavailable_store_is_an_error_reply() -> None:
    dashboard = Dashboard(Queue("sqlite:/nonexistent/directory/queue.db"))
    assert call(dashboard, "GET", "/api/overview")[0] == 503


@pytest.mark.parametrize("base", ["", "/", "/app/jobs", "/app/jobs/"])
def test_the_page_loads_its_files_from_the_base_path(base: str) -> None:
    dashboard = Dashboard(Queue("memory:"))
    page = dashboard.handle("GET", "", base, "X-CSRF", '"><script>', b"")[2].decode()
    if "does not include the dashboard" in page:
        pytest.skip("this build has no pages")
    assert 'name="csrf-token" content="&#34;&#62;&#60;script&#62;"' in page
    prefix = base.rstrip("/")
    urls = re.findall(r'(?:href|src)="([^"]*)"', page)
    assert urls == [f"{prefix}/assets/{name}" for name in ("favicon-svg", "app-css", "app-js")]
    for url in urls:
        assert dashboard.handle("GET", url.removeprefix(prefix), base, "", "", b"")[0] == 200
