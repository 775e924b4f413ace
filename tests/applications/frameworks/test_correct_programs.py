# SPDX-License-Identifier: MIT
"""A correct program gives the same results in a worker as in a plain forked process (rule D7)."""
import functools
import json
import subprocess
import sys

import pytest

import correct_programs
from databases import empty_database


@pytest.fixture(scope="module")
def observe(tmp_path_factory):
    """Returns a function that runs all programs in one mode, once."""

    @functools.cache
    def observe(mode):
        path = tmp_path_factory.mktemp(mode)
        with empty_database("postgres", path) as first, empty_database("mariadb", path) as second:
            command = [sys.executable, correct_programs.__file__, mode, first, second]
            subprocess.run(command, cwd=path, check=True, timeout=600)
        return json.loads((path / "observed.json").read_text())

    return observe


@pytest.mark.parametrize("mode", ["pool", "inline"])
@pytest.mark.parametrize("program", correct_programs.PROGRAMS)
def test_a_worker_does_not_change_the_results(observe, program, mode):
    plain = observe("plain")[program]
    assert plain["status"] == 0 and len(plain["results"]) == 3, plain["stderr"]
    assert observe(mode)[program] == plain
