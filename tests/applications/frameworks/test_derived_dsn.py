# SPDX-License-Identifier: MIT
"""Compares a DSN that an adapter derives with the framework's own connection (rule P2).

The user "tls" and Redis's TLS port accept only encrypted connections, so success proves encryption.
A failure with the CA "other" proves verification.
"""
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
from functools import cache
from pathlib import Path
from urllib.parse import quote

import psycopg
import pytest

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
BUILD = Path(os.environ["JOBQUEUE_BUILD"])
PASSWORD = "p@:/?#&=%41+ ,;["
CA, OTHER_CA, KEY = "$DIR/own/ca.pem", "$DIR/other/ca.pem", "$DIR/own/key"

# Patterns for the results of the framework and of jobqueue.
WORKS = "^ok$", "^ok$"
DISTRUSTS = "^(?!ok$)", "certificate"
UNSUPPORTED = "^ok$", "the TLS setting .* is not supported"


def run(*command):
    return subprocess.check_output(list(map(str, command)), text=True).strip()


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


@pytest.fixture(scope="module")
def directory():
    """Holds the servers and two self-signed certificates. PostgreSQL's account can read it."""
    with tempfile.TemporaryDirectory() as name:
        os.chmod(name, 0o755)
        for each in Path(name, "own"), Path(name, "other"):
            each.mkdir()
            request = (
                "req -x509 -newkey rsa:2048 -nodes -subj /CN=127.0.0.1 -addext "
                f"subjectAltName=IP:127.0.0.1 -keyout {each}/key -out {each}/ca.pem"
            )
            run("openssl", *request.split())
            run("openssl", "rehash", each)
        if os.getuid() == 0:
            shutil.chown(f"{name}/own/key", "postgres")
        yield Path(name)
        for kind in Path(name).glob("*/kind"):
            run(ROOT / "tools/server", "remove", kind.parent)


def start(kind, directory, options, *arguments):
    """Starts a server, and returns its port."""
    home = directory / kind
    arguments = *options.replace("$DIR", str(directory)).split(), *arguments
    run(ROOT / "tools/server", "start", kind, home, "--owner", os.getpid(), "--", *arguments)
    return int((home / "port").read_text())


@pytest.fixture(scope="module")
def mariadb(directory):
    options = f"--ssl-ca={CA} --ssl-cert={CA} --ssl-key={KEY} --bind-address=127.0.0.1,::1"
    port = start("mariadb", directory, options)
    for user, requirement in {"plain": "NONE", "tls": "SSL", "certified": "X509"}.items():
        sql = (
            f"CREATE USER {user} IDENTIFIED BY '{PASSWORD}' "
            f"REQUIRE {requirement}; GRANT ALL ON *.* TO {user}"
        )
        run("mariadb", "--no-defaults", "-h127.0.0.1", f"-P{port}", "-ujobqueue", "-e", sql)
    return port


@pytest.fixture(scope="module")
def postgres(directory):
    (directory / "hba").write_text("local all all trust\nhostssl all tls all scram-sha-256\n")
    options = f"--ssl=on --ssl_cert_file={CA} --ssl_key_file={KEY} --hba_file=$DIR/hba"
    port = start("postgres", directory, options, "--listen_addresses=127.0.0.1,::1")
    with psycopg.connect(host=f"{directory}/postgres", port=port, user="jobqueue") as db:
        db.execute(f"CREATE USER tls SUPERUSER PASSWORD '{PASSWORD}'")
    return port


@pytest.fixture(scope="module")
def redis(directory):
    port = free_port()
    options = f"--tls-port {port} --tls-cert-file {CA} --tls-key-file {KEY} --tls-auth-clients no"
    start("redis", directory, f"{options} --bind 127.0.0.1 ::1", "--requirepass", PASSWORD)
    return port


@cache
def command_of(client):
    if client in ("django", "celery"):
        celery_python = ROOT / "build/frameworks-django52/bin/python"
        python = celery_python if client == "celery" else sys.executable
        return python, HERE / "derived_dsn/connect.py"
    if client == "doctrine":
        packages = BUILD / "symfony-job-data"
        local = ROOT / "integrations/composer", ROOT / "integrations/symfony"
        manifest = HERE / "job_data/symfony/composer.json"
        run(ROOT / "tools/composer-install", packages, manifest, *local)
    else:
        packages = run(ROOT / "integrations/laravel/tests/install-app", BUILD)
    extension = f"-dextension={os.environ['JOBQUEUE_EXTENSION']}"
    return os.environ["TEST_PHP_EXECUTABLE"], extension, HERE / "derived_dsn/connect.php", packages


