# SPDX-License-Identifier: MIT
"""PHPStan finds no errors in the adapter."""


def test_phpstan(phpstan_status):
    assert phpstan_status == 0
