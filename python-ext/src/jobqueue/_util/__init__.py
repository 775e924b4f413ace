# SPDX-License-Identifier: MIT
"""Helpers that several parts of the package share."""
