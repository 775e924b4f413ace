-- SPDX-License-Identifier: MIT
--
-- The statements for the application's own transaction. Those named tx_* run on the application's
-- connection, so they have plain ? parameters. `~` stands for the quoted name of the store's
-- database.

-- fragment: bytes
-- A parameter with bytes or a name. It arrives as base64, because the server converts strings
-- between the session's character sets, and replaces what does not fit.
FROM_BASE64(?)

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
                WHERE routine_schema = DATABASE() AND routine_name = 'jobqueue_push_simple_1');

-- fragment: count_usable_push_function
-- Returns 1 if the function jobqueue_push exists and binary logging is off or row-based. With any
-- other log format, every read inside a function takes shared locks, which would block other pushes
-- until the application commits.
SELECT COUNT(*) FROM information_schema.routines
WHERE routine_schema = DATABASE()
    AND routine_type = 'FUNCTION'
    AND routine_name = 'jobqueue_push'
    AND (NOT @@log_bin OR @@global.binlog_format = 'ROW')

-- name: tx_features_get
-- Only MariaDB executes the comment, and only its newer releases have that variable.
SELECT ({count_usable_push_function}) AS has_push_function,
    0 /*M! + (SELECT COUNT(*) FROM information_schema.global_variables
              WHERE variable_name = 'INNODB_SNAPSHOT_ISOLATION') */ AS has_snapshot_isolation;

-- name: tx_database_check
SELECT ({count_usable_push_function}) AS has_push_function
FROM DUAL
WHERE CAST(DATABASE() AS BINARY) = {bytes};

-- fragment: is_expected_database
-- The parameter is the database_id of the store's database, or NULL to skip the check.
IFNULL(? = {database_id}, TRUE)

-- fragment: job_parameters
-- The parameters of jobqueue_store_job.
{bytes}, {bytes}, {bytes}, ?, -- id, queue, name, version
?, ?, ?, {bytes},             -- rank, delay_ms, at, group
?, ?, ?,                      -- journaled, tracked, dedup_ms
{bytes}, {bytes}, ?           -- header, body, deferred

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
CALL ~.jobqueue_push_simple_1(
    {bytes}, {bytes}, {bytes}, ?, -- id, queue, name, version
    ?, ?, ?,                      -- rank, delay_ms, at
    ?, ?, {bytes}, {bytes},       -- tracked, dedup_ms, header, body
    {is_expected_database});

-- name: tx_bulk_check
-- Leaves a capacity and a used id to the routines. As a part of the INSERT, these reads would take
-- locks. Each %s is a list of the form ", X'00', X'01'".
SELECT {now} AS now_ms
FROM DUAL
WHERE {is_expected_database}
    AND NOT EXISTS (SELECT 1 FROM ~.jobqueue_capacity WHERE capacity > 0 AND queue IN (X''%s))
    AND NOT EXISTS (SELECT 1 FROM ~.jobqueue_job WHERE {reads_without_locks} AND id IN (X''%s));

-- name: tx_bulk_add
-- A list of tx_bulk_add_row follows. %s is tx_bulk_options, or nothing if no job needs them, which
-- saves the server a tenth.
INSERT INTO ~.jobqueue_job (
    id, queue, name, %s enqueued_at, deadline_base, available_at, due, state_or_worker, header,
    `body` -- a reserved word with sql_mode=ORACLE
) VALUES;

-- name: tx_bulk_options
version, `rank`, journaled, tracked, dedup_ms,;

-- name: tx_bulk_add_row
-- The end of a row. Its other values are literals, which take the server a fifth less time. The
-- payload stays a parameter, so that it does not appear where statements are logged.
{bytes}, {bytes});

-- name: tx_bulk_defer
-- For deferred pushes. A list of tx_bulk_defer_row follows.
INSERT INTO ~.jobqueue_journal (job_id, queue, mark, kind, data) VALUES;

