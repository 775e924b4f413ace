# SPDX-License-Identifier: MIT
"""A pytest plugin that applies TEST_SPEED and JOBQUEUE_TEST_STORES; see README.md.

A test uses a store if the store's name is among its parameters.
"""
from __future__ import annotations

import os
from pathlib import Path

import pytest

STORES = {
    "sqlite": "sqlite",
    "redis": "redis",
    "cluster": "redis",
    "postgres": "postgres",
    "postgresql": "postgres",
    "mariadb": "mariadb",
}
# The tests in these directories start a whole application, often several times.
ROOT = Path(__file__).resolve().parent.parent
SLOW_DIRECTORIES = {
    ROOT / directory
    for directory in (
        "integrations",
        "tests/release/compatibility",
        "tests/reliability/faults",
        "tests/applications/frameworks",
    )
}


def stores_of(item: pytest.Item) -> set[str]:
    parameters = item.callspec.params.values() if hasattr(item, "callspec") else ()
    return {STORES[value] for value in parameters if isinstance(value, str) and value in STORES}


def is_slow(item: pytest.Item) -> bool:
    if item.get_closest_marker("slow"):
        return True
    if item.get_closest_marker("smoke"):
        return False
    return bool(SLOW_DIRECTORIES & set(item.path.resolve().parents) or stores_of(item) - {"sqlite"})


def is_selected(item: pytest.Item) -> bool:
    stores = os.environ.get("JOBQUEUE_TEST_STORES", "").split() or STORES.values()
    speed = os.environ.get("TEST_SPEED", "all")
    return stores_of(item) <= set(stores) and speed in ("all", "slow" if is_slow(item) else "fast")


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "slow: omitted by ./dev test --fast")
    config.addinivalue_line("markers", "smoke: run by ./dev test --fast with all its parameters")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    config.hook.pytest_deselected(items=[item for item in items if not is_selected(item)])
    items[:] = filter(is_selected, items)
