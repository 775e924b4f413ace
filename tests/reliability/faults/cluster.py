# SPDX-License-Identifier: MIT
"""Starts a private Redis Cluster of three primaries."""
from __future__ import annotations

import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

SERVER = Path(__file__).resolve().parents[3] / "tools/server"


def run(*command: object) -> str:
    return subprocess.run(
        list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True
    ).stdout


def join_cluster(dsns: list[str]) -> str:
    """Makes a cluster of these servers and returns its DSN."""
    nodes = [dsn.strip().removeprefix("redis://") for dsn in dsns]
    run("redis-cli", "--cluster", "create", *nodes, "--cluster-yes")
    deadline = time.monotonic() + 30
    for node in nodes:
        while "cluster_state:ok" not in run(
            "redis-cli", "-u", f"redis://{node}", "cluster", "info"
        ):
            assert time.monotonic() < deadline, "the cluster did not start"
            time.sleep(0.1)
    return "redis-cluster://" + ",".join(nodes)


def redis_cluster() -> Iterator[str]:
    """Provides the cluster's DSN, and removes the cluster afterwards."""
    directories = [tempfile.mkdtemp() for _ in range(3)]
    options = ["--owner", os.getpid(), "--", "--cluster-enabled", "yes"]
    yield join_cluster([run(SERVER, "start", "redis", path, *options) for path in directories])
    for directory in directories:
        run(SERVER, "remove", directory)
