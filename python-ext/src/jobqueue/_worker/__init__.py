# SPDX-License-Identifier: MIT
"""The parts of Worker. Start reading at attempt.py."""
