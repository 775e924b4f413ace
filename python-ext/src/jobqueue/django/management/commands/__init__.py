# SPDX-License-Identifier: MIT
"""The management commands, one per module."""
