# SPDX-License-Identifier: MIT
"""OPcache in PHP workers (rule K12). The application is opcache.php.

It includes boot.php while it loads, and lazy.php in the job "load". Both return their version.
Every worker has the settings of a web server that never looks for new code.
"""
import json
import os
import re
import shlex
import signal
import time
from pathlib import Path

import pytest
from test_pools import PoolSite
from test_rolling_restart import PHP

APPLICATION = Path(__file__).with_name("opcache.php").read_text()
LONG_AGO = 1_000_000_000  # OPcache does not store new files
WEB_SERVER = [
    "validate_timestamps=0",
    "revalidate_freq=3600",
    "file_update_protection=0",
    "enable_file_override=1",
    "save_comments=0",
    "jit=tracing",
    "jit_buffer_size=16M",
]


def write(path, text, modified=LONG_AGO):
    new = path.with_suffix(".new")
    new.write_text(text)
    os.utime(new, (modified, modified))
    new.rename(path)


class OpcacheSite(PoolSite):
    def deploy(self):
        super().deploy()
        for name in "app.php", "jobqueue":
            write(self.current / name, APPLICATION)
        self.edit(self.releases)

    def edit(self, version, modified=LONG_AGO):
        for name in "lazy.php", "boot.php":
            write(self.current / name, f"<?php return {version};", modified)

    def start(self, command, *settings):
        options = [f"-dopcache.{setting}" for setting in [*WEB_SERVER, *settings]]
        self.launch(*command.split(), program=[*PHP, *options], env={"PHP": shlex.join(PHP)})

    def result(self, name):
        count = len(self.ledger())
        self.queue.push(name)
        self.wait_until(lambda: len(self.ledger()) > count)
        return json.loads(self.ledger()[-1])


def cached(version):
    return {"version": version, "cached": True}


@pytest.fixture
def site(tmp_path):
    site = OpcacheSite(tmp_path.resolve())
    yield site
    site.process.kill()
    site.process.wait()


@pytest.mark.parametrize("command", ["jobqueue work", "app.php pools"])
def test_enable_cli_turns_it_off(site, command):
    site.start(command, "enable_cli=0")
    assert site.result("enabled") is False


def test_worker_runs_without_a_directory_for_the_lock_file(site):
    site.start("jobqueue work", f"lockfile_path={site.root}/missing")
    assert site.result("enabled") is False


def test_worker_runs_without_the_extension(site):
    site.launch("pools", program=[*PHP, "-n", "app.php"])
    site.result("enabled")  # PHP 8.5 always has it
    site.finish()


def test_programs_that_a_job_starts_are_not_affected(site):
    site.start("app.php pools")
    assert site.result("subprocess").endswith("Off")


def test_settings_of_the_web_server_have_no_effect(site):
    site.start("jobqueue work", "preload=/missing.php", "file_cache=/missing", "file_cache_only=1")
    assert site.result("load") == cached(1)
    assert (site.result("jit"), site.result("comment")) == (False, "/** kept */")


def test_settings_apply_if_the_user_turns_it_on(site):
    site.start("jobqueue work", "enable_cli=1")
    assert site.result("comment") is False


# ---- new code ------------------------------------------------------------------------------------


@pytest.mark.parametrize("deployment", ["edit", "link"])
@pytest.mark.parametrize("command", ["app.php pools", "jobqueue work --processes=2"])
def test_restart_loads_new_code_even_with_the_old_timestamps(site, command, deployment):
    site.start(command, f"file_cache={site.root}")
    assert site.result("booted") == site.result("load") == cached(1)
    site.result("long")
    site.edit(2) if deployment == "edit" else site.deploy()
    site.restart()
    site.wait_until(lambda: site.result("booted") == cached(2))
    site.wait_until(lambda: site.result("load") == cached(2))


def test_stop_and_start_loads_new_code(site):
    for version in 1, 2:
        site.edit(version)
        site.start("jobqueue work", f"file_cache={site.root}")
        assert site.result("booted") == cached(version)
        site.finish()


def test_reload_watches_cached_files(site):
    site.start("app.php work --reload")
    assert site.result("booted") == cached(1)
    # The edit is repeated, because the supervisor may not have looked at the old file yet.
    site.wait_until(lambda: site.edit(2) or site.result("booted") == cached(2))


def test_new_child_without_preload_loads_new_code(site):
    site.start("app.php work --preload=false --recycle-jobs=1", f"file_cache={site.root}")
    assert site.result("booted") == cached(1)
    site.edit(2)
    site.result("booted")  # this child may have started before the edit
    assert site.result("booted") == cached(2)


@pytest.mark.parametrize("deployment", ["edit", "link"])
def test_recycled_child_includes_new_code(site, deployment):
    site.start("jobqueue work --recycle-jobs=1")
    assert site.result("load") == cached(1)
    site.edit(2, LONG_AGO + 1) if deployment == "edit" else site.deploy()
    assert site.result("load") == cached(2)


def test_file_written_after_the_start_is_cached_only_when_it_has_stopped_changing(site):
    def is_cached():
        assert site.result("rewrite") == [1, 2, 3]
        return site.result("load") == cached(2)

    site.start("jobqueue work")
    assert site.result("enabled")
    site.edit(2, time.time())
    site.wait_until(is_cached)
    assert is_cached()


# ---- the shared cache ----------------------------------------------------------------------------


def test_jobs_run_after_one_has_reset_the_cache(site):
    site.start("jobqueue work --recycle-jobs=1")
    assert site.result("load") == cached(1) and site.result("reset")
    site.edit(2, LONG_AGO + 1)
    assert site.result("load")["version"] == 2


def find_lock_holder(pids):
    """OPcache locks the first byte of a file while it writes to the cache."""
    holders = re.findall(r"WRITE (\d+) \S+ 0 0$", Path("/proc/locks").read_text(), re.MULTILINE)
    return next((int(pid) for pid in holders if int(pid) in pids), None)


@pytest.mark.slow
def test_jobs_run_after_a_child_is_killed_while_it_writes_to_the_cache(site):
    def kill_lock_holder():
        """Compiles the file again, and returns whether the child was killed with the lock."""
        count, pids = len(site.ledger()), site.pids()
        large = [[f"text {count} {i}"] for i in range(20_000)]
        write(site.root / "large.php", f"<?php return {large};", LONG_AGO + count)
        site.queue.push("compile", backoff=0)
        while len(site.ledger()) == count and site.process.poll() is None:
            time.sleep(0.001)
            if pid := find_lock_holder(pids):
                os.kill(pid, signal.SIGSTOP)
                holds = find_lock_holder(pids) == pid
                os.kill(pid, signal.SIGKILL if holds else signal.SIGCONT)
                site.wait_until(lambda: len(site.ledger()) > count)
                return holds

    site.start("jobqueue work", "memory_consumption=1024", "interned_strings_buffer=16")
    assert site.result("enabled")
    for _ in range(8):  # with interned strings, about one kill in three damages the cache
        site.wait_until(kill_lock_holder)
    assert site.result("compile") == 20_000 and site.result("load") == cached(1)
