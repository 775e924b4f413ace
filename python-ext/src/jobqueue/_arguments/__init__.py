# SPDX-License-Identifier: MIT
"""A task's arguments: their types and stored form, and the options that derive from them."""
