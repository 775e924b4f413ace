# SPDX-License-Identifier: MIT
"""A child that exits closes Doctrine's connections, as messenger:consume does (rule K7)."""
from contextlib import contextmanager

import pytest
from symfony_app import POOL, STOCK, private_server, wait_until

QUERY = "$this->note($this->db->fetchOne('SELECT 1'))"


@pytest.fixture(scope="module", params=["mariadb"])
def server(request):
    """The DSN of a private server, because other tests abort connections to the shared one."""
    with private_server(request.param) as dsn:
        yield dsn


@pytest.fixture
def app(make_app, server, request):
    with make_app(getattr(request, "param", POOL)) as app:
        app.env["TEST_DATABASE_URL"] = server
        yield app


@contextmanager
def expect_no_aborted_connection(app):
    before = read_status(app, "Aborted_clients")
    yield
    wait_until(lambda: read_status(app, "Threads_connected") == 1)
    assert read_status(app, "Aborted_clients") == before


def read_status(app, name):
    query = f"SHOW GLOBAL STATUS LIKE '{name}'"
    return int(app.run(f'return $this->db->fetchNumeric("{query}")[1]'))


@pytest.mark.parametrize("app", [STOCK, POOL], indirect=True)
def test_a_stopped_worker_disconnects(app):
    app.send(QUERY)
    with expect_no_aborted_connection(app):
        worker = app.work("async")
        wait_until(app.notes)
        worker.terminate()
        worker.output()


@pytest.mark.parametrize("transport", ["async", "doctrine"])
def test_a_child_disconnects_at_its_limit(app, transport):
    app.send(QUERY, to=transport)
    with expect_no_aborted_connection(app):
        app.work(transport, "--limit=1").output()


def test_a_child_disconnects_after_a_failed_query(app):
    """The arguments in the exception's stack trace refer to the connection."""
    app.php_options.append("-dzend.exception_ignore_args=0")
    app.send("$this->db->fetchOne('SELECT * FROM missing WHERE id = ?', [1])")
    with expect_no_aborted_connection(app):
        app.work("async", "--failure-limit=1").output()


def test_a_child_that_has_connected_while_booting_disconnects(app):
    with expect_no_aborted_connection(app):
        app.work_until_empty("async", on_boot=QUERY)


def test_listeners_and_shutdown_functions_can_still_use_the_database(app):
    app.send(f"register_shutdown_function(fn () => {QUERY})")
    listen = f"$this->events->addListener(Event\\WorkerStoppedEvent::class, fn () => {QUERY})"
    with expect_no_aborted_connection(app):
        app.work_until_empty("async", on_boot=listen)
    assert app.notes() == [1, 1]
