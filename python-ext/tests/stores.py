# SPDX-License-Identifier: MIT
"""Fresh stores on SQLite and on the servers named by JOBQUEUE_TEST_REDIS, _POSTGRES and _MARIADB
(./dev test starts them)."""
from __future__ import annotations

import contextlib
import os
import secrets
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest

SERVERS = {
    "redis": "JOBQUEUE_TEST_REDIS",
    "postgres": "JOBQUEUE_TEST_POSTGRES",
    "mariadb": "JOBQUEUE_TEST_MARIADB",
}
STORES = ["sqlite", *SERVERS]
SOURCES = Path(os.environ.get("JOBQ_SRCDIR") or Path(__file__).resolve().parents[2])
SERVER_TOOL = SOURCES / "tools/server"


def with_option(dsn: str, option: str) -> str:
    return dsn + ("&" if "?" in dsn else "?") + option


def server_command(*arguments: str | Path) -> str:
    """Runs tools/server and returns its output."""
    return subprocess.check_output([SERVER_TOOL, *arguments], text=True).strip()


@contextlib.contextmanager
def private_server_directory(kind: str, *options: str) -> Iterator[Path]:
    """Provides the directory of a new server, for tests that control it with tools/server."""
    directory = Path(tempfile.mkdtemp(prefix="jobqueue-"))
    server_command("start", kind, directory, "--owner", str(os.getpid()), *options)
    yield directory
    server_command("remove", directory)


@contextlib.contextmanager
def private_server(kind: str) -> Iterator[str]:
    """Provides the DSN of a new server, for tests that would disturb the shared one."""
    with private_server_directory(kind) as directory:
        yield (directory / "dsn").read_text().strip()


def fresh_store(store: str, directory: Path) -> Iterator[str]:
    """Provides the DSN of a fresh store and removes the store afterwards."""
    name = "t" + secrets.token_hex(6)
    if store == "sqlite":
        yield f"sqlite://{directory}/queue.db?synchronous=normal"
        return
    server = os.environ.get(SERVERS[store])
    if not server:
        pytest.skip(f"{SERVERS[store]} is not set")
    if store == "redis":
        yield with_option(server, f"prefix={name}")
    elif store == "postgres":
        yield with_option(server, f"schema={name}")
        # With a thousand stores in the catalog, creating the next takes seconds. The timeout is for
        # a test that has left a transaction open.
        drop = f"SET lock_timeout = '1s'; DROP SCHEMA IF EXISTS {name} CASCADE"
        env = os.environ | {"LD_PRELOAD": ""}  # psql hangs if a sanitizer is preloaded
        command = ["psql", "-X", server, "-c", drop]
        subprocess.run(command, env=env, check=False, capture_output=True)
    else:
        url = urlsplit(server)
        client = ["mariadb", "--no-defaults", "-h", str(url.hostname), "-P", str(url.port)]
        client += ["-u", str(url.username)]
        subprocess.run([*client, "-e", f"CREATE DATABASE {name}"], check=True, capture_output=True)
        yield server.rpartition("/")[0] + "/" + name
        subprocess.run([*client, "-e", f"DROP DATABASE {name}"], check=False, capture_output=True)
