# SPDX-License-Identifier: MIT
"""Starts a private Redis Cluster of three primaries."""
from __future__ import annotations

import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

SERVER = Path(__file__).resolve().parents[2] / "tools/server"


def run(*command: object) -> str:
    return subprocess.run(
        list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True
    ).stdout


def redis_cluster() -> Iterator[str]:
    """Provides the cluster's DSN, and removes the cluster afterwards."""
    directories = [tempfile.mkdtemp() for _ in range(3)]
    nodes = []
    for directory in directories:
        options = ["--owner", os.getpid(), "--", "--cluster-enabled", "yes"]
        dsn = run(SERVER, "start", "redis", directory, *options)
        nodes.append(dsn.strip().removeprefix("redis://"))
    run("redis-cli", "--cluster", "create", *nodes, "--cluster-yes")
    deadline = time.monotonic() + 30
    for node in nodes:
        while "cluster_state:ok" not in run(
            "redis-cli", "-u", f"redis://{node}", "cluster", "info"
        ):
            assert time.monotonic() < deadline, "the cluster did not start"
            time.sleep(0.1)
    yield "redis-cluster://" + ",".join(nodes)
    for directory in directories:
        run(SERVER, "remove", directory)
