# SPDX-License-Identifier: MIT
"""Tests that PHP reuses its connection to the store across php-fpm requests (rule K9)."""
import contextlib
import os
import select
import socket
import socketserver
import sqlite3
import subprocess
import tempfile
import threading
from pathlib import Path

import pytest
from fpm import Fpm, find_binary

pytestmark = pytest.mark.skipif(not find_binary(), reason="php-fpm is not installed")

SERVER_TOOL = Path(__file__).resolve().parents[3] / "tools/server"
OPEN = "$queue = new JobQueue\\Queue($_SERVER['DSN']);"
PUSH = OPEN + "$queue->push('job', queue: 'web'); echo $queue->counters()['pushed'];"
COUNT = OPEN + "echo $queue->stats('web')->ready;"


def run(*command):
    return subprocess.check_output(list(map(str, command)), text=True).strip()


class Server:
    def __init__(self, kind):
        self.kind, self.directory = kind, Path(tempfile.mkdtemp())
        self.dsn = run(SERVER_TOOL, "start", kind, self.directory, "--owner", os.getpid())
        self.port = int((self.directory / "port").read_text())

    def wipe(self):
        if self.kind == "redis":
            run("redis-cli", "-p", self.port, "FLUSHALL")
        elif self.kind == "postgres":
            run("psql", "-X", self.dsn, "-c", "DROP SCHEMA IF EXISTS jobqueue CASCADE")
        else:
            sql = "DROP DATABASE jobqueue; CREATE DATABASE jobqueue"
            run("mariadb", "--no-defaults", "-h127.0.0.1", "-P", self.port, "-ujobqueue", "-e", sql)


