-- SPDX-License-Identifier: MIT
--
-- Statements with which an application pushes or completes jobs in its own transaction
-- (tx_statement.c). Those named tx_* run on the application's connection, so they have plain ?
-- parameters. `~` stands for the quoted name of the store's database.
--
-- A job's column state_or_worker holds its STATE_*, or the key of the worker that has reserved it.
-- Those keys start at FIRST_WORKER.
--
-- {x} inserts a constant or a fragment of this file or common.sql, which explains the notation.

-- name: push_function_is_usable
-- Returns 1 if the function jobqueue_push exists and binary logging is off or row-based. With any
-- other log format, every read inside a function takes shared locks, which would block other pushes
-- until the application commits.
SELECT COUNT(*) FROM information_schema.routines
WHERE routine_schema = DATABASE() AND routine_type = 'FUNCTION' AND routine_name = 'jobqueue_push'
    AND (NOT @@log_bin OR @@global.binlog_format = 'ROW');

-- fragment: database_id
-- A checksum that tells whether the application's connection leads to the store's database.
(1 + CRC32(CONCAT_WS(':', HEX(DATABASE()), HEX(@@hostname), @@port, @@server_id, HEX(@@datadir))))

-- fragment: is_expected_database
-- The parameter is the database_id of the store's database, or NULL to skip the check.
IFNULL(? = {database_id}, TRUE)

-- name: tx_push_with_function
-- Pushes a job, and splits the function's reply "RESULT ID" into two columns. LIMIT makes the
-- server materialize the derived table, so the function runs only once.
SELECT CONVERT(SUBSTRING(reply, LOCATE(' ', reply) + 1) USING utf8mb4) AS id,
    CONVERT(SUBSTRING_INDEX(reply, ' ', 1) USING utf8mb4) AS result
FROM (SELECT ~.jobqueue_push(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?) AS reply
      FROM DUAL WHERE {is_expected_database} LIMIT 1) pushed;

-- name: tx_push_with_procedure
-- For servers on which the function is not usable. Both take the job's fields, which are named in
-- ../routines/push_procedure.sql.
CALL ~.jobqueue_push(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, {is_expected_database});

-- name: tx_done
-- Marks a reserved job as done, so that it completes together with the application's writes.
CALL ~.jobqueue_done(?, ?, ?, ?, ?, ?);

-- The remaining statements serve to create batches and chains, whose state is in the
-- key-value table jobqueue_kv. Binary values arrive as text of the form \x0a1b, which
-- UNHEX(SUBSTRING(?, 3)) decodes.

-- name: tx_database_get
SELECT {database_id} AS id, SUBSTRING_INDEX(MAX(table_comment), 'schema_version=', -1) AS version,
    CONCAT(IFNULL(DATABASE(), '(none)'), ' on ', @@hostname, ':', @@port) AS name
FROM information_schema.tables
WHERE table_schema = DATABASE() AND table_name = 'jobqueue_control';

-- name: tx_capacity_get
SELECT capacity FROM ~.jobqueue_capacity WHERE queue = ?;

-- name: tx_size_get
-- Counts the jobs that occupy a queue's capacity: all but done and cancelled ones. A cancelled job
-- is stored as dead, so `total` includes it and the first subquery subtracts it. MIN(queue) is
-- simply the queue's name, which that subquery needs too but the caller binds only once.
SELECT total - (SELECT COUNT(*) FROM ~.jobqueue_job FORCE INDEX (jobqueue_job_queue)
    WHERE queue = counted.queue_name AND died_at > 0 AND reason = {REASON_CANCELLED})
FROM (
    SELECT COUNT(*) AS total, MIN(queue) AS queue_name
    FROM ~.jobqueue_job FORCE INDEX (jobqueue_job_state)
    WHERE queue = ? AND (state_or_worker >= {FIRST_WORKER} OR state_or_worker IN (
        {STATE_READY}, {STATE_RESCUED}, {STATE_DELAYED}, {STATE_DEAD}, {STATE_SUCCESSOR},
        {STATE_BLOCKED}))
) counted;

-- name: tx_key_get
SELECT HEX(value) FROM ~.jobqueue_kv WHERE queue = ? AND name = UNHEX(SUBSTRING(?, 3));

-- name: tx_key_get_latest
-- Shows whether tx_key_swap has written its value. A locking read sees the current row instead of
-- the transaction's snapshot. The key exists by then, so InnoDB locks only that row, and no gap.
SELECT HEX(value) FROM ~.jobqueue_kv WHERE queue = ? AND name = UNHEX(SUBSTRING(?, 3))
LOCK IN SHARE MODE;

-- name: tx_keys_add
-- The caller appends one tx_keys_add_row for each key.
INSERT INTO ~.jobqueue_kv (queue, name, value) VALUES;

-- name: tx_keys_add_row
(?, UNHEX(SUBSTRING(?, 3)), UNHEX(SUBSTRING(?, 3)));

-- name: tx_key_swap
-- Compare and swap: writes the value if the key is new, or if its value equals the last parameter.
INSERT INTO ~.jobqueue_kv (queue, name, value)
VALUES (?, UNHEX(SUBSTRING(?, 3)), UNHEX(SUBSTRING(?, 3)))
ON DUPLICATE KEY UPDATE value = IF(value = UNHEX(SUBSTRING(?, 3)), VALUES(value), value);

-- name: tx_message_add
-- Stores a request, such as to push a job or to send it a signal, as a message in the queue's event
-- log (the journal). A worker carries the request out after the application has committed.
INSERT INTO ~.jobqueue_journal (queue, kind, mark, job_id, data)
VALUES (?, {JOURNAL_MESSAGE}, {now}, ?, UNHEX(SUBSTRING(?, 3)));

-- name: tx_job_queue_get
-- Finds the queue of a job that is not done. If tx_message_add has requested the job's push and no
-- worker has carried it out yet, the job is found in the journal instead.
SELECT CONVERT(queue USING utf8mb4) AS queue, state_or_worker = {STATE_DEAD} AS is_dead
FROM ~.jobqueue_job WHERE id = ? AND state_or_worker <> {STATE_DONE}
UNION ALL
SELECT CONVERT(queue USING utf8mb4), 0 FROM ~.jobqueue_journal FORCE INDEX (jobqueue_journal_job)
WHERE kind = {JOURNAL_MESSAGE} AND job_id = ?
LIMIT 1;