-- name: tx_bulk_defer_row
{JOURNAL_MESSAGE}, {bytes});

-- fragment: call_done
CALL ~.jobqueue_done(?, ?, ?, {bytes}, {bytes}, ?)

-- name: tx_done
{call_done};

-- name: tx_done_without_snapshot_isolation
-- With that setting, MariaDB refuses to lock a row that has changed since the transaction's first
-- read, as the job's row does with a progress report. The procedure checks the lease itself, in the
-- current version of the row.
SET STATEMENT innodb_snapshot_isolation = OFF FOR {call_done};

-- ---- flows and signals --------------------------------------------------------------------------

-- name: tx_capacity_get
SELECT capacity FROM ~.jobqueue_capacity WHERE queue = {bytes};

-- name: tx_size_get
-- Counts the jobs that occupy a queue's capacity: those that are not done, minus cancelled ones.
SELECT not_done.total - (
    SELECT COUNT(*) FROM ~.jobqueue_job FORCE INDEX (jobqueue_job_queue)
    WHERE queue = not_done.queue_name
        AND died_at > 0
        AND reason = {REASON_CANCELLED}
) AS size
FROM (
    SELECT COUNT(*) AS total,
        MIN(queue) AS queue_name -- for the subquery above, because the name is bound only once
    FROM ~.jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE queue = {bytes}
        AND (state_or_worker >= {FIRST_WORKER}
            OR state_or_worker IN ({STATE_READY}, {STATE_RESCUED}, {STATE_DELAYED}, {STATE_DEAD},
                {STATE_SUCCESSOR}, {STATE_BLOCKED}))
) not_done;

-- name: tx_key_get
SELECT HEX(value) FROM ~.jobqueue_kv WHERE queue = {bytes} AND name = {bytes};

-- name: tx_first_key_get
SELECT HEX(name) FROM ~.jobqueue_kv
WHERE queue = {bytes} AND name >= {bytes} AND name < {bytes}
ORDER BY name
LIMIT 1;

-- name: tx_keys_add
-- The caller appends one tx_keys_add_row for each key.
INSERT INTO ~.jobqueue_kv (queue, name, value) VALUES;

-- name: tx_keys_add_row
({bytes}, {bytes}, {bytes});

-- name: tx_key_swap
-- Compare and swap: writes the value if the key is new, or if its value equals the last parameter.
INSERT INTO ~.jobqueue_kv (queue, name, value)
VALUES ({bytes}, {bytes}, {bytes})
ON DUPLICATE KEY UPDATE value = IF(value = {bytes}, VALUES(value), value);

-- name: tx_key_get_latest
-- Shows whether tx_key_swap has written its value. A locking read sees the current row instead of
-- the transaction's snapshot. The key exists by then, so InnoDB locks only that row, and no gap.
SELECT HEX(value) FROM ~.jobqueue_kv WHERE queue = {bytes} AND name = {bytes}
LOCK IN SHARE MODE;

-- name: tx_message_add
-- For a message, `mark` is the time at which it was written.
INSERT INTO ~.jobqueue_journal (queue, kind, mark, job_id, data)
VALUES ({bytes}, {JOURNAL_MESSAGE}, {now}, {bytes}, {bytes});

-- name: tx_job_queue_get
-- Finds the queue of a job that is not done. If tx_message_add has requested the job's push and no
-- worker has carried it out yet, the job is found in the journal instead.
SELECT HEX(queue) AS queue, state_or_worker = {STATE_DEAD} AS is_dead
FROM ~.jobqueue_job
WHERE id = {bytes}
    AND state_or_worker <> {STATE_DONE}
UNION ALL
SELECT HEX(queue) AS queue, 0 AS is_dead
FROM ~.jobqueue_journal FORCE INDEX (jobqueue_journal_job)
WHERE kind = {JOURNAL_MESSAGE}
    AND job_id = {bytes}
LIMIT 1;
