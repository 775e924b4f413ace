# SPDX-License-Identifier: MIT
"""The documentation site builds without warnings or broken links, and names only existing files."""
import re
import subprocess

import pytest
from samples import ROOT, pages


@pytest.mark.slow
def test_site_builds():
    subprocess.run([ROOT / "dev", "docs"], check=True)
    reference = (ROOT / "build/site/html/reference/python.html").read_text(encoding="utf-8")
    # One name for each way in which the package defines a member.
    for name in "task Queue.push Queue.apush Queue.retry Job.id Job.done Job.step".split():
        assert f'id="jobqueue.{name}"' in reference


@pytest.mark.parametrize("index", ["doc/README.md", "mkdocs.yml"])
def test_index_lists_every_page(index):
    listed = re.findall(r"[\w/-]+\.md", (ROOT / index).read_text(encoding="utf-8"))
    names = {str(page.relative_to(ROOT / "doc")) for page in (ROOT / "doc").rglob("*.md")}
    assert not names - {"README.md", *listed}


def test_source_paths_exist():
    """Checks the paths in backticks, relative to the repository, the library or the page."""
    missing = []
    for page in [*pages(), *ROOT.glob("libjobqueue/**/README.md")]:
        for path in re.findall(r"`(\w[\w-]*/[\w./*-]*)`", page.read_text(encoding="utf-8")):
            top = path.split("/")[0]
            # Skip build output, an application's configuration and placeholders.
            if top in ("build", "config") or "dist" in path.split("/") or "NAME" in path:
                continue
            bases = [d for d in (ROOT, ROOT / "libjobqueue", page.parent) if (d / top).is_dir()]
            if bases and not any(any(base.glob(path)) for base in bases):
                missing.append(f"{page.relative_to(ROOT)}: {path}")
    assert not missing
