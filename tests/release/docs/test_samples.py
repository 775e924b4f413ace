# SPDX-License-Identifier: MIT
"""Every code sample in the documentation works as shown. samples.py describes the annotations."""
import functools
import os
import re
import subprocess
import sys

import pytest

from samples import FENCE, PACKAGES, ROOT, TUTORIALS, PageRun, pages, samples_of
from samples import write_development_commands

PAGES = [
    page
    for page in pages()
    if not PACKAGES or any("install" in sample.options for sample in samples_of(page))
]
SAMPLES = [
    sample
    for page in PAGES
    for sample in samples_of(page)
    if not sample.skip_reason and page not in TUTORIALS
]
INDENTED_COMMAND = re.compile(
    r"^ {4,}(?:\./dev|jobqueue|php|python3?|pip3?|pecl|composer|make|cc|apt\S*) \S.*", re.M
)


@pytest.fixture(scope="module")
def run_page(tmp_path_factory):
    """Runs each page once, because its samples depend on the files and jobs of earlier ones."""
    commands = os.environ.get("JOBQUEUE_INSTALL_BIN")
    if not commands:
        commands = tmp_path_factory.mktemp("bin")
        write_development_commands(commands)
    return functools.cache(lambda page: PageRun(page, commands, tmp_path_factory.mktemp("page")))


@pytest.mark.parametrize("sample", SAMPLES, ids=lambda sample: sample.name)
def test_sample(sample, run_page):
    error = run_page(sample.page).errors.get(sample.line)
    if error:
        pytest.fail(error[-4000:], pytrace=False)


def test_every_command_is_in_a_code_fence():
    """A command in an indented block would not be tested."""
    for page in PAGES:
        prose = FENCE.sub("", page.read_text(encoding="utf-8"))
        assert not INDENTED_COMMAND.findall(prose), page.relative_to(ROOT)


@pytest.mark.slow
@pytest.mark.parametrize("guide", ["steps", "child-jobs", "sagas"])
def test_the_guides_to_steps_pass_mypy(guide, tmp_path):
    pytest.importorskip("mypy")
    for sample in samples_of(ROOT / f"doc/guides/{guide}.md"):
        if sample.language == "python" and not sample.skip_reason:
            context = "from jobqueue import *\nqueue: Queue\njob: Job\n"
            (tmp_path / f"line_{sample.line}.py").write_text(context + sample.code)
    options = ["--strict", "--follow-imports=silent", "--enable-incomplete-feature=Unpack"]
    command = [sys.executable, "-m", "mypy", *options, "."]
    environment = os.environ | {"MYPYPATH": str(ROOT / "python-ext/src")}
    subprocess.run(command, cwd=tmp_path, env=environment, check=True)