class Proxy(socketserver.ThreadingTCPServer):
    """Counts connections and round trips, and can lose a reply."""

    daemon_threads = True
    connections = round_trips = 0
    lose_reply = False

    def __init__(self, server):
        super().__init__(("127.0.0.1", 0), None)
        self.target = ("127.0.0.1", server.port)
        self.dsn = server.dsn.replace(f":{server.port}", f":{self.server_address[1]}")

    def finish_request(self, client, address):
        self.connections += 1
        with socket.create_connection(self.target) as upstream, contextlib.suppress(OSError):
            previous = upstream
            while True:
                source = select.select([client, upstream], [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                if source is upstream and self.lose_reply:
                    self.lose_reply = False
                    return
                self.round_trips += source is client and previous is upstream
                previous = source
                (upstream if source is client else client).sendall(data)


@pytest.fixture(scope="module", params=["redis", "postgres", "mariadb"])
def server(request):
    if f"JOBQUEUE_TEST_{request.param.upper()}" not in os.environ:
        pytest.skip("the driver is not built")
    server = Server(request.param)
    yield server
    run(SERVER_TOOL, "remove", server.directory)


@pytest.fixture
def proxy(server):
    server.wipe()
    with Proxy(server) as proxy:
        threading.Thread(target=proxy.serve_forever, args=[0.02]).start()
        yield proxy
        proxy.shutdown()


@pytest.fixture
def fpm():
    with Fpm() as fpm:
        yield fpm


def push(fpm, dsn, requests=1):
    for _ in range(requests):
        assert fpm.evaluate(PUSH, DSN=dsn) == "1"


def test_warm_push_is_one_round_trip(fpm, proxy):
    push(fpm, proxy.dsn, 10)
    before = proxy.round_trips
    push(fpm, proxy.dsn, 10)
    assert (proxy.connections, proxy.round_trips - before) == (1, 10)


@pytest.mark.parametrize("server", ["postgres", "mariadb"], indirect=True)
def test_a_view_connects_once_and_notices_a_dropped_schema(fpm, server, proxy):
    driver = "pgsql" if server.kind == "postgres" else "mysql"
    address = f"{driver}:host=127.0.0.1;port={server.port};dbname=jobqueue"
    code = f"""{OPEN}
        $pdo = new PDO('{address}', 'jobqueue', options: [PDO::ATTR_EMULATE_PREPARES => false]);
        $queue->using($pdo)->push('job', queue: 'web');
        echo $queue->counters()['pushed'];"""
    for connections in 1, 2:
        assert [fpm.evaluate(code, DSN=proxy.dsn) for _ in range(3)] == ["1"] * 3
        assert proxy.connections == connections
        server.wipe()


def test_can_be_turned_off(fpm, proxy):
    push(fpm, proxy.dsn + "?persistent=false", 3)
    assert proxy.connections == 3


@pytest.mark.parametrize("persistent, connections", [("true", 1), ("false", 2)])
def test_queues_share_a_connection_but_not_their_options(fpm, proxy, persistent, connections):
    code = """
        $small = new JobQueue\\Queue($_SERVER['DSN'], ['queue' => 'small', 'maxPayload' => 5]);
        $large = new JobQueue\\Queue($_SERVER['DSN'], ['queue' => 'large']);
        echo $large->find($small->push('job'))->queue;
        try {
            $small->push('job', 'a long payload');
        } catch (Throwable) {
            echo ' refused ';
        }
        unset($small);
        echo $large->find($large->push('job', 'a long payload'))->queue;
        echo ' ', $large->counters()['pushed'];"""
    dsn = f"{proxy.dsn}?persistent={persistent}"
    assert [fpm.evaluate(code, DSN=dsn) for _ in range(2)] == ["small refused large 1"] * 2
    assert proxy.connections == connections


def test_new_queue_replaces_the_stale_connection_of_a_live_one(fpm, tmp_path):
    code = f"{PUSH} $old = $queue; array_map(unlink(...), glob('{tmp_path}/*')); {COUNT}"
    assert fpm.evaluate(code, DSN=f"sqlite:{tmp_path}/queue.db") == "10"


@pytest.mark.parametrize("server", ["postgres"], indirect=True)
def test_new_connection_reads_the_schema_once(fpm, proxy):
    def round_trips(options):
        before = proxy.round_trips
        push(fpm, f"{proxy.dsn}?{options}")
        return proxy.round_trips - before

    push(fpm, proxy.dsn)
    assert round_trips("migrate=true") == round_trips("migrate=false")


def test_aborted_requests_leave_a_usable_connection(fpm, proxy):
    for abort in (
        "exit;",
        "throw new Exception;",
        "ini_set('memory_limit', '8M'); str_repeat('x', 16 << 20);",
        "trigger_error('fatal', E_USER_ERROR);",
    ):
        push(fpm, proxy.dsn)
        jobs = f"(function () {{ yield ['job', 1]; {abort} }})()"
        fpm.evaluate(
            f"{OPEN} $job = $queue->reserve('web'); $queue->pushMany({jobs});", DSN=proxy.dsn
        )
    push(fpm, proxy.dsn)
    assert fpm.evaluate(COUNT, DSN=proxy.dsn) == "1"
    assert proxy.connections == 1


def test_push_with_a_lost_reply_is_not_repeated(fpm, proxy):
    push(fpm, proxy.dsn, 10)
    proxy.lose_reply = True
    assert "OutcomeUnknown" in fpm.evaluate(PUSH, DSN=proxy.dsn)
    assert fpm.evaluate(COUNT, DSN=proxy.dsn) == "11"


def test_connection_is_not_reused_after_waiting_for_a_job(fpm, proxy):
    fpm.evaluate(OPEN + "$queue->wait($queue->push('job', track: true), 1);", DSN=proxy.dsn)
    before = proxy.connections
    push(fpm, proxy.dsn)
    assert proxy.connections == before + 1


def test_server_restart(fpm, server):
    push(fpm, server.dsn, 5)
    run(SERVER_TOOL, "restart", server.directory)
    push(fpm, server.dsn)


def test_dropped_tables_are_created_again(fpm, server):
    push(fpm, server.dsn, 5)
    server.wipe()
    push(fpm, server.dsn)
    assert fpm.evaluate(COUNT + "echo ' ', join($queue->queues());", DSN=server.dsn) == "1 web"
    server.wipe()
    assert fpm.evaluate(COUNT, DSN=server.dsn) == "0"


@pytest.mark.parametrize("deleted", ["queue.db", "queue.db*"])
def test_deleted_sqlite_file(fpm, tmp_path, deleted):
    dsn = f"sqlite:{tmp_path}/queue.db"
    with Fpm() as other:
        push(fpm, dsn, 3)
        push(other, dsn, 3)
        for path in tmp_path.glob(deleted):
            path.unlink()
        push(fpm, dsn)
        assert other.evaluate(COUNT, DSN=dsn) == "1"
        push(other, dsn)
    assert fpm.evaluate(COUNT, DSN=dsn + "?persistent=false") == "2"


def test_application_can_truncate_a_shared_sqlite_file(fpm, tmp_path):
    path = tmp_path / "app.db"
    for _ in range(2):
        with contextlib.closing(sqlite3.connect(path)) as application:
            application.execute("SELECT * FROM sqlite_master").fetchall()
            path.write_bytes(b"")  # as Laravel's migrate:fresh does
        with contextlib.closing(sqlite3.connect(path)) as application:
            application.execute("CREATE TABLE users (name)")
        push(fpm, f"sqlite:{path}", 2)
        assert fpm.evaluate(COUNT, DSN=f"sqlite:{path}") == "2"
        # No connection keeps the WAL open.
        assert sorted(file.name for file in tmp_path.iterdir()) == ["app.db", "app.db-reserve"]


def test_memory_store_is_not_shared(fpm):
    push(fpm, "memory:")
    assert fpm.evaluate(COUNT, DSN="memory:") == "0"
