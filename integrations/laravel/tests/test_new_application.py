# SPDX-License-Identifier: MIT
"""jobqueue:install and the dashboard's route, in a copy of the skeleton whose files the test may change."""
import http.client
import json
import re
import shutil
import socket
import subprocess
import urllib.request
from contextlib import closing
from http.cookies import SimpleCookie

import pytest
from application import POOL, Application, wait_until

USERS = r"""
Auth::viaRequest('test', fn ($request) => ($id = $request->header('X-User')) ? new Illuminate\Auth\GenericUser(['id' => $id]) : null);
config(['auth.guards.web.driver' => 'test']);
"""
GATES = """
Gate::define('viewJobQueue', fn ($user) => in_array($user->id, ['admin', 'support']));
Gate::define('changeJobQueue', fn ($user) => $user->id === 'admin');
"""


@pytest.fixture
def app(project, tmp_path):
    copy = tmp_path / "application"
    shutil.copytree(project, copy, ignore=shutil.ignore_patterns("vendor", "opcache"))
    for shared in "vendor", "opcache":
        (copy / shared).symlink_to(project / shared)
    (project / "opcache").mkdir(exist_ok=True)
    with Application(copy, tmp_path / "storage", POOL) as app:
        app.config = {}
        app.configure({})
        yield app


class Site:
    """The application under PHP's web server."""

    def __init__(self, app):
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.port = probe.getsockname()[1]
        options = ["-dvariables_order=EGPCS", "-S", f"127.0.0.1:{self.port}", "-t", "public"]
        server = app.start_php(*options, name="server")
        wait_until(lambda: "started" in server.log.read_text(), "the server")
        self.cookies = SimpleCookie()

    def request(self, user, path, method="GET", **headers):
        headers["Cookie"] = "; ".join(f"{k}={v.value}" for k, v in self.cookies.items())
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)) as client:
            client.request(method, f"/jobqueue{path}", headers={"X-User": user, **headers})
            response = client.getresponse()
            for cookie in response.headers.get_all("Set-Cookie", []):
                self.cookies.load(cookie)
            return response.status, response.read().decode()


def test_install_keeps_an_sqlite_store_out_of_git(app):
    (app.skeleton / "database/.gitignore").write_text("database.sqlite")
    assert "must be database" in app.start("jobqueue:install", "--store=mongo").output(2)
    app.artisan("jobqueue:install", "--store=sqlite")
    app.artisan("jobqueue:install")
    app.php("dispatch(job('a'));")
    app.work()
    assert app.notes() == ["a 1"]
    files = [f"database/jobqueue.sqlite{suffix}" for suffix in ("", "-wal", "-shm", "-reserve")]
    assert (app.skeleton / files[0]).exists()
    subprocess.run(["git", "init", "-q"], cwd=app.skeleton, check=True)
    ignored = subprocess.check_output(["git", "check-ignore", *files], cwd=app.skeleton, text=True)
    assert ignored.split() == files


def test_install_keeps_the_default_queue_and_after_commit_of_the_old_connection(app):
    old = "queue.connections.database"
    output = app.artisan("jobqueue:install", "--store=sqlite")
    app.configure({f"{old}.queue": "shop's", f"{old}.after_commit": True})  # as in production
    app.php(
        """DB::beginTransaction();
        dispatch(job('rolled back'));
        DB::rollBack();
        DB::transaction(fn () => Queue::push(job('committed')));
        record(Queue::size("shop's"));"""
    )
    assert app.notes() == [1]
    supervisor = app.start("jobqueue:start")
    app.wait_for("committed 1")
    supervisor.terminate()
    assert supervisor.status() == 0
    assert "queue:work database-old" in output


@pytest.mark.parametrize("is_cached", [False, True])
@pytest.mark.parametrize(
    "setting, expected", [(None, 1800), ("null", 1800), ("45", 45), ("not installed", 1800)]
)
def test_replaced_connection_keeps_its_retry_after(app, monkeypatch, setting, expected, is_cached):
    """Rule C18 and applications depend on it. A value in config/jobqueue.php takes precedence."""
    monkeypatch.setenv("DB_QUEUE_RETRY_AFTER", "1800")
    if setting != "not installed":
        app.artisan("jobqueue:install", "--store=sqlite")
    if setting in ("null", "45"):
        file = app.skeleton / "config/jobqueue.php"
        file.write_text(
            file.read_text().replace("return [", f"return ['retry_after' => {setting},")
        )
    if is_cached:
        app.artisan("config:cache")
    assert app.php("echo config('queue.connections.database.retry_after');") == str(expected)


