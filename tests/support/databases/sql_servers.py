# SPDX-License-Identifier: MIT
"""Administers the PostgreSQL and MariaDB test servers through their command-line clients."""
import secrets
import subprocess
from contextlib import contextmanager
from urllib.parse import urlsplit


def run_on_server(url, sql):
    server = urlsplit(url)
    if server.scheme == "postgresql":
        client = ["psql", "-qX", url, "-c"]
    else:
        address = f"-h{server.hostname}", f"-P{server.port}", f"-u{server.username}"
        client = ["mariadb", "--no-defaults", *address, "-e"]
    subprocess.run([*client, sql], check=True, timeout=90)


@contextmanager
def user_with_one_connection(url):
    """Provides `url` with a new user, whose second connection fails as behind a full pool."""
    server, user = urlsplit(url), f"user_{secrets.token_hex(6)}"
    if server.scheme == "postgresql":
        run_on_server(url, f"CREATE USER {user} CONNECTION LIMIT 1 IN ROLE {server.username}")
        run_on_server(url, f"ALTER USER {user} SET role = {server.username}")  # the same schemas
    else:
        run_on_server(url, f"CREATE USER {user} WITH MAX_USER_CONNECTIONS 1")
        run_on_server(url, f"GRANT SELECT, INSERT, UPDATE, DELETE, EXECUTE ON *.* TO {user}")
    try:
        yield url.replace(f"//{server.username}", f"//{user}")
    finally:
        run_on_server(url, f"DROP USER {user}")
