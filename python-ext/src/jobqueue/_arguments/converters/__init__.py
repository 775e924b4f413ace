# SPDX-License-Identifier: MIT
"""Converts between typed Python values and the plain values of a job's payload.

base.py defines a converter, and builder.py selects the one for an annotation.
doc/reference/payload.md specifies how each type is stored.
"""
