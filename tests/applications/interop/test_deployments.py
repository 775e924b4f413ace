# SPDX-License-Identifier: MIT
"""Laravel and Symfony workers come back with new code wherever the stock ones do (rules G9, W7).

A real supervisord runs each worker with `directory` set to the link `current`, and without PWD. The
applications are in deployments/. A job appends "RELEASE NAME" to a ledger. The cases whose command
is queue:work or messenger:consume use the framework's own driver, and show what users expect.
"""
import functools
import json
import os
import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

SOURCES = Path(__file__).with_name("deployments")
PHP = [os.environ["TEST_PHP_EXECUTABLE"], f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"]
PROGRAM = """
[program:worker]
command={command}
directory={directory}
autorestart=true
startsecs=0
killasgroup=true
redirect_stderr=true
stdout_logfile=%(here)s/log
"""


@functools.cache
def installed(framework):
    installer = Path(__file__).resolve().parents[3] / f"integrations/{framework}/tests/install-app"
    output = subprocess.check_output([installer, os.environ["JOBQUEUE_BUILD"]], text=True)
    return Path(output.strip())


class Site:
    program = "worker"

    def __init__(self, root):
        self.root, self.current, self.release = root, root / "current", 0
        self.env = {**os.environ, "SITE": str(root), "TMPDIR": str(root), "APP_ENV": "prod"}
        self.env.pop("PWD", None)
        self.supervisord = None
        for name in "ledger", "log", "supervisord.log":
            (root / name).touch()

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        self.open_gate()
        if self.supervisord:
            self.supervisord.terminate()
            self.supervisord.wait()
        print(self.log())

    def start(self, command, wrapper="{}", **pool_options):
        """Deploys the first release, and waits until the worker has run a job."""
        self.script = command.split()[0]
        self.framework = "laravel" if self.script == "artisan" else "symfony"
        self.configure("jobqueue" if "jobqueue" in command else "stock", pool_options)
        self.switch_link()
        if self.framework == "laravel":
            shutil.copy(self.current / "database/database.sqlite", self.root / "app.db")
        else:
            self.console("messenger:setup-transports")
        command = wrapper.format(" ".join([*PHP, command]))
        self.start_supervisord(PROGRAM.format(command=command, directory=self.current))

    def configure(self, driver, pool_options):
        is_stock = driver == "stock"
        self.env.update(
            POOL_OPTIONS=json.dumps(pool_options),
            DB_DATABASE=f"{self.root}/app.db",
            QUEUE_CONNECTION="database" if is_stock else "jobqueue",
            ASYNC_DSN="doctrine://default" if is_stock else f"jobqueue:sqlite:{self.root}/queue.db",
        )

    def start_supervisord(self, program):
        conf = self.root / "supervisord.conf"
        conf.write_text(f"[supervisord]\nnodaemon=true\nsilent=true\n{program}")
        self.supervisord = subprocess.Popen(
            ["supervisord", "-c", conf], cwd=self.root, env=self.env
        )
        assert self.run() == 1

    def write_release(self, directory):
        self.release += 1
        sources = SOURCES / self.framework
        files = {path.relative_to(sources): path for path in sources.rglob("*") if path.is_file()}
        for name, source in {**files, **{job.name: job for job in SOURCES.glob("job.*")}}.items():
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / "new").write_text(
                source.read_text().replace("@RELEASE@", str(self.release))
            )
            (self.root / "new").rename(directory / name)

    def update_in_place(self):
        self.write_release(self.current)

    def switch_link(self):
        self.link(self.create_release())

    def create_release(self):
        directory = self.root / f"releases/{self.release + 1}"
        if self.framework == "laravel":
            shared = shutil.ignore_patterns("vendor", "opcache")
            shutil.copytree(installed("laravel"), directory, ignore=shared)
        self.write_release(directory)
        if self.framework in ("laravel", "symfony"):
            (directory / "vendor").symlink_to(installed(self.framework) / "vendor")
        return directory

    def link(self, directory):
        (self.root / "next").symlink_to(directory)
        (self.root / "next").rename(self.current)

    def console(self, *arguments):
        subprocess.run([*PHP, self.script, *arguments], cwd=self.current, env=self.env, check=True)

    def restart(self):
        time.sleep(1)  # Laravel's flag is a time in seconds
        self.console("queue:restart" if self.framework == "laravel" else "messenger:stop-workers")

    def push(self, name):
        self.console("app:push", name)

    def run(self, name="short"):
        """Pushes a job, and returns the release that starts it."""
        count = len(self.ledger())
        self.push(name)
        self.wait_until(lambda: len(self.ledger()) > count)
        return int(self.ledger()[count].split()[0])

    def ledger(self):
        return (self.root / "ledger").read_text().splitlines()

    def log(self):
        return (self.root / "log").read_text()

    def exit_codes(self):
        text = (self.root / "supervisord.log").read_text()
        return re.findall(rf"exited: {self.program} \((?:exit status|terminated by) (\w+)", text)

    def wait_for_exit(self):
        self.wait_until(lambda: len(self.exit_codes()) >= self.release - 1)

    def wait_until(self, condition):
        deadline = time.monotonic() + 90
        while not condition():
            assert time.monotonic() < deadline, self.log()
            time.sleep(0.1)

    def open_gate(self):
        (self.root / "gate").touch()


@pytest.fixture
def site(tmp_path):
    with Site(tmp_path.resolve()) as site:
        yield site


