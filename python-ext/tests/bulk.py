# SPDX-License-Identifier: MIT
"""Helps the tests of bulk pushes."""
from collections.abc import Iterable
from typing import Any

import pytest

from jobqueue import PushIncomplete, Queue


def incomplete_push(queue: Queue, jobs: Iterable[Any]) -> list[str | Exception]:
    """Returns the results of a bulk push that must raise PushIncomplete."""
    with pytest.raises(PushIncomplete) as caught:
        queue.push_many(jobs)
    return caught.value.results
