-- SPDX-License-Identifier: MIT
--
-- Checks whether the database has the queue's tables, and in which version.

-- name: has_tables
SELECT EXISTS (
    SELECT 1 FROM sqlite_master WHERE type IN ('table', 'view') AND name = 'jobqueue_job'
);

-- name: get_schema_version
-- max() keeps the caller from mistaking a damaged, negative version for an error code.
SELECT max(version, 0), compatible_version FROM jobqueue_schema_version;

-- name: get_compatible_version
SELECT max(compatible_version, 0) FROM jobqueue_schema_version;
