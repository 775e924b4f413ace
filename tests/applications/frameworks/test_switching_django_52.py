# SPDX-License-Identifier: MIT
"""Follows doc/switching/db-worker.md, with the database backend of django-tasks."""
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

HERE = Path(__file__).resolve().parent
PAGE = (HERE.parents[2] / "doc/switching/db-worker.md").read_text()
STEPS = dict(re.findall(r"<!-- step: (.+?) -->\n```.*?\n(.*?)```", PAGE, re.DOTALL))
DB_WORKER = "python manage.py db_worker --queue-name='*' --batch --no-startup-delay"
JOBQUEUE_WORKER = "python manage.py jobqueue work --stop-when-empty"


class Site:
    """A copy of db_worker_project/, which begins with the database backend."""

    def __init__(self, directory):
        self.directory = shutil.copytree(HERE / "db_worker_project", directory / "site")
        self.original_settings = (self.directory / "settings.py").read_text()
        self.run("python manage.py migrate")

    def run(self, script):
        path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
        done = subprocess.run(
            ["sh", "-ec", script],
            cwd=self.directory,
            env={**os.environ, "PATH": path, "PYTHONDONTWRITEBYTECODE": "1"},
            capture_output=True,
            text=True,
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def evaluate(self, expression):
        code = f"from shop.tasks import *; print({expression})"
        return self.run(f"python manage.py shell --no-imports -c '{code}'").splitlines()[-1]

    def deploy(self, step):
        (self.directory / "settings.py").write_text(self.original_settings + STEPS[step])
        self.run(STEPS["migrate"])

    def notes(self):
        return (self.directory / "notes").read_text().splitlines()


@pytest.fixture
def site(tmp_path):
    return Site(tmp_path)


def test_switching_runs_each_task_once(site):
    old = site.evaluate('note.using(queue_name="mail").enqueue("old", then="follow-up").id')
    site.deploy("settings")
    site.evaluate('note.enqueue("new")')
    assert "1 tasks are waiting" in site.run(STEPS["old tasks"])
    assert site.notes() == ["old"]
    site.run(JOBQUEUE_WORKER)
    assert site.notes() == ["old", "new", "follow-up"]
    assert site.evaluate(f'task_backends["old"].get_result("{old}").return_value') == "old"


def test_going_back_runs_each_task_once(site):
    site.evaluate('note.enqueue("never run")')
    site.deploy("settings")
    site.run(STEPS["old tasks"].partition("python manage.py db_worker")[0])
    site.evaluate('note.using(queue_name="mail").enqueue("job", then="follow-up")')
    site.deploy("settings back")
    site.run(STEPS["old jobs"])
    assert site.notes() == ["job"]
    site.run(DB_WORKER)
    assert site.notes() == ["job", "never run", "follow-up"]


def test_a_task_that_raises_ends_as_under_db_worker(site):  # rule C17
    def observe(worker):
        id = site.evaluate("note_and_raise.enqueue().id")
        site.run(worker)
        return site.evaluate(f'describe(note_and_raise.get_result("{id}"))')

    expected = observe(DB_WORKER)
    site.deploy("settings")
    assert observe(JOBQUEUE_WORKER) == expected
    assert site.notes() == ["tried", "tried"]


@pytest.fixture(params=["db_worker", "jobqueue"])
def worker(site: Site, request: pytest.FixtureRequest) -> str:
    """The command of the worker before or after the switch."""
    if request.param == "db_worker":
        return DB_WORKER
    site.deploy("settings")
    return JOBQUEUE_WORKER


def test_a_large_result_is_kept(site: Site, worker: str) -> None:  # rule C17
    id = site.evaluate("report.enqueue(1_200_000).id")
    site.run(worker)
    assert site.evaluate(f'len(report.get_result("{id}").return_value)') == "1200000"


@pytest.mark.parametrize("after_seconds", [0, 5])
def test_a_running_task_has_its_start(site: Site, worker: str, after_seconds: int) -> None:
    """Rule C17."""
    id = site.evaluate(f"look_at_itself.enqueue({after_seconds}).id")
    site.run(worker)
    result = f'look_at_itself.get_result("{id}")'
    start, seen = json.loads(
        site.evaluate(f"[{result}.started_at.timestamp(), {result}.return_value]")
    )
    assert seen == pytest.approx([start, start], abs=2, rel=0)
