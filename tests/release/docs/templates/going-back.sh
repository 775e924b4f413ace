# SPDX-License-Identifier: MIT
# Template for a sample that drains a store with a dead, a waiting and a delayed job.
# tests/release/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# shellcheck shell=bash
export JOBQUEUE_DSN=sqlite:going-back.db
jobqueue push failed --tries=1
jobqueue work --exec=false --stop-when-empty
jobqueue push waiting
jobqueue push delayed --delay=1
# SAMPLE
until [ "$(jobqueue stats --json | grep -cE '"(ready|delayed|reserved)":[1-9]')" = 0 ]; do
    jobqueue work --exec='echo handled' --stop-when-empty >>drained
done
[ "$(grep -cx handled drained)" = 3 ]
