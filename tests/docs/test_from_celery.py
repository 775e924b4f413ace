# SPDX-License-Identifier: MIT
"""Runs the scripts of doc/switching/celery.md against Celery on a private Redis server."""
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest

GUIDE = Path(__file__).resolve().parents[2] / "doc/switching/celery.md"
BACKLOG = """
from celery.app.task import Context
from old import app, send_invoice as send

send.delay(1)
send.apply_async(kwargs={"invoice": 2}, countdown=3600, expires=7200, task_id="later")
send.delay("not a number")
(send.s(4) | send.s()).delay()
app.backend.mark_as_revoked(send.delay(5).id)
send.apply_async([6], queue="mail", task_id="routed")
app.send_task("unknown")
request = Context(task="invoice.send", args=[3], kwargs={})
app.backend.mark_as_failure("failed", KeyError(), request=request)
"""
REMAINDER = """
import jobs, old

print(jobs.worker.queue.find("later").state, old.app.backend.client.llen("celery"))
print(jobs.worker.queue.find("routed").queue)
"""


@pytest.mark.slow
def test_the_backlog_and_the_failed_tasks_are_moved(tmp_path):
    socket = tmp_path / "s"
    environment = {
        **os.environ,
        "BROKER_URL": f"redis+socket://{socket}",
        "JOBQUEUE_DSN": f"sqlite:{tmp_path}/queue.db",
        "PYTHONPATH": os.environ["JOBQUEUE_PYTHONPATH"],
    }

    def run(*command):
        return subprocess.check_output(command, cwd=tmp_path, env=environment, text=True)

    blocks = re.findall(r"^```(\w+).*?\n(.*?)^```", GUIDE.read_text(), re.S | re.M)
    for _, code in blocks[:-1]:  # the first line is a comment that names the file
        (tmp_path / code.split()[1]).write_text(code)
    commands = re.sub("(?m)^python", sys.executable, blocks[-1][1])
    redis = subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", socket, "--save", ""])
    try:
        while not socket.exists():
            assert redis.poll() is None
            time.sleep(0.02)
        run(sys.executable, "-c", BACKLOG)
        output = run("bash", "-ec", commands)
        assert sorted(re.findall(r"sent invoice (\d)", output)) == ["1", "3"], output
        assert output.count("skipped") == 4
        run(sys.executable, "move.py", "mail")
        assert run(sys.executable, "-c", REMAINDER) == "delayed 4\nmail\n"
    finally:
        redis.terminate()
        redis.wait()
