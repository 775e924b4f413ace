# SPDX-License-Identifier: MIT
"""Runs examples/python/fastapi_app, the application of doc/frameworks/fastapi.md, as the guide
says.
"""
import os
import socket
import subprocess
import sys
from pathlib import Path

import httpx
import pytest

ROOT = Path(__file__).resolve().parents[3]
EXAMPLE = ROOT / "examples/python/fastapi_app"


def python(dsn, *arguments, **options):
    environment = {**os.environ, "JOBQUEUE_DSN": dsn}
    return subprocess.Popen([sys.executable, *arguments], cwd=EXAMPLE, env=environment, **options)


@pytest.fixture
def serve():
    """Returns a function that starts uvicorn with a DSN and returns an HTTP client."""
    servers = []
    with socket.create_server(("127.0.0.1", 0)) as listener:
        fd, port = listener.fileno(), listener.getsockname()[1]

        def start(dsn):
            servers.append(python(dsn, "-m", "uvicorn", "main:app", f"--fd={fd}", pass_fds=[fd]))
            return httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False)

        yield start
    for server in servers:
        server.terminate()
        server.wait(60)


@pytest.mark.parametrize("name", ["main.py", "test_main.py"])
def test_guide_shows_the_example(name):
    code = (EXAMPLE / name).read_text().split('"""\n', 1)[1]
    assert code in (ROOT / "doc/frameworks/fastapi.md").read_text()


def test_worker_builds_the_report(serve, tmp_path):
    dsn = f"sqlite:{tmp_path}/queue.db"
    with serve(dsn) as client:
        url = "/reports/" + client.post("/reports?year=2026").json()["id"]
        assert client.get(url).status_code == 202
        worker = python(dsn, "-m", "jobqueue", "work", "--app=main:worker", "--stop-when-empty")
        assert client.get(url, params={"wait": 30}).json() == {"title": "Sales in 2026"}
        assert worker.wait(60) == 0
        assert client.get("/reports/unknown").status_code == 404


def test_invalid_requests(serve):
    with serve("memory:") as client:
        for id in ("%00", "not%20an%20id", "x" * 1000):
            assert client.get(f"/reports/{id}").status_code == 404
        assert client.post("/reports", params={"year": 10**23}).status_code == 422


def test_unavailable_store(serve):
    with serve("redis://127.0.0.1:1") as client:
        assert client.post("/reports?year=2026").status_code == 503


def test_unit_test_of_the_example():
    # The development build is not installed, so pytest cannot find the plugin by its entry point.
    plugins = ["-p", "jobqueue.pytest_plugin", "-p", "no:cacheprovider"]
    assert python("memory:", "-m", "pytest", *plugins).wait(120) == 0