@pytest.fixture
def compare(directory):
    def compare(client, settings, expected):
        text = json.dumps(settings).replace("$DIR", str(directory))
        own, derived = json.loads(run(*command_of(client), client, text))
        assert re.search(expected[0], own), f"the framework: {own}"
        assert re.search(expected[1], derived), f"jobqueue: {derived}"

    return compare


def laravel(driver, port, user="tls", **settings):
    server = {"driver": driver, "host": "127.0.0.1", "port": port, "database": "jobqueue"}
    return "database", server | {"username": user, "password": PASSWORD} | settings


def doctrine(driver, port, options=(), **settings):
    driver = driver if driver == "mysqli" else f"pdo_{driver}"
    server = {"driver": driver, "host": "127.0.0.1", "port": port, "dbname": "jobqueue"}
    login = {"user": "tls", "password": PASSWORD, "driverOptions": options}
    return "doctrine", server | login | settings


def django(driver, port, host="127.0.0.1", user="tls", **options):
    engine = "django.db.backends." + driver.replace("pgsql", "postgresql")
    server = {"ENGINE": engine, "HOST": host, "PORT": port, "NAME": "jobqueue"}
    return "django", server | {"USER": user, "PASSWORD": PASSWORD, "OPTIONS": options}


MYSQL_SOCKET = "$DIR/mariadb/socket.mariadb"
UNVERIFIED = {"SSL_VERIFY_SERVER_CERT": False}


@pytest.mark.parametrize("framework", [laravel, doctrine])
@pytest.mark.parametrize(
    "settings, expected",
    [
        ({"options": {"SSL_CA": CA}}, WORKS),
        ({"options": {"SSL_CA": OTHER_CA}}, DISTRUSTS),
        ({"options": {"SSL_CA": OTHER_CA} | UNVERIFIED}, WORKS),
        ({"options": {"SSL_CA": True} | UNVERIFIED}, WORKS),
        ({"options": {"SSL_CA": ""} | UNVERIFIED}, WORKS),
        ({"options": {"SSL_CA": None} | UNVERIFIED}, WORKS),
        ({"options": {"SSL_CAPATH": "$DIR/own"}}, WORKS),
        ({"options": {"SSL_CAPATH": "$DIR/other"}}, DISTRUSTS),
        ({"options": {"SSL_CIPHER": "HIGH"} | UNVERIFIED}, UNSUPPORTED),
        ({"options": {"SSL_VERIFY_SERVER_CERT": True}, "user": "plain"}, WORKS),
        ({"options": {"SSL_CERT": CA, "SSL_KEY": KEY} | UNVERIFIED, "user": "certified"}, WORKS),
        ({"host": "[::1]", "user": "plain"}, WORKS),
        ({"host": "localhost", "unix_socket": MYSQL_SOCKET, "user": "plain"}, WORKS),
    ],
)
def test_pdo_mysql(compare, mariadb, framework, settings, expected):
    compare(*framework("mysql", mariadb, **settings), expected)


CLIENT_SSL, DONT_VERIFY, VERIFY, OPT_VERIFY = 2048, 64, 1 << 30, 21  # mysqli's constants


@pytest.mark.parametrize(
    "settings, expected",
    [
        ({"ssl_ca": CA}, WORKS),
        ({"ssl_ca": OTHER_CA}, DISTRUSTS),
        ({"ssl_ca": "", "user": "plain"}, WORKS),
        ({"ssl_capath": "$DIR/own"}, WORKS),
        ({"ssl_ca": OTHER_CA, "options": {"flags": DONT_VERIFY}}, WORKS),
        ({"ssl_ca": OTHER_CA, "options": {OPT_VERIFY: False}}, DISTRUSTS),
        ({"options": {"flags": CLIENT_SSL}}, WORKS),
        ({"options": {"flags": CLIENT_SSL | VERIFY}}, DISTRUSTS),
        ({"options": {"flags": CLIENT_SSL, OPT_VERIFY: True}}, DISTRUSTS),
        ({"unix_socket": "/ignored/with/a/host", "user": "plain"}, WORKS),
    ],
)
def test_mysqli(compare, mariadb, settings, expected):
    compare(*doctrine("mysqli", mariadb, **settings), expected)


