# SPDX-License-Identifier: MIT
"""Implements the methods of jobqueue/steps.py. Start reading at step.py."""
