-- SPDX-License-Identifier: MIT
--
-- Reading the schema's version, and discarding the planner statistics of the queue's tables. Those
-- tables change size so quickly that an application's ANALYZE leads to table scans (see schema.c).

-- fragment: has_object(name)
EXISTS (SELECT 1 FROM sqlite_master WHERE type IN ('table', 'view') AND name = {name})

-- name: has_tables
SELECT {has_object('jobqueue_job')};

-- name: get_schema_version
-- compatible_version is the oldest schema version whose libraries can use this store. max() keeps
-- the caller from mistaking a damaged, negative version for an error code.
SELECT max(version, 0), compatible_version FROM jobqueue_schema_version;

-- name: get_compatible_version
SELECT max(compatible_version, 0) FROM jobqueue_schema_version;

-- name: get_schema_cookie
-- SQLite increments this number whenever any table, index, view or trigger changes.
PRAGMA schema_version;

-- name: reload_schema
-- RESET makes the connection reload the schema, and with it the planner statistics.
PRAGMA writable_schema = RESET;

-- name: has_statistics_table
SELECT {has_object('sqlite_stat1')};

-- fragment: queue_statistics
sqlite_stat1 WHERE tbl IN (
    'jobqueue_queue', 'jobqueue_job', 'jobqueue_ready', 'jobqueue_rescued', 'jobqueue_delayed',
    'jobqueue_reserved', 'jobqueue_error', 'jobqueue_history', 'jobqueue_result',
    'jobqueue_worker', 'jobqueue_blocked', 'jobqueue_kv', 'jobqueue_journal',
    'jobqueue_arrival', 'jobqueue_activity', 'jobqueue_attachment')

-- name: count_statistics
SELECT count(*) FROM {queue_statistics};

-- name: delete_statistics
DELETE FROM {queue_statistics};
