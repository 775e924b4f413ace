# SPDX-License-Identifier: MIT
"""Tests that the reference pages agree with the code."""
import re
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]


def job_states():
    """Returns the names of the values of jobq_state."""
    header = (ROOT / "libjobqueue/include/jobqueue/inspect.h").read_text()
    values = re.search(r"typedef enum \{([^}]*)JOBQ_STATES[^}]*\} jobq_state;", header)[1]
    return [name.lower() for name in re.findall(r"^ +JOBQ_(\w+)", values, re.MULTILINE)]


@pytest.mark.parametrize(
    "page, pattern",
    [
        pytest.param("reference/job-states.md", r"^\| {} \|", id="table"),
        pytest.param("reference/job-states.md", r"│ +{} +│", id="diagram"),
        pytest.param("getting-started/concepts.md", r"\*\*{}\*\*", id="concepts"),
    ],
)
def test_every_job_state_is_documented(page, pattern):
    text = (ROOT / "doc" / page).read_text()
    states = job_states()
    assert "ready" in states
    assert [name for name in states if not re.search(pattern.format(name), text, re.M)] == []


def test_the_stable_interface_is_as_listed():
    """If the change is intended, run ./dev generate."""
    actual = subprocess.check_output([ROOT / "tools/generate/interface"], text=True)
    assert actual == (ROOT / "doc/reference/interface.md").read_text()
