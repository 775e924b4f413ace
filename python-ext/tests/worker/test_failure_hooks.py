# SPDX-License-Identifier: MIT
"""Failure hooks in a pool, on every store."""
from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from conftest import Program
from stores import STORES, fresh_store


@pytest.fixture(params=STORES)
def dsn(request: pytest.FixtureRequest, directory: Path) -> Iterator[str]:
    yield from fresh_store(request.param, directory)


def test_a_hook_needs_no_connection_in_the_child(program: Program) -> None:
    """The handler prevents its process from opening any file or socket."""
    sizes = [0, 1, 1000, 1_000_000]  # the last one is too large for the child's ring
    program.queue.push_many([("fail", "x" * size) for size in sizes])
    run = program.run(
        """
        import resource

        def hook(info, error):
            print("hook:", len(info.payload), len(info.history), "no luck" in str(error), flush=True)

        @on("fail", failed=hook)
        def fail(job, payload):
            hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
            resource.setrlimit(resource.RLIMIT_NOFILE, (3, hard_limit))
            raise ValueError("no luck")
        """,
    )
    lines = [line[line.index("hook:") :] for line in run.out.splitlines() if "hook:" in line]
    assert sorted(lines) == sorted(f"hook: {size} 1 True" for size in sizes), run.out + run.err
