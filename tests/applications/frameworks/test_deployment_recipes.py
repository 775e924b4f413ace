# SPDX-License-Identifier: MIT
"""The commands of doc/operations/deployment.md, under examples/deploy/supervisord.conf.

They run as printed, except for a shorter --drain and, in half of the cases, one process. The
applications are those of interop/test_deployments.py. Rules H1, L2 and L4.
"""
import getpass
import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "tests/applications/interop"))

from test_deployments import Site  # noqa: E402

PAGE = (ROOT / "doc/operations/deployment.md").read_text()
RECIPES = {
    name.lower(): commands.splitlines()
    for name, commands in re.findall(r"^\*\*(\w+)\*\*\n\n```text\n(.*?)^```", PAGE, re.M | re.S)
}
MIGRATIONS = {
    name.lower(): command
    for name, command in re.findall(r"^\| (\w+) \| `([^`]* [^`]*)`", PAGE, re.M)
}
PUSHES = {
    "laravel": "php artisan app:push {}",
    "symfony": "php bin/console app:push {}",
    "django": """python manage.py shell -c 'from shop.tasks import record; record.enqueue("{}")'""",
    "php": """php vendor/bin/jobqueue push record '"{}"'""",
    "python": """python -m jobqueue push record '"{}"'""",
}
# A file, and a word in it with its misspelling.
MISTAKES = {
    "laravel": ("config/jobqueue.php", "'queues'", "'qeues'"),
    "symfony": ("config/packages/messenger.yaml", "ASYNC_DSN)%", "ASYNC_DSN)%?qeue=a"),
    "django": ("shop/settings.py", ".Backend", ".Bakend"),
    "php": ("jobqueue.php", "timeout", "timout"),
    "python": ("shop/jobs.py", "timeout", "timout"),
}


class RecipeSite(Site):
    program = "jobqueue"

    def start(self, framework, processes):
        self.framework, self.processes = framework, processes
        worker, self.restart_command = RECIPES[framework]
        worker = worker.replace("--processes=4", f"--processes={processes}")
        if framework == "symfony":  # its recipe keeps the default of one process
            worker += f" --processes={processes}"
        worker, drains = re.subn(r"--drain=\d+", "--drain=0.1", worker)
        assert drains == 1

        self.configure("jobqueue", {"processes": processes, "timeout": 900})
        (self.root / "jobqueue.ini").write_text(f"extension={os.environ['JOBQUEUE_EXTENSION']}")
        self.env["PHP_INI_SCAN_DIR"] = f":{self.root}"
        self.env["PATH"] = f"{Path(sys.executable).parent}:{self.env['PATH']}"
        if framework in ("php", "python"):
            self.env["JOBQUEUE_DSN"] = f"sqlite:{self.root}/queue.db"
        self.link(self.prepare_release())

        program = (ROOT / "examples/deploy/supervisord.conf").read_text()
        program = re.sub("(?m)^command=.*", f"command={worker}", program)
        program = program.replace("www-data", getpass.getuser())
        program = program.replace("/var/log/jobqueue.log", f"{self.root}/log")
        self.start_supervisord(program.replace("/srv/app", str(self.root)))

    def prepare_release(self):
        directory = self.create_release()
        if self.framework == "php":
            package = {"type": "path", "url": str(ROOT / "integrations/composer")}
            manifest = {
                "repositories": [package, {"packagist.org": False}],
                "require": {"jobqueue/jobqueue": "@dev"},
            }
            (directory / "composer.json").write_text(json.dumps(manifest))
            self.execute("composer install --no-interaction", directory)
        self.execute(MIGRATIONS[self.framework], directory)
        return directory

    def execute(self, command, directory):
        subprocess.run(shlex.split(command), cwd=directory, env=self.env, check=True)

    def push(self, name):
        self.execute(PUSHES[self.framework].format(name), self.current)

    def deploy(self, directory):
        self.link(directory)
        self.execute(self.restart_command, self.current)

    def deploy_broken_release(self):
        """Requests the restart from the previous release, since this one may run no command."""
        previous, directory = self.current.resolve(), self.prepare_release()
        name, word, misspelling = MISTAKES[self.framework]
        (directory / name).write_text((directory / name).read_text().replace(word, misspelling))
        self.execute("rm -rf var/cache", directory)  # Symfony's compiled configuration
        self.link(directory)
        self.execute(self.restart_command, previous)

    def wait_for_log(self, text):
        self.wait_until(lambda: text in self.log())

    def finish_long_job(self):
        self.open_gate()
        self.wait_until(self.exit_codes)


@pytest.fixture(params=[1, 4], ids=["one process", "four processes"])
def processes(request):
    return request.param


@pytest.fixture(params=PUSHES)
def site(request, processes, tmp_path):
    with RecipeSite(tmp_path.resolve()) as site:
        site.start(request.param, processes)
        yield site


def test_deployment_lets_a_long_job_finish(site):
    site.run("long")
    site.deploy(site.prepare_release())
    site.wait_for_log("before exiting (restart requested)")
    site.push("short")
    if site.processes > 1:
        site.wait_until(lambda: "2 short" in site.ledger())
    site.finish_long_job()
    site.wait_until(lambda: "2 short" in site.ledger())
    site.run("last")
    assert site.ledger() == ["1 short", "1 long", "2 short", "2 last"]
    assert site.exit_codes() == ["0"]


def test_worker_returns_after_a_rollback(site):
    site.deploy_broken_release()
    site.wait_until(lambda: len(site.exit_codes()) > 5)  # by default, supervisord has given up
    site.deploy(site.root / "releases/1")
    site.run("last")
    assert site.ledger() == ["1 short", "1 last"]


def test_long_job_survives_a_broken_release_and_its_rollback(site):
    site.run("long")
    site.deploy_broken_release()
    site.wait_for_log("starting it again" if site.processes > 1 else "before exiting")
    site.deploy(site.root / "releases/1")
    site.push("next")
    if site.processes > 1:
        site.wait_until(lambda: "1 next" in site.ledger())
    site.finish_long_job()
    site.wait_until(lambda: "1 next" in site.ledger())
    site.run("last")
    assert site.ledger() == ["1 short", "1 long", "1 next", "1 last"]


def test_supervisord_waits_longer_than_any_recipe_takes_to_stop():
    drain = max(int(seconds) for seconds in re.findall(r"--drain=(\d+)", PAGE))
    grace = int(re.search(r"In Laravel, the default is (\d+)", PAGE)[1])
    program = (ROOT / "examples/deploy/supervisord.conf").read_text()
    assert int(re.search(r"stopwaitsecs=(\d+)", program)[1]) > drain + grace + 10
