# SPDX-License-Identifier: MIT
"""The health check, and Laravel's recipe in doc/operations/alerts.md (rule N12)."""
import json
import re
from pathlib import Path

import pytest
from application import wait_until

PAGE = Path(__file__).resolve().parents[3] / "doc/operations/alerts.md"
[RECIPE] = re.findall(r"^```php.*?\n(.*?)^```", PAGE.read_text(), re.S | re.M)
RECORD_DELIVERIES = r"""
Illuminate\Support\Facades\Http::fake(function ($request) {
    record('slack ' . json_encode($request['text']));
    return Illuminate\Support\Facades\Http::response('ok');
});
Event::listen(fn (Illuminate\Mail\Events\MessageSent $sent) => record('mail ' . json_encode($sent->message->getTextBody())));
"""
# An application's own list of aliases may predate these facades.
REMOVE_ALIASES = r"""
$loader = Illuminate\Foundation\AliasLoader::getInstance();
$loader->setAliases(Arr::except($loader->getAliases(), ['Http', 'Mail']));
"""


@pytest.fixture
def app(pool):
    pool.use_database("sqlite")  # a server's store has the queues of other tests
    pool.on_boot(RECORD_DELIVERIES + REMOVE_ALIASES + RECIPE.replace("30s", "0.01"))
    pool.artisan("jobqueue", "migrate")
    return pool


def alert(app):
    """Runs the recipe, and returns the text that it sent both ways, or ""."""
    app.artisan("queue:alert")
    sent = dict(note.split(" ", 1) for note in app.notes())
    assert sent.get("mail") == sent.get("slack")
    return json.loads(sent.get("mail", '""'))


@pytest.mark.parametrize("worker", ["jobqueue:work", "queue:work"])
def test_is_silent_until_a_queue_has_no_worker(app, worker):
    app.php("dispatch(job('a')); dispatch(job('later'))->onQueue('high')->delay(600);")
    app.start(worker, f"--queue=high,{app.queue}")
    app.wait_for("a 1")
    assert alert(app) == ""
    app.php("dispatch(job('b'))->onQueue('hihg');")
    assert 'queue "hihg": no live worker' in alert(app)


@pytest.mark.parametrize("failer", ["database-uuids", "file", "null"])
def test_reports_a_failed_job_once_wherever_it_is_kept(app, failer):  # rule N13
    app.configure({"queue.failed.driver": failer})
    app.php("dispatch(job('a', fn () => throw new Exception));")
    app.work()
    assert "1 job died" in alert(app)


def test_reports_a_store_that_is_down(app):
    app.configure({"queue.connections.tested.dsn": "redis://127.0.0.1:1"})
    assert "refused" in alert(app)


def test_an_alert_that_cannot_be_mailed_is_posted_and_fails_the_command(app):
    app.configure({"mail.default": "missing"})
    assert "[missing]" in app.start("queue:alert").output(1)
    assert [note.split()[0] for note in app.notes()] == ["slack"]


def test_maintenance_mode_is_shown_and_excuses_nothing(app):
    app.php("Artisan::call('down'); dispatch(job('a'));")
    app.start_worker("--lease=3")
    wait_until(lambda: "maintenance" in app.artisan("jobqueue", "stats"), "a heartbeat")
    report = app.start("jobqueue", "status", "--max-age=0").output(3)
    assert "the application is in maintenance mode" in report
