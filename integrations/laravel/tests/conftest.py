# SPDX-License-Identifier: MIT
"""Configures the Laravel suite. ../README.md lists the environment variables.

The shared fixtures are in integrations/conftest.py.
"""
import pytest

pytest.register_assert_rewrite("application")

from application import Application  # noqa: E402


@pytest.fixture
def application_class():
    return Application
