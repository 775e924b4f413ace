# SPDX-License-Identifier: MIT
"""Configures the Symfony suite.

The shared fixtures are in integrations/conftest.py.
"""
import pytest

pytest.register_assert_rewrite("symfony_app")

from symfony_app import Application  # noqa: E402


@pytest.fixture
def application_class():
    return Application
