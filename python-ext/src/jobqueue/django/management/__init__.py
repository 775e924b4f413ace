# SPDX-License-Identifier: MIT
"""Django looks for management commands in this package."""