def test_queue_work_accepts_a_retry_after_beyond_the_longest_lease(app, monkeypatch):
    monkeypatch.setenv("DB_QUEUE_RETRY_AFTER", "999999999")
    app.artisan("jobqueue:install", "--store=sqlite")
    app.php("dispatch(job('a'));")
    app.artisan("queue:work", "--once")
    assert app.notes() == ["a 1"]


def test_the_dashboard_keeps_its_own_content_security_policy(app):
    """A policy that demands a nonce would block the dashboard's script."""
    app.artisan("jobqueue:install")
    app.on_boot(
        r"""class DemandNonce {
            function handle($request, $next) {
                return $next($request)->header('Content-Security-Policy', "script-src 'nonce-a'", false);
            }
        }
        app(Illuminate\Contracts\Http\Kernel::class)->pushMiddleware(DemandNonce::class);"""
    )
    site = Site(app)
    with urllib.request.urlopen(f"http://127.0.0.1:{site.port}/jobqueue/api/info") as dashboard:
        [policy] = dashboard.headers.get_all("Content-Security-Policy")
    assert "script-src 'self'" in policy
    with urllib.request.urlopen(f"http://127.0.0.1:{site.port}/up") as other:
        assert "nonce" in other.headers["Content-Security-Policy"]


def test_the_dashboard_shows_batches(app):
    app.artisan("jobqueue:install")
    batch = app.php(
        """$failing = job('b', fn () => throw new DomainException('boom'));
        echo Bus::batch([job('a'), $failing])->allowFailures()->dispatch()->id;"""
    )
    app.work()
    site = Site(app)
    assert json.loads(site.request("", "/api/info")[1])["batches"]
    [row] = json.loads(site.request("", "/api/batches")[1])["batches"]
    assert [row[key] for key in ("id", "state", "done", "failed")] == [batch, "failed", 1, 1]
    [job] = json.loads(site.request("", f"/api/batches/{batch}")[1])["failed_jobs"]
    assert job["is_dead"] and job["error"].startswith("DomainException: boom")
    assert json.loads(site.request("", f"/api/jobs/{job['id']}")[1])["tags"] == [f"batch:{batch}"]
    assert site.request("", "/api/batches/unknown")[0] == 404


@pytest.mark.parametrize(
    "hiding",
    [
        "{} config(['jobqueue.dashboard.hide_payloads' => true]);",
        r"implements Illuminate\Contracts\Queue\ShouldBeEncrypted {}",
    ],
    ids=["hide_payloads", "encrypted"],
)
def test_a_hidden_error_does_not_make_the_job_of_a_batch_look_retried(app, hiding):
    app.artisan("jobqueue:install")
    app.on_boot(rf"class Own extends Fixtures\TestJob {hiding}")
    batch = app.php("echo Bus::batch([job('a', fn () => throw new Error, 'Own')])->dispatch()->id;")
    app.work()
    [job] = json.loads(Site(app).request("", f"/api/batches/{batch}")[1])["failed_jobs"]
    assert job["error"] == "Hidden"


def test_a_deletion_in_the_dashboard_leaves_the_batch_pending(app):
    app.artisan("jobqueue:install")
    (app.skeleton / "routes/web.php").write_text(
        "<?php Route::get('jobqueue-token', fn () => csrf_token());"
    )
    batch = app.php("echo Bus::batch([job('a')])->then(fn () => record('then'))->dispatch()->id;")
    site = Site(app)
    token = {"X-CSRF-TOKEN": site.request("", "-token")[1]}
    reply = site.request("", f"/api/bulk/delete?state=ready&tag=batch:{batch}", "POST", **token)[1]
    assert (json.loads(reply)["affected"], app.notes()) == (1, [])


def test_the_dashboard_does_not_retry_the_jobs_of_a_cancelled_batch(app):
    app.artisan("jobqueue:install")
    (app.skeleton / "routes/web.php").write_text(
        "<?php Route::get('jobqueue-token', fn () => csrf_token());"
    )
    batch = app.php("echo Bus::batch([job('a', fn () => throw new Error)])->dispatch()->id;")
    app.work()
    site = Site(app)
    token = {"X-CSRF-TOKEN": site.request("", "-token")[1]}
    reply = json.loads(site.request("", f"/api/bulk/retry?tag=batch:{batch}", "POST", **token)[1])
    assert reply["skipped"] == 1 and "its batch is cancelled" in reply["skip_reason"]
    [job] = json.loads(site.request("", f"/api/batches/{batch}")[1])["failed_jobs"]
    status, body = site.request("", f"/api/jobs/{job['id']}/retry", "POST", **token)
    assert status >= 400 and "its batch is cancelled" in body


