# SPDX-License-Identifier: MIT
"""The `serve` command: its options, access checks, limits and static files."""
import contextlib
import os
import re
import signal
import socket
import subprocess
import sys
import time

import pytest
from serving import PROGRAM, ROOT, TIMEOUT

API = "/api/openapi.json"
TOKEN = "0123456789abcdef"


def connect(server):
    return socket.create_connection(("127.0.0.1", server.port), TIMEOUT)


def send_raw(server, data):
    """Returns the status of the reply."""
    with connect(server) as connection, connection.makefile("rb") as reply:
        connection.sendall(data)
        return int(reply.readline().split()[1])


def fail_to_start(dsn, *options):
    command = [PROGRAM, "serve", f"--dsn={dsn}", *options]
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    return result.returncode, result.stderr


@pytest.fixture
def token_file(tmp_path):
    path = tmp_path / "token"
    path.write_text(TOKEN + "\n")
    return path


def test_the_api_requires_the_exact_token(server):
    assert server.get(API)["openapi"]
    token = server.token
    wrong = ["", token[:-1], token + "0", token[:-1] + "x", token + "0" * 300]
    for header in [None, token, f"Basic {token}", *(f"Bearer {each}" for each in wrong)]:
        reply = server.request("GET", API, {"Authorization": header})
        assert reply.error == (401, "unauthorized")
        assert reply.headers["WWW-Authenticate"].startswith("Bearer")
    assert server.request("GET", API, {"Authorization": None}, token=token).status == 401
    assert server.request("GET", "/", {"Authorization": None}).status == 200


def test_each_server_generates_its_own_token(serve):
    first, second = serve(), serve()
    assert re.fullmatch("[0-9a-f]{48}", first.token)
    assert first.token != second.token


def test_a_token_from_a_file_is_not_printed(serve, token_file):
    server = serve(f"--token-file={token_file}")
    assert server.request("GET", API, {"Authorization": f"bearer {TOKEN}"}).status == 200
    assert TOKEN not in server.output()


def test_a_token_file_may_be_saved_on_windows(serve, token_file):
    """Rule A12."""
    token_file.write_bytes(f"{TOKEN} \r\n".encode("utf-8-sig"))
    server = serve(f"--token-file={token_file}")
    assert server.request("GET", API, {"Authorization": f"Bearer {TOKEN}"}).status == 200


@pytest.mark.parametrize("text", ["", "short", "x" * 257, TOKEN + " x", TOKEN + "\nx"])
def test_an_invalid_token_is_refused(dsn, token_file, text):
    token_file.write_text(text)
    code, error = fail_to_start(dsn, f"--token-file={token_file}")
    assert code == 2
    assert "must contain 16 to 256 printable ASCII characters" in error


@pytest.mark.parametrize(
    "option, message",
    [
        ("--listen=0.0.0.0:0", "--token-file is required"),
        ("--listen=8079", "--listen must be HOST:PORT"),
        ("--listen=127.0.0.1:65536", "--listen must be HOST:PORT"),
        ("--token-file=/nonexistent", "cannot read the token file"),
        ("--path-prefix=jobs", "--path-prefix must be"),
        ("--path-prefix=//example.com", "--path-prefix must be"),
        ("--allow-host=https://example.com", "--allow-host must be"),
        ("--assets=/nonexistent", "--assets: cannot read"),
    ],
)
def test_an_invalid_option_is_a_usage_error(dsn, option, message):
    code, error = fail_to_start(dsn, option)
    assert code == 2
    assert message in error


def test_an_address_in_use_is_reported(dsn, server):
    code, error = fail_to_start(dsn, f"--listen=127.0.0.1:{server.port}")
    assert code == 1
    assert f"cannot listen on 127.0.0.1:{server.port}" in error


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_signal_stops_the_server_despite_an_open_connection(server, number):
    with connect(server) as connection:
        connection.sendall(b"GET / HT")
        server.process.send_signal(signal.SIGPIPE)
        server.get(API)
        assert server.stop(number) == 0


def test_the_host_must_be_known(serve):
    server = serve("--allow-host=jobs.example.com")
    for host in ["localhost:1", "10.0.0.1", "[::1]:80", "Jobs.Example.com", "jobs.example.com:443"]:
        assert server.request("GET", API, {"Host": host}).status == 200
    for host in ["evil.example", "localhost.evil.example", "127.0.0.1.evil.example"]:
        for path in ["/", API]:
            assert server.request("GET", path, {"Host": host}).error == (403, "forbidden_host")


def test_other_origins_are_refused(serve):
    server = serve("--allow-host=jobs.example.com")
    for origin in [f"http://127.0.0.1:{server.port}", "https://jobs.example.com"]:
        assert server.request("GET", API, {"Origin": origin}).status == 200
    for origin in ["null", "http://127.0.0.1:1", "https://jobs.example.com.evil.example"]:
        reply = server.request("GET", API, {"Origin": origin})
        assert reply.error == (403, "forbidden_origin")
        assert "Access-Control-Allow-Origin" not in reply.headers


def test_replies_have_the_security_headers(server):
    for path in ["/", API, "/missing"]:
        headers = server.request("GET", path).headers
        policy = headers["Content-Security-Policy"]
        assert "default-src 'none'" in policy
        assert "frame-ancestors 'none'" in policy
        assert "unsafe" not in policy
        assert headers["X-Content-Type-Options"] == "nosniff"
        assert headers["Cache-Control"] == "no-store"


