# SPDX-License-Identifier: MIT
# Template for a sample that runs pytest, which finds a package's fixtures only if it is installed.
# tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# shellcheck shell=bash
export PYTEST_PLUGINS=jobqueue.pytest_plugin
# SAMPLE
