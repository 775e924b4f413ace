# SPDX-License-Identifier: MIT
"""`artisan jobqueue` runs the library's commands on the application's connection."""
import http.client
import json
import re
from contextlib import closing

import pytest

from application import wait_until


@pytest.mark.smoke
def test_serves_the_default_connection(pool):
    server = pool.start("jobqueue", "serve", "--listen=127.0.0.1:0", "--read-only")
    pattern = re.compile(r"127\.0\.0\.1:(\d+)/#token=(\w+)\n")
    wait_until(lambda: pattern.search(server.log.read_text()), "the URL")
    port, token = pattern.search(server.log.read_text()).groups()
    with closing(http.client.HTTPConnection("127.0.0.1", int(port), timeout=60)) as client:
        client.request("GET", "/api/info", headers={"Authorization": f"Bearer {token}"})
        info = json.load(client.getresponse())
    assert (info["read_only"], info["hide_payloads"]) == (True, False)
    server.terminate()
    assert server.status() == 0


def test_refuses_another_driver(pool):
    command = pool.start("jobqueue", "stats", "--json", "--connection", "sync")
    assert "does not use the jobqueue driver" in command.output(2)


def test_uses_the_default_queue_and_skips_the_options_of_artisan(pool):
    pool.artisan("-n", "jobqueue", "push", "a", "--id", "first", "--env", "local", "--no-ansi")
    assert json.loads(pool.artisan("jobqueue", "show", "first", "--json"))["queue"] == pool.queue


def test_shows_job_names_without_the_prefix(pool):
    pool.php(r"dispatch(new Fixtures\EmptyJob);")
    assert r" Fixtures\EmptyJob" in pool.artisan("jobqueue", "jobs", pool.queue)


def test_status_fails_until_a_worker_runs(pool):
    pool.artisan("jobqueue", "migrate")
    pool.start("jobqueue", "status", pool.queue).output(3)
    pool.start_worker()
    wait_until(lambda: pool.start("jobqueue", "status", pool.queue).status() == 0, "the worker")


def test_help_describes_the_command(pool):
    text = pool.artisan("jobqueue", "retry", "--help")
    assert text.startswith("Usage: php artisan jobqueue retry")
    assert "$ php artisan jobqueue retry --name" in text and "--connection=NAME" in text
    assert "--no-interaction" not in text


@pytest.mark.parametrize("words", ["jobqueue", "jobqueue -h", "help jobqueue"])
def test_help_names_the_worker_of_the_package(pool, words):
    assert "$ php artisan jobqueue work " in pool.artisan(*words.split())


def test_other_commands_keep_their_help(pool):
    assert "--no-interaction" in pool.artisan("queue:work", "jobqueue", "--help")


def test_hints_name_artisan(pool):
    pool.artisan("jobqueue", "push", "a")
    pool.artisan("jobqueue", "pause", "--force", pool.queue)
    doctor = pool.start("jobqueue", "doctor", "--connection=tested")
    doctor.status()
    assert '"php artisan jobqueue --connection=tested resume"' in doctor.log.read_text()


def test_work_runs_the_worker_of_the_package(pool):
    pool.php(r"dispatch(new Fixtures\EmptyJob);")
    pool.on_boot(
        r"Event::listen(fn (Illuminate\Console\Events\CommandStarting $e) => record($e->command));"
    )
    assert "DONE" in pool.artisan(
        "--env", "local", "jobqueue", "work", "--connection", "tested", "--stop-when-empty"
    )
    assert pool.notes() == ["queue:work"]


@pytest.mark.parametrize("words", ["--connection=sync work", "work --connection=sync"])
def test_work_takes_the_connection_on_either_side(pool, words):
    output = pool.start("jobqueue", *words.split(), "--stop-when-empty").output(2)
    assert "The [sync] connection does not use the jobqueue driver" in output


@pytest.mark.parametrize("words", ["start --help", "help start"])
def test_help_describes_a_command_of_the_package(pool, words):
    assert "Run the pools" in pool.artisan("jobqueue", *words.split())


@pytest.mark.parametrize(
    "call",
    [
        "'jobqueue help version --json'",
        "'jobqueue', ['arguments' => ['help', 'version', '--json']]",
    ],
)
def test_artisan_call_captures_the_output(pool, call):
    assert pool.php(f"Artisan::call({call}); record(Artisan::output());") == ""
    assert "sqlite" in json.loads(pool.notes()[0])["drivers"]


def test_artisan_call_does_not_drop_an_option(pool):
    pool.php("rescue(fn () => Artisan::call('jobqueue', ['--dry-run' => true]));")
    assert 'The "--dry-run" option does not exist' in pool.log()


def test_the_worker_accepts_units_in_the_options_of_laravel(pool):
    pool.php(r"dispatch(fn () => usleep(1500000)); dispatch(new Fixtures\EmptyJob);")
    work = ("jobqueue:work", "--stop-when-empty", "--processes=0", "--sleep=10ms")
    assert pool.artisan(*work, "--max-time=1h", "--timeout=1m").count("DONE") == 2
    assert '"--max-time" must be' in pool.start(*work, "--max-time=1y").output(2)
