# SPDX-License-Identifier: MIT
"""The self-contained wheel (tools/package/wheel) works on a system without client libraries, and in
a process that has loaded other copies of SQLite, libpq and OpenSSL."""
import os
import re
import shutil
import socket
import ssl
import struct
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "python-ext/tests"))
from stores import STORES, fresh_store

SYSTEM_PYTHON = "/usr/bin/python3"
# The tests must not see the development build.
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/bin", "LANG": "C.UTF-8"}
FEDORA_CA_FILE = "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"

RUN_A_JOB = """
import sys
from jobqueue import Queue, Worker, task

@task("greet")
def greet(name: str) -> None:
    print("hello", name)

queue = Queue(sys.argv[1])
greet.push(queue, name="Ada")
Worker(queue, tasks=[greet], output="quiet").run(once=True)
"""
CONNECT = """
import sys, jobqueue
try:
    jobqueue.Queue(sys.argv[1]).push("a")
except jobqueue.QueueError as error:
    print(error)
"""


def run(*command, **environment):
    result = subprocess.run(
        command, env=ENVIRONMENT | environment, capture_output=True, text=True, check=False
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """The directory into which pip has installed the wheel."""
    directory = tmp_path_factory.mktemp("wheel")
    tools = directory / "tools"
    tools.mkdir()
    for name in ("auditwheel", "patchelf"):
        (tools / name).symlink_to(Path(sys.executable).with_name(name))
    build = os.environ | {"PATH": f"{tools}:{os.environ['PATH']}", "CFLAGS": "-O0"}
    build |= {"PYTHONPATH": "", "JOBQUEUE_ALLOW_OLD_SOURCES": "1"}
    wheel = run(ROOT / "tools/package/wheel", directory, **build).strip()
    assert "-cp311-abi3-manylinux_2_34_" in wheel
    run(SYSTEM_PYTHON, "-m", "pip", "install", "--no-index", "--target", directory / "site", wheel)
    return directory / "site"


@pytest.fixture(scope="module")
def bare_root(site, tmp_path_factory):
    """A root file system with Python, the libraries that its executable needs, and the wheel."""
    root = tmp_path_factory.mktemp("root")
    for file in [SYSTEM_PYTHON, *re.findall(r"/\S+", run("ldd", SYSTEM_PYTHON))]:
        target = root / file.lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, target)
    # These belong to the C library, so every manylinux system has them.
    libc = next(root.rglob("libc.so.6")).parent
    for name in ("libresolv.so.2", "libpthread.so.0", "libdl.so.2"):
        shutil.copy("/" / libc.relative_to(root) / name, libc)
    stdlib = run(SYSTEM_PYTHON, "-c", "import os; print(os.path.dirname(os.__file__))").strip()
    ignored = shutil.ignore_patterns("test", "config-*")
    shutil.copytree(stdlib, root / stdlib.lstrip("/"), symlinks=True, ignore=ignored)
    shutil.copytree(site, root / "site")
    return root


def run_in_root(root, code, dsn, **environment):
    privileges = [] if os.geteuid() == 0 else ["unshare", "--map-root-user"]
    command = [*privileges, "chroot", root, SYSTEM_PYTHON, "-c", code, dsn]
    return run(*command, PYTHONPATH="/site", **environment)


@pytest.fixture(params=STORES)
def dsn(request, tmp_path):
    yield from fresh_store(request.param, tmp_path)


@pytest.fixture
def certificate(tmp_path):
    """A self-signed certificate for 127.0.0.1, and a server context that presents it."""
    cert, key = tmp_path / "cert.pem", tmp_path / "key.pem"
    options = "-x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1"
    run("openssl", "req", *options.split(), "-out", cert, "-keyout", key)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(cert, key)
    return cert, context


def greet_like_mysql_8(connection):
    """Offers TLS and caching_sha2_password, and reads the client's request to start TLS."""
    protocol_41, tls, secure_connection, plugin_auth = 0x200, 0x800, 0x8000, 0x80000
    flags = 1 | protocol_41 | tls | secure_connection | plugin_auth
    greeting = b"\x0a8.4.0\0" + struct.pack(
        "<I8sxHBHHB10x12sx", 1, b"s" * 8, flags & 0xFFFF, 45, 2, flags >> 16, 21, b"s" * 12
    )
    greeting += b"caching_sha2_password\0"
    connection.sendall(struct.pack("<I", len(greeting)) + greeting)
    connection.recv(36, socket.MSG_WAITALL)


def first_message_over_tls(root, context, dsn, **environment):
    """Returns what the client sends after the TLS handshake: nothing if it distrusts the server."""

    def serve(listener):
        with listener, listener.accept()[0] as connection:
            if dsn.startswith("mysql"):
                greet_like_mysql_8(connection)
            try:
                with context.wrap_socket(connection, server_side=True) as secure:
                    return secure.recv(4096)
            except OSError:
                return b""

    listener = socket.create_server(("127.0.0.1", 0))
    listener.settimeout(120)
    address = f"127.0.0.1:{listener.getsockname()[1]}"
    with ThreadPoolExecutor(1) as pool:
        message = pool.submit(serve, listener)
        print(run_in_root(root, CONNECT, dsn.format(address), **environment))
        return message.result()


