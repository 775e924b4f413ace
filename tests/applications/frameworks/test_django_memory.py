# SPDX-License-Identifier: MIT
"""The worker frees each finished task without Python's cycle collector (rule G16)."""
import re

import pytest
from test_django import Project, on_sqlite, project  # noqa: F401 (a fixture)

ROUNDS = 10


@on_sqlite
@pytest.mark.parametrize("concurrency", [1, 2])
def test_the_results_of_finished_tasks_and_so_their_arguments_are_freed(
    project: Project, concurrency: int  # noqa: F811
) -> None:
    worker = {"processes": 1, "async_concurrency": concurrency}
    project.options |= {"IMPORTS": ["shop.counting_tasks"], "WORKER": worker}
    output = project.run(
        f"""
        from shop.counting_tasks import *

        for each in (succeeds, fails, succeeds_async, fails_async) * {ROUNDS}:
            each.enqueue()
        work()
        """
    )
    counts = [int(count) for count in re.findall(r"results: (\d+)", output)]
    assert len(counts) == 4 * ROUNDS
    assert max(counts) < ROUNDS / 2
