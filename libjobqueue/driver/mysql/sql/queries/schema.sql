-- SPDX-License-Identifier: MIT
--
-- This file has two parts:
--
-- 1. Statements that configure the session, inspect the server and migrate the schema. Those with
--    printf placeholders are formatted in C and not prepared.
-- 2. Statements named tx_*, which run on the application's own connection, in its transaction
--    (tx_statement.c). In them, `~` stands for the quoted database name.
--
-- Braces insert a constant or a fragment of SQL from this file or common.sql. A job's column
-- state_or_worker holds a STATE_* value or, while the job is reserved, its worker's key, which is
-- at least FIRST_WORKER.

-- name: session_configure
-- Overrides the server defaults that would change the behavior of the driver's statements.
-- The first variable is tx_isolation on MariaDB, and transaction_isolation on MySQL.
SET SESSION %s = 'READ-COMMITTED', sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION',
    time_zone = '+00:00', autocommit = 1, completion_type = 0, sql_safe_updates = 0,
    optimizer_switch = 'derived_merge=on',
    sql_select_limit = DEFAULT, innodb_lock_wait_timeout = %d, wait_timeout = %d;

-- name: snapshot_isolation_disable
-- If this is on, MariaDB rejects the lock of a row that has changed since the statement began,
-- even in READ COMMITTED. Competing workers do that all the time (try_lock in common.sql).
SET SESSION innodb_snapshot_isolation = OFF;

-- name: short_transaction_begin
-- Starts a transaction with a short idle timeout, so that a frozen client cannot keep its locks.
-- Switching autocommit instead of using BEGIN and COMMIT sets the timeout in the same round trip.
SET SESSION autocommit = 0, wait_timeout = %d;

-- name: short_transaction_commit
-- Turning autocommit back on commits the transaction.
SET SESSION autocommit = 1, wait_timeout = %d;

-- name: session_exists
SELECT COUNT(*) FROM information_schema.processlist WHERE id = %lld;

-- name: schema_version_set
ALTER TABLE jobqueue_control COMMENT = 'jobqueue schema_version=%d compatible_version=%d';

-- name: server_info
-- The third column identifies the server. The last two are the versions that schema_version_set has
-- stored in the table's comment. They can have trailing text, as in "3 compatible_version=2", so
-- the driver reads only the leading number. A missing number counts as 0.
SELECT @@max_allowed_packet, CONNECTION_ID(),
    CRC32(CONCAT_WS(':', @@hostname, @@port, @@server_id)),
    SUBSTRING_INDEX(MAX(table_comment), 'schema_version=', -1),
    SUBSTRING_INDEX(MAX(table_comment), 'compatible_version=', -1)
FROM information_schema.tables
WHERE table_schema = DATABASE() AND table_name = 'jobqueue_control';

-- name: server_uptime
SHOW GLOBAL STATUS LIKE 'Uptime';

-- name: server_variable
-- params: name
SHOW GLOBAL VARIABLES WHERE Variable_name = :name;

-- name: migration_lock
-- The database name is hashed because MySQL limits lock names to 64 characters.
-- params: timeout
SELECT GET_LOCK(CONCAT('jobqueue.', CRC32(DATABASE())), :timeout);

-- name: migration_unlock
SELECT RELEASE_LOCK(CONCAT('jobqueue.', CRC32(DATABASE())));

-- name: table_exists
-- params: name
SELECT 1 FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = :name;

-- name: procedures_count
SELECT COUNT(*) FROM information_schema.routines
WHERE routine_schema = DATABASE() AND routine_type = 'PROCEDURE' AND routine_name IN
    ('jobqueue_begin', 'jobqueue_end', 'jobqueue_store_job', 'jobqueue_push', 'jobqueue_done');

-- name: push_function_is_usable
-- Returns 1 if the function jobqueue_push exists and binary logging is off or row-based. With any
-- other log format, every read inside a function takes shared locks, which would block other pushes
-- until the application commits.
SELECT COUNT(*) FROM information_schema.routines
WHERE routine_schema = DATABASE() AND routine_type = 'FUNCTION' AND routine_name = 'jobqueue_push'
    AND (NOT @@log_bin OR @@global.binlog_format = 'ROW');

-- name: workers_rebuild
-- Refills jobqueue_worker after the table was dropped and created again. The worker of each
-- reserved job gets a record with an expired lease, so that maintenance makes the job ready again.
INSERT IGNORE INTO jobqueue_worker (worker, id, lease_expires_at, lease, started_at)
SELECT DISTINCT state_or_worker, CONCAT('lost-', state_or_worker), 0, 0, 0
FROM jobqueue_job WHERE state_or_worker >= {FIRST_WORKER};

-- name: expiries_rebuild
-- Likewise refills jobqueue_expiry, which says when to delete each dead job.
INSERT IGNORE INTO jobqueue_expiry (keep_until, seq)
SELECT keep_until, seq FROM jobqueue_job WHERE keep_until IS NOT NULL;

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
