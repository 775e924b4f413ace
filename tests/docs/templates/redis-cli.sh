# SPDX-License-Identifier: MIT
# Template for a redis-cli sample. The test server contains one job.
# tests/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# shellcheck shell=bash
redis-cli() { command redis-cli -u "$address" "$@"; }
address=$JOBQUEUE_DSN
jobqueue push mail.send --queue=mail
# SAMPLE
jobqueue clear mail --force
