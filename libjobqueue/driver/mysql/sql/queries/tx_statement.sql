-- SPDX-License-Identifier: MIT
--
-- The statements for the application's own transaction. Those named tx_* run on the application's
-- connection, so they have plain ? parameters. `~` stands for the quoted name of the store's
-- database.

-- fragment: database_id
-- A checksum that tells whether the application's connection leads to the store's database.
CRC32(CONCAT_WS(':', HEX(DATABASE()), HEX(@@hostname), @@port, @@server_id, HEX(@@datadir)))

-- name: tx_database_get
-- Identifies the connection's database. The schema version is kept in a table's comment. MAX()
-- makes the query return a row even if that table does not exist. A restored dump may lack the
-- routines. It then has no version either, so that the caller creates them.
SELECT {database_id} AS id,
    SUBSTRING_INDEX(MAX(table_comment), 'schema_version=', -1) AS version,
    CONCAT(IFNULL(DATABASE(), '(none)'), ' on ', @@hostname, ':', @@port) AS name
FROM information_schema.tables
WHERE table_schema = DATABASE() AND table_name = 'jobqueue_control'
    AND EXISTS (SELECT 1 FROM information_schema.routines
                WHERE routine_schema = DATABASE() AND routine_name = 'jobqueue_push_simple');

-- name: push_function_is_usable
-- Returns 1 if the function jobqueue_push exists and binary logging is off or row-based. With any
-- other log format, every read inside a function takes shared locks, which would block other pushes
-- until the application commits.
SELECT COUNT(*) FROM information_schema.routines
WHERE routine_schema = DATABASE()
    AND routine_type = 'FUNCTION'
    AND routine_name = 'jobqueue_push'
    AND (NOT @@log_bin OR @@global.binlog_format = 'ROW');

-- fragment: is_expected_database
-- The parameter is the database_id of the store's database, or NULL to skip the check.
IFNULL(? = {database_id}, TRUE)

-- fragment: job_parameters
-- The parameters of jobqueue_store_job.
?, ?, ?, ?, -- id, queue, name, version
?, ?, ?, ?, -- rank, delay_ms, at, group
?, ?, ?,    -- journaled, tracked, dedup_ms
?, ?, ?     -- header, body, deferred

-- name: tx_push_with_function
-- Pushes a job, and splits the function's reply, such as "stored order-7", into two columns.
SELECT CONVERT(SUBSTRING(reply, LOCATE(' ', reply) + 1) USING utf8mb4) AS id,
    CONVERT(SUBSTRING_INDEX(reply, ' ', 1) USING utf8mb4) AS result
FROM (
    SELECT ~.jobqueue_push({job_parameters}) AS reply
    FROM DUAL
    WHERE {is_expected_database}
    LIMIT 1 -- makes the server materialize this table, so that the function runs only once
) pushed;

-- name: tx_push_with_procedure
-- For servers on which the function is not usable.
CALL ~.jobqueue_push({job_parameters}, {is_expected_database});

-- name: tx_push_simple
CALL ~.jobqueue_push_simple(
    ?, ?, ?, ?, -- id, queue, name, version
    ?, ?, ?,    -- rank, delay_ms, at
    ?, ?, ?, ?, -- tracked, dedup_ms, header, body
    {is_expected_database});

-- name: tx_done
CALL ~.jobqueue_done(?, ?, ?, ?, ?, ?);