@pytest.mark.parametrize(
    "command",
    [
        "artisan queue:work",
        "artisan jobqueue:start",
        "artisan jobqueue:work",
        "bin/console messenger:consume async other",
        "bin/console jobqueue:work async other",
    ],
)
def test_restart_follows_the_link(site, command):
    site.start(command)
    for release in 2, 3:
        site.switch_link()
        site.restart()
        site.wait_for_exit()
        shutil.rmtree(site.root / f"releases/{release - 1}")
        assert site.run() == release
    assert site.exit_codes() == ["0", "0"]


@pytest.mark.parametrize("deployment", ["update_in_place", "switch_link"])
@pytest.mark.parametrize(
    "command",
    [
        "artisan jobqueue:start",
        "artisan jobqueue:work --processes=2 --max-time=3600",
        "bin/console jobqueue:work async --processes=2",
        "bin/console jobqueue:work async other --processes=2",
    ],
)
def test_long_job_does_not_delay_a_restart(site, command, deployment):  # rule L4
    wrapper = f"env PWD={site.current} {{}}" if deployment == "switch_link" else "{}"
    site.start(command, wrapper, processes=2, max_processes=2)
    site.run("long")
    getattr(site, deployment)()
    site.restart()
    site.wait_until(lambda: "as process" in site.log())
    assert (site.run(), site.exit_codes()) == (2, [])
    site.open_gate()
    site.wait_for_exit()
    assert (site.run(), site.exit_codes()) == (2, ["0"]) and "2 long" not in site.ledger()


@pytest.mark.parametrize(
    "command",
    [
        "artisan queue:work --max-jobs=2",
        "artisan jobqueue:work --max-jobs=2",
        "bin/console messenger:consume async other --limit=2",
        "bin/console jobqueue:work async other --limit=2",
    ],
)
def test_job_limit_ends_the_command(site, command):
    site.start(command)
    site.update_in_place()
    assert [site.run(), site.run()] == [1, 2]
    assert site.exit_codes() == ["0"]


@pytest.mark.parametrize(
    "command",
    [
        "artisan queue:work --max-time=4",
        "artisan jobqueue:work --max-time=4 --processes=2",
        "bin/console messenger:consume async other --time-limit=4",
        "bin/console jobqueue:work async other --time-limit=4 --processes=2",
    ],
)
def test_time_limit_ends_the_command(site, command):
    site.start(command)
    for deploy in site.update_in_place, site.switch_link:
        deploy()
        site.wait_until(lambda exits=site.exit_codes(): site.exit_codes() != exits)
        assert site.run() == site.release
    assert set(site.exit_codes()) == {"0"}


def test_limit_of_a_named_pool_ends_the_command_only_for_a_switched_link(site):
    site.start("artisan jobqueue:start", max_jobs=2)
    site.update_in_place()
    assert ([site.run(), site.run()], site.exit_codes()) == ([1, 2], [])
    site.switch_link()
    assert ([site.run(), site.run()], site.exit_codes()) == ([2, 3], ["0"])


@pytest.mark.parametrize(
    "command", ["artisan jobqueue:work --max-jobs=3", "bin/console jobqueue:work async --limit=3"]
)
def test_long_job_delays_neither_other_jobs_nor_new_code(site, command):
    site.start(f"{command} --processes=2 --drain=0.1 --timeout=0")
    site.run("long")
    site.update_in_place()
    assert [site.run() for _ in range(4)][-1] == 2
    site.wait_until(lambda: "before exiting (the pool is being recycled)" in site.log())  # rule G4
    assert site.exit_codes() == []
    site.open_gate()
    site.wait_for_exit()
    assert site.exit_codes() == ["0"] and "2 long" not in site.ledger()


@pytest.mark.parametrize(
    "command",
    [
        "artisan queue:work --memory=64",
        "artisan jobqueue:work --memory=64",
        "bin/console messenger:consume async --memory-limit=64M",
        "bin/console jobqueue:work async --memory-limit=64M",
    ],
)
def test_replaced_child_has_the_new_code(site, command):
    site.start(command)
    for deploy in site.update_in_place, site.switch_link:
        deploy()
        assert [site.run("leak"), site.run()] == [site.release - 1, site.release]


def test_worker_whose_container_was_removed_restarts(site):
    site.start("bin/console jobqueue:work async")
    site.update_in_place()
    (site.current / "var/cache").rename(site.root / "old-cache")
    assert site.run() == 2
    assert site.exit_codes() == ["0"]


@pytest.mark.parametrize(
    "command",
    ["artisan jobqueue:work", "artisan jobqueue:start", "bin/console jobqueue:work async"],
)
def test_reload_follows_edits_and_survives_a_syntax_error(site, command):
    site.env["APP_ENV"] = "dev"
    site.start(f"{command} --reload")
    code = site.current / "job.php"
    code.write_text(code.read_text().replace('"1 ', '"7 '))
    site.wait_until(lambda: site.run() == 7)

    broken = site.current / ("config/new.php" if site.script == "artisan" else "src/Added.php")
    broken.write_text("<?php syntax error")
    site.wait_until(lambda: "waiting for a file change" in site.log())
    broken.unlink()
    assert site.run() == 7

    with open(site.current / ".env", "a") as variables:
        variables.write("NEW=1\n")
    site.wait_until(lambda: ".env has changed" in site.log())
    assert site.run() == 7
    assert "/cache/" not in "".join(re.findall(r"\S+ has changed", site.log()))
    assert site.exit_codes() == []
