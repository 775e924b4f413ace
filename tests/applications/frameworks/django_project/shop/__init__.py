# SPDX-License-Identifier: MIT
"""The application of the test project."""
