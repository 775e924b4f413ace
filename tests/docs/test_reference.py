# SPDX-License-Identifier: MIT
"""Tests that the handwritten pages agree with the public headers."""
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]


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
