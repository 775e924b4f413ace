-- SPDX-License-Identifier: MIT
--
-- Checks whether the database has the queue's tables, and in which version.

-- name: has_tables
SELECT EXISTS (
    SELECT 1 FROM sqlite_master WHERE type IN ('table', 'view') AND name = 'jobqueue_job'
);

-- name: get_schema_version
-- max() keeps the caller from mistaking a damaged, negative version for an error code.
SELECT max(version, 0), max(compatible_version, 0) FROM jobqueue_schema_version;

-- name: get_compatible_version
SELECT max(compatible_version, 0) FROM jobqueue_schema_version;

-- ---- planner statistics -------------------------------------------------------------------------

-- Discarding the statistics that an application's ANALYZE has collected about the queue's tables.

-- name: get_schema_cookie
-- SQLite increments this number whenever the schema changes. An open connection loads statistics
-- only then, so there is nothing to do while the number stays the same.
PRAGMA schema_version;

-- name: has_statistics_table
SELECT EXISTS (
    SELECT 1 FROM sqlite_master WHERE type IN ('table', 'view') AND name = 'sqlite_stat1'
);

-- fragment: is_queue_table(name)
{name} IN (
    'jobqueue_queue', 'jobqueue_job', 'jobqueue_ready', 'jobqueue_rescued', 'jobqueue_delayed',
    'jobqueue_reserved', 'jobqueue_error', 'jobqueue_history', 'jobqueue_result',
    'jobqueue_worker', 'jobqueue_blocked', 'jobqueue_kv', 'jobqueue_journal',
    'jobqueue_arrival', 'jobqueue_activity', 'jobqueue_attachment')

-- name: count_statistics
SELECT count(*) FROM sqlite_stat1 WHERE {is_queue_table(tbl)};

-- name: delete_statistics
DELETE FROM sqlite_stat1 WHERE {is_queue_table(tbl)};

-- name: reload_schema
-- RESET makes the connection reload the schema, and with it the planner statistics.
PRAGMA writable_schema = RESET;