@pytest.mark.parametrize(
    "settings, expected",
    [
        ({"ssl": {"ca": CA}}, WORKS),
        ({"ssl": {"ca": OTHER_CA}}, DISTRUSTS),
        ({}, WORKS),
        ({"ssl_verify_cert": False, "ssl_verify_identity": False}, WORKS),
        ({"ssl_verify_cert": True}, DISTRUSTS),
        ({"ssl_disabled": True}, ("denied", "denied")),
        ({"ssl": {"ca": None}}, WORKS),
        ({"ssl": {"check_hostname": False}}, WORKS),
        ({"ssl_cert": CA, "ssl_key": KEY, "user": "certified"}, WORKS),
        ({"ssl": {"capath": "$DIR/own", "check_hostname": False}}, WORKS),
        ({"ssl": {"ca": CA, "cipher": "HIGH"}}, UNSUPPORTED),
        ({"ssl": {"ca": CA, "cert": CA, "key": KEY}, "user": "certified"}, WORKS),
        ({"ssl_ca": OTHER_CA, "ssl_verify_cert": True}, DISTRUSTS),
        ({"host": "::1", "user": "plain", "ssl_disabled": True}, WORKS),
        ({"host": MYSQL_SOCKET, "user": "plain"}, WORKS),
    ],
)
def test_pymysql(compare, mariadb, settings, expected):
    compare(*django("mysql", mariadb, **settings), expected)


@pytest.mark.parametrize("framework", [laravel, doctrine, django])
@pytest.mark.parametrize(
    "settings, expected",
    [
        ({"sslmode": "verify-full", "sslrootcert": CA}, WORKS),
        ({"sslmode": "require", "sslrootcert": OTHER_CA}, DISTRUSTS),
        ({"host": "::1"}, WORKS),
        ({"host": "::1,127.0.0.2"}, WORKS),
        ({"host": "$DIR/postgres"}, WORKS),
    ],
)
def test_postgresql(compare, postgres, framework, settings, expected):
    compare(*framework("pgsql", postgres, **settings), expected)


def stream(**options):
    return {"context": {"stream": options}}


@pytest.mark.parametrize(
    "settings, expected",
    [
        ({}, DISTRUSTS),
        (stream(cafile=CA), WORKS),
        (stream(cafile=CA) | {"host": "127.0.0.1"}, WORKS),
        (stream(cafile=CA) | {"host": "tlsv1.2://127.0.0.1"}, WORKS),
        (stream(cafile=OTHER_CA, verify_peer_name=False), DISTRUSTS),
        (stream(capath="$DIR/own", peer_name="127.0.0.1"), WORKS),
        (stream(cafile=CA, ciphers="HIGH"), UNSUPPORTED),
        (stream(cafile=CA, peer_fingerprint={"sha256": "0"}), (DISTRUSTS[0], UNSUPPORTED[1])),
        (stream(verify_peer=False, verify_peer_name=False) | {"host": "tls://::1"}, WORKS),
        ({"host": "$DIR/redis/socket.redis", "port": 0, "database": 2}, WORKS),
    ],
)
def test_phpredis(compare, redis, settings, expected):
    server = {"host": "tls://127.0.0.1", "port": redis, "password": PASSWORD}
    compare("redis", {"own": server | settings}, expected)


@pytest.mark.parametrize(
    "settings, expected",
    [
        ({"ssl_cert_reqs": 0}, WORKS),
        ({"ssl_cert_reqs": 2, "ssl_ca_certs": CA}, WORKS),
        ({"ssl_cert_reqs": 2, "ssl_ca_certs": OTHER_CA}, DISTRUSTS),
        ({"ssl_ca_path": "$DIR/own"}, WORKS),
        ({"ssl_ca_certs": CA, "ssl_ciphers": "HIGH"}, UNSUPPORTED),
    ],
)
def test_celery(compare, redis, settings, expected):
    broker = f"redis://:{quote(PASSWORD, safe='')}@127.0.0.1:{redis}"
    compare("celery", {"broker": broker, "broker_use_ssl": settings}, expected)
