# SPDX-License-Identifier: MIT
"""The documentation site builds without warnings or broken links."""
import subprocess

from samples import ROOT


def test_site_builds():
    subprocess.run([ROOT / "dev", "docs"], check=True)