def test_bundles_only_the_libraries_that_it_uses(site):
    names = sorted(file.name.partition("-")[0] for file in site.glob("*.libs/*"))
    expected = ["crypto", "event", "hiredis", "mariadb", "pq", "sqlite3", "ssl"]
    assert names == [f"lib{name}" for name in expected]


def test_bundles_an_sqlite_without_the_wal_reset_bug(site):
    [library] = site.glob("*.libs/libsqlite3-*")
    code = "import ctypes, sys; print(ctypes.CDLL(sys.argv[1]).sqlite3_libversion_number())"
    assert int(run(SYSTEM_PYTHON, "-c", code, library)) >= 3_051_003


def test_finds_the_mysql_socket_of_another_distribution(bare_root):
    dsn, fedora_socket = "mysql://user@localhost/db", "/var/lib/mysql/mysql.sock"
    assert "/run/mysqld/mysqld.sock" in run_in_root(bare_root, CONNECT, dsn)

    file = bare_root / fedora_socket.lstrip("/")
    file.parent.mkdir(parents=True)
    file.touch()
    assert fedora_socket in run_in_root(bare_root, CONNECT, dsn)
    assert "/other.sock" in run_in_root(bare_root, CONNECT, dsn, MYSQL_UNIX_PORT="/other.sock")


def test_runs_a_job_without_client_libraries(bare_root, dsn, tmp_path):
    (bare_root / tmp_path.relative_to("/")).mkdir(parents=True)
    assert run_in_root(bare_root, RUN_A_JOB, dsn) == "hello Ada\n"


@pytest.mark.parametrize(
    "address, expected",
    [
        ("rediss://:secret@{}", b"secret"),
        ("mysql://user:secret@{}/db?verify=true", b"caching_sha2_password"),
    ],
)
def test_trusts_the_ca_file_of_another_distribution(bare_root, certificate, address, expected):
    cert, context = certificate
    ca_file = bare_root / FEDORA_CA_FILE
    ca_file.parent.mkdir(parents=True, exist_ok=True)
    ca_file.unlink(missing_ok=True)
    assert first_message_over_tls(bare_root, context, address) == b""

    shutil.copy(cert, ca_file)
    assert expected in first_message_over_tls(bare_root, context, address)
    assert first_message_over_tls(bare_root, context, address, SSL_CERT_FILE="/none") == b""


@pytest.mark.parametrize("python", [SYSTEM_PYTHON, sys.executable], ids=["debian", "conda"])
@pytest.mark.parametrize("imports", ["jobqueue, psycopg, ssl", "ssl, psycopg, jobqueue"])
def test_works_beside_psycopg_and_ssl(site, tmp_path, python, imports):
    code = f"""
import {imports}, os, sys
with psycopg.connect(os.environ["SERVER"]) as connection:
    ssl.create_default_context()
    jobqueue.Queue(sys.argv[1]).push("a", queue="other")
    assert connection.execute("SELECT 1").fetchone() == (1,)
exec({RUN_A_JOB!r})
files = set(open("/proc/self/maps").read().split())
for library in ("/libpq", "/libssl"):
    assert len([file for file in files if library in file]) == 2, library
"""
    server = os.environ["JOBQUEUE_TEST_POSTGRES"]
    for dsn in fresh_store("postgres", tmp_path):
        assert run(python, "-c", code, dsn, PYTHONPATH=site, SERVER=server) == "hello Ada\n"


@pytest.mark.parametrize("python", [SYSTEM_PYTHON, sys.executable], ids=["debian", "conda"])
def test_shares_a_file_with_the_sqlite3_module(site, tmp_path, python):
    code = """
import contextlib, sqlite3, subprocess, sys, jobqueue

def execute(sql):
    with contextlib.closing(sqlite3.connect(sys.argv[1], isolation_level=None)) as db:
        return db.execute(sql).fetchone()

execute("CREATE TABLE orders (n)")
queue = jobqueue.Queue(f"sqlite:{sys.argv[1]}?synchronous=normal")
for _ in range(100):
    execute("INSERT INTO orders VALUES (zeroblob(500))")
    queue.push("a")
assert len({file for file in open("/proc/self/maps").read().split() if "/libsqlite3" in file}) == 2
count = "SELECT count(*) FROM jobqueue_jobs; SELECT count(*) FROM orders; PRAGMA integrity_check"
subprocess.run(["sqlite3", sys.argv[1], count], check=True)
"""
    assert run(python, "-c", code, tmp_path / "app.db", PYTHONPATH=site) == "100\n100\nok\n"


def test_serves_the_dashboard(site, tmp_path):
    serve = [SYSTEM_PYTHON, "-m", "jobqueue", "serve", f"--dsn=sqlite:{tmp_path}/queue.db"]
    run(ROOT / "tests/release/package/check-serve", *serve, PYTHONPATH=site)
