# SPDX-License-Identifier: MIT
"""The entry point of `python -m jobqueue`."""
import sys

from .console import main

if __name__ == "__main__":
    sys.exit(main("python -m jobqueue"))
