-- SPDX-License-Identifier: MIT
--
-- Inspects, migrates and repairs the schema. Statements with printf placeholders are formatted in C
-- and not prepared.

-- name: schema_version_set
ALTER TABLE jobqueue_control COMMENT = 'jobqueue schema_version=%d compatible_version=%d';

-- name: metadata_wait_limit
-- While ALTER TABLE waits for a transaction that has read the table, all workers wait behind it. It
-- gives up as soon as a wait for a row would, which lets them continue until the driver retries.
SET SESSION lock_wait_timeout = @@innodb_lock_wait_timeout;

-- name: metadata_wait_reset
SET SESSION lock_wait_timeout = DEFAULT;

-- name: server_info
-- schema_version has trailing text, as in "3 compatible_version=2", so the driver reads only the
-- leading number. MAX() makes the query return a row even if the table does not exist yet.
--
-- UUID_SHORT() has the second of the server's start in its bits 24 to 55. Every 16 million calls
-- make that a second later (https://mariadb.com/kb/en/uuid_short/).
SELECT @@max_allowed_packet AS max_packet,
    CONNECTION_ID() AS session_id,
    CRC32(CONCAT_WS(':', @@hostname, @@port, @@server_id)) AS server_id,
    LEAST(((UUID_SHORT() >> 24) & 4294967295) * 1000, {now}) AS estimated_start,
    SUBSTRING_INDEX(MAX(table_comment), 'schema_version=', -1) AS schema_version,
    SUBSTRING_INDEX(MAX(table_comment), 'compatible_version=', -1) AS compatible_version
FROM information_schema.tables
WHERE table_schema = DATABASE() AND table_name = 'jobqueue_control';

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
WHERE routine_schema = DATABASE()
    AND routine_type = 'PROCEDURE'
    AND routine_name IN ('jobqueue_begin', 'jobqueue_end', 'jobqueue_store_job', 'jobqueue_push',
        'jobqueue_push_simple_1', 'jobqueue_done');

-- name: functions_count
SELECT COUNT(*) FROM information_schema.routines
WHERE routine_schema = DATABASE() AND routine_type = 'FUNCTION' AND routine_name = 'jobqueue_push';

-- name: workers_rebuild
-- Refills jobqueue_worker after the table was dropped and created again. The worker of each
-- reserved job gets a record with an expired lease, so that maintenance makes the job ready again.
INSERT IGNORE INTO jobqueue_worker (worker, id, lease_expires_at, lease, started_at)
SELECT DISTINCT state_or_worker AS worker,
    CONCAT('lost-', state_or_worker) AS id,
    0 AS lease_expires_at,
    0 AS lease,
    0 AS started_at
FROM jobqueue_job
WHERE state_or_worker >= {FIRST_WORKER};

-- name: expiries_rebuild
INSERT IGNORE INTO jobqueue_expiry (keep_until, seq)
SELECT keep_until, seq FROM jobqueue_job WHERE keep_until IS NOT NULL;

-- ---- trial pushes, which the caller rolls back --------------------------------------------------

-- name: trial_insert
INSERT INTO jobqueue_job
SET id = UUID(), queue = 'jobqueue-check', name = 'check', header = '', body = '',
    enqueued_at = 0, deadline_base = 0, available_at = 0;

-- name: trial_call
CALL jobqueue_store_job(
    UUID(), 'jobqueue-check', 'check', 1, -- id, queue, name, version
    19, 0, 0, NULL,                       -- rank, delay_ms, at, group
    FALSE, FALSE, 0,                      -- journaled, tracked, dedup_ms
    '', '', FALSE, @jobqueue_result);     -- header, body, deferred, result