def test_a_reverse_proxy_may_add_a_prefix(serve):
    server = serve("--path-prefix=/ops/jobs/", "--allow-host=example.com")
    proxy = {"Host": "example.com", "Origin": "https://example.com"}
    assert server.url.endswith("/ops/jobs/")
    assert server.request("GET", "/ops/jobs" + API, proxy).status == 200
    assert server.request("GET", "/ops/jobs" + API, {"Authorization": None}).status == 401
    assert server.request("GET", "/ops/jobs/", proxy).status == 200
    assert server.request("GET", "/ops/jobs", proxy).headers["Location"] == "/ops/jobs/"
    for path in ["/", API, "/ops/jobsx/"]:
        assert server.request("GET", path, proxy).error == (404, "not_found")


def test_assets_come_only_from_their_directory(serve, tmp_path):
    assets = tmp_path / "assets"
    assets.mkdir()
    for path in ["assets/index.html", "assets/app.js", "assets/.hidden.js", "secret.js"]:
        (tmp_path / path).write_text(path)
    server = serve(f"--assets={assets}")
    assert server.request("GET", "/").text == "assets/index.html"
    assert server.request("GET", "/app.js").headers["Content-Type"].startswith("text/javascript")
    for path in ["/../secret.js", "/%2e%2e%2fsecret.js", "/.hidden.js", f"/{tmp_path}/secret.js"]:
        assert server.request("GET", path).status == 404


def test_the_embedded_file_equals_its_source(server):
    source = ROOT / "libjobqueue/server/openapi.json"
    assert server.request("GET", API).body == source.read_bytes()


def test_head_has_no_body(server):
    with connect(server) as connection, connection.makefile("rb") as reply:
        connection.sendall(b"HEAD / HTTP/1.1\r\nHost: localhost\r\n\r\n")
        head, body = reply.read().split(b"\r\n\r\n", 1)
    assert head.startswith(b"HTTP/1.1 200")
    assert body == b""


def test_malformed_requests_get_a_client_error(server):
    host = b" HTTP/1.1\r\nHost: localhost\r\n"
    for request, status in [
        (b"invalid\r\n", 400),
        (b"\x16\x03\x01\x00\xff\r\n", 400),
        (b"GET / HTTP/1.1\r\n", 400),
        (b"GET / HTTP/1.1\r\nHost: [::1\r\n", 400),
        (b"GET /" + host + b"no colon\r\n", 400),
        (b"GET http://example.com/" + host, 400),
        (b"GET /" + b"a" * 9000 + host, 414),
        (b"GET /" + host + b"X: " + b"a" * 33000 + b"\r\n", 400),
        (b"POST /" + host + b"Content-Length: -1\r\n", 400),
        (b"POST /" + host + b"Content-Length: 100000000\r\n", 413),
        (b"POST /" + host, 405),
        (b"TRACE /" + host, 405),
        (b"BREW /" + host, 405),
    ]:
        assert send_raw(server, request + b"\r\n") == status, request[:60]
    server.get(API)


def test_idle_connections_cannot_lock_out_other_clients(server):
    idle = [connect(server) for _ in range(300)]
    try:
        server.get(API)
        idle[0].settimeout(5)  # shorter than the limit for slow clients
        assert idle[0].recv(1) == b""
    finally:
        for connection in idle:
            connection.close()


def test_new_connections_outlast_idle_ones_that_have_sent_a_request(server):
    def status(connection, token):
        headers = f"Host: localhost\r\nAuthorization: Bearer {token}"
        connection.sendall(f"GET /api/info HTTP/1.1\r\n{headers}\r\n\r\n".encode())
        return connection.recv(8192)[9:12]

    with contextlib.ExitStack() as stack:
        for _ in range(256):
            assert status(stack.enter_context(connect(server)), "wrong") == b"401"
        clients = [stack.enter_context(connect(server)) for _ in range(6)]
        server.get(API)  # the server has now accepted them all
        assert [status(client, server.token) for client in clients] == [b"200"] * 6


def test_a_client_that_sends_without_reading_is_disconnected(server):
    requests = b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n" * 10000
    with connect(server) as connection, pytest.raises(ConnectionError):
        for _ in range(200):
            connection.sendall(requests)
    server.get(API)


@pytest.mark.slow
def test_a_slow_client_is_disconnected(server):
    with connect(server) as connection, pytest.raises(ConnectionError):
        connection.sendall(b"GET / HTTP/1.1\r\nX: ")
        for _ in range(TIMEOUT * 4):
            connection.sendall(b"a")
            time.sleep(0.25)
    server.get(API)


@pytest.mark.parametrize("host", ["python", "php"])
def test_the_bindings_serve_too(serve, host):
    php = [os.environ.get("TEST_PHP_EXECUTABLE", "php"), "-n"]
    php += ["-d", f"extension={os.environ['JOBQUEUE_EXTENSION']}"]
    php += ["-r", r"exit(JobQueue\Console::run($argv));", "--"]
    server = serve(program=php if host == "php" else [sys.executable, "-m", "jobqueue"])
    assert server.get(API)["openapi"]
    assert server.stop(signal.SIGINT) == 0
