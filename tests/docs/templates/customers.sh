# SPDX-License-Identifier: MIT
# Template for a shell sample that needs a `customers` table in the queue's database.
# tests/docs/samples.py replaces the SAMPLE line with a code block from the documentation.
# shellcheck shell=bash
sqlite3 "${JOBQUEUE_DSN#sqlite:}" 'CREATE TABLE customers (id, active); INSERT INTO customers VALUES (7, TRUE)'
# SAMPLE
