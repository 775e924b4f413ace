# SPDX-License-Identifier: MIT
"""This build drains the stores of every release; see README.md.

Those of SQLite and Redis are among the fast tests, in
tests/applications/interop/test_released_formats.py.
"""
from __future__ import annotations

from pathlib import Path

import pytest
from dumps import RELEASES, empty_store, expected_output

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("kind", ["postgres", "mariadb"])
@pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.name)
def test_store_of_a_release_is_drained(release: Path, kind: str) -> None:
    with empty_store(kind) as store:
        store.load(release)
        assert store.run_script("drain.py") == expected_output(release)
