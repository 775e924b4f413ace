# SPDX-License-Identifier: MIT
"""Tests which store a web request uses if the application passes no DSN (rule B11)."""
import functools
import shutil
from pathlib import Path

import pytest
from fpm import Fpm, find_binary

pytestmark = pytest.mark.skipif(not find_binary(), reason="php-fpm is not installed")


@pytest.fixture
def push(tmp_path, monkeypatch):
    """Requests push.php, with tmp_path as the document root."""
    monkeypatch.delenv("JOBQUEUE_DSN", raising=False)
    script = shutil.copy(Path(__file__).with_name("push.php"), tmp_path)
    with Fpm() as fpm:
        yield functools.partial(fpm.request, script)


@pytest.mark.parametrize("order", ["GPCS", "GP"])
def test_each_request_uses_its_fastcgi_parameter(push, tmp_path, order):
    for file in (tmp_path / "a.db", tmp_path / "b.db"):
        push(JOBQUEUE_DSN=f"sqlite:{file}", PHP_ADMIN_VALUE=f"variables_order={order}")
        assert file.exists()


def test_a_header_selects_no_store(push):
    assert "JOBQUEUE_DSN is not set" in push(HTTP_JOBQUEUE_DSN="memory:")


def test_a_stray_default_file_is_refused(push, tmp_path):
    (tmp_path / "jobqueue.db").touch()
    assert "JOBQUEUE_DSN is not set" in push()


def test_a_relative_path_must_exist(push, tmp_path):
    assert "use an absolute path" in push(JOBQUEUE_DSN="sqlite:queue.db")
    (tmp_path / "queue.db").touch(exist_ok=False)
    assert push(JOBQUEUE_DSN="sqlite:queue.db") == "pushed"