def test_the_dashboard_follows_the_gates_with_cached_configuration_and_routes(app):
    app.artisan("jobqueue:install")
    (app.skeleton / "routes/web.php").write_text(
        "<?php Route::get('jobqueue-token', fn () => csrf_token());"
    )
    app.on_boot(USERS)
    site = Site(app)
    assert site.request("", "/api/info")[0] == 200  # the local environment
    status, page = site.request("", "/api/info", **{"X-Forwarded-For": "203.0.113.9"})
    assert status == 403 and "define the gate viewJobQueue" in str(page)  # rule X7

    environment = app.skeleton / ".env"
    environment.write_text(environment.read_text().replace("APP_ENV=local", "APP_ENV=production"))
    app.artisan("config:cache")
    app.artisan("route:cache")
    assert site.request("admin", "")[0] == 403

    app.on_boot(USERS + GATES)
    job_id = app.php("echo Queue::push(job('a', fn () => throw new DomainException));")
    supervisor = app.start("jobqueue:start")
    app.wait_for("a failed: DomainException")
    supervisor.terminate()
    assert supervisor.status() == 0
    job = f"/api/jobs/{job_id}"
    assert [site.request(user, job)[0] for user in ("", "other", "support")] == [403, 403, 200]
    assert json.loads(site.request("support", "/api/info")[1])["read_only"]

    token = {"X-CSRF-TOKEN": site.request("admin", "-token")[1]}
    assert site.request("admin", f"{job}/retry", "POST")[0] == 419
    assert site.request("support", f"{job}/retry", "POST", **token)[0] == 403
    assert site.request("admin", f"{job}/retry", "POST", **token)[0] == 200
    assert re.search(f'POST {job}/retry {{"user":"admin",.*"status":200', app.log())
    assert site.request("other", "/api/batches")[0] == 403

    app.artisan("queue:pause", "jobqueue:a/b")
    # Resuming the job name reports that its queue stays paused.
    for action, code in (("pause?name=a.other", 200), ("resume?name=a.other", 409)):
        assert site.request("admin", f"/api/queues/a%2Fb/{action}", "POST", **token)[0] == code
    assert app.php("echo (int) Queue::isPaused('jobqueue', 'a/b');") == "1"
    site.request("admin", "/api/queues/a%2Fb/pause", "POST", **token)
    pause = json.loads(site.request("admin", "/api/queues/a%2Fb")[1])["pause"]
    assert pause["set_by"] == "user admin"
    assert site.request("admin", "/api/queues/a%2Fb/resume", "POST", **token)[0] == 200
    assert app.php("echo (int) Queue::isPaused('jobqueue', 'a/b');") == "0"


def test_secret_keys_in_dotenv_can_be_cached_and_rotated(app):
    app.artisan("jobqueue:install")
    environment = app.skeleton / ".env"
    others = environment.read_text()
    old, new = "A" * 43 + "=", "Q" * 43 + "="

    def encrypt_with(keys):
        environment.write_text(f'{others}\nJOBQUEUE_KEYS="{keys}"\n')
        app.artisan("config:cache")
        return app.php(r"echo JobQueue\Secret::of('swordfish');")

    before, after = encrypt_with(old), encrypt_with(f"{new},{old}")
    assert before.split(".")[1] != after.split(".")[1]  # the ids of the keys
    app.php(
        rf"Queue::push(job('a', fn () => record((new JobQueue\Secret('{before}'))->reveal())));"
    )
    app.work()
    assert "swordfish" in app.notes()


@pytest.mark.parametrize("command", ["jobqueue:start", "jobqueue:work"])
def test_a_worker_refuses_malformed_secret_keys(app, command):
    app.artisan("jobqueue:install")
    key = "A" * 43 + "="
    app.configure({"jobqueue.secret_keys": f"{key},base64:{key}"})
    output = app.start(command).output(2)
    assert "jobqueue.secret_keys" in output and key not in output


@pytest.mark.parametrize("standby, is_lost", [("database", True), ("database-old", False)])
def test_migrate_warns_of_a_failover_to_the_same_store(app, standby, is_lost):
    app.artisan("jobqueue:install")
    app.configure(
        {
            "jobqueue.replaces": ["redis", "database"],
            "queue.connections.failover.connections": ["redis", standby],
        }
    )
    assert ("fail over to [database-old] instead" in app.artisan("migrate")) == is_lost
