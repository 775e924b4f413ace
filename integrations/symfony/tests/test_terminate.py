# SPDX-License-Identifier: MIT
"""Each process that handles messages dispatches console.terminate once (rule K7)."""

import shutil

import pytest
from symfony_app import POOL, STOCK, wait_until

WORKERS = [(STOCK, []), (POOL, ["--preload"]), (POOL, ["--no-preload"])]


@pytest.fixture(params=WORKERS, ids=["stock", "forked", "spawned"])
def app(make_app, request):
    worker, options = request.param
    with make_app(worker) as app:
        app.worker_options += options
        yield app


def buffer(event):
    return f"App\\Buffer::$events[] = {event}"


@pytest.mark.parametrize("transport", ["async", "doctrine"])
def test_buffered_events_are_sent_once(app, transport):
    app.send(buffer(1), buffer(2), to=transport)
    app.work_until_empty(transport)
    assert app.notes() == [1, 2]


def test_buffered_events_are_sent_at_sigterm(app):
    app.send(buffer(1))
    worker = app.work("async")
    wait_until(lambda: app.events("Handled"))
    worker.terminate()
    worker.output()
    assert app.notes() == [1]


def test_the_event_follows_the_stop_of_the_worker(app):
    app.send(f"$this->events->addListener(Event\\WorkerStoppedEvent::class, fn () => {buffer(1)})")
    app.work_until_empty("async")
    assert app.notes() == [1]


def test_a_replaced_child_sends_its_events(pool):
    leak = "$GLOBALS['leak'] = str_repeat('x', 80 << 20)"
    pool.send(f"{buffer(1)}; {leak}", buffer(2))
    pool.work_until_empty("async", "--memory-limit=64M")
    assert sorted(pool.notes()) == [1, 2]


def test_a_listener_that_throws_is_logged_and_the_child_still_shuts_down(pool):
    pool.send(
        """$this->events->addListener('console.terminate', fn () => throw new Error('down'));
        register_shutdown_function(fn () => $this->note('shutdown'))"""
    )
    assert "A listener of console.terminate failed: down" in pool.work_until_empty("async")
    assert pool.notes() == ["shutdown"]


@pytest.mark.parametrize("preload", ["--preload", "--no-preload"])
def test_events_are_sent_after_the_container_was_deleted(pool, preload):
    release = pool.directory / "release"
    pool.env["APP_CACHE_DIR"] = str(release)
    pool.php_options = [option for option in pool.php_options if "-dopcache" not in option]
    pool.send(buffer(1))
    worker = pool.work("async", preload)
    wait_until(lambda: pool.events("Handled"))
    shutil.rmtree(release)
    worker.output()
    assert pool.notes() == [1]
