# SPDX-License-Identifier: MIT
"""The five-minute pages. The package and frameworks suites follow those that need a framework."""
import os
import subprocess

import pytest

from samples import FENCE, ROOT, write_development_commands


@pytest.mark.parametrize("page", ["php", "python"])
def test_the_page_leads_to_a_finished_job_in_the_dashboard(page, tmp_path):
    commands = tmp_path / "venv/bin"
    commands.mkdir(parents=True)
    write_development_commands(commands)
    env = {**os.environ, "PATH": f"{commands}:{os.environ['PATH']}"}
    subprocess.run(
        [ROOT / "tests/release/package/follow-page", page], cwd=tmp_path, env=env, check=True
    )


def installation_commands(page):
    section = (ROOT / f"doc/getting-started/{page}.md").read_text().split("\n## ")[1]
    return "".join(block[4] for block in FENCE.finditer(section))


@pytest.mark.parametrize("page", ["laravel", "symfony"])
def test_the_page_installs_the_extension_with_the_tested_commands(page):
    assert installation_commands(page) == installation_commands("php")
