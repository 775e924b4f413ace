-- SPDX-License-Identifier: MIT
--
-- Statements for work that involves the application's own SQL. check_lease runs before a fenced
-- statement, which is application SQL that is executed only while the worker still owns its job.
--
-- The application executes tx_push and tx_done in its own transaction, to push or complete a job.
-- They insert into views whose triggers do the work (../views.sql). The casts are for clients that
-- bind every value as a string.
--
-- A reservation is identified by the job's primary key (seq) and a random number (nonce).

-- name: check_lease
-- params: seq, nonce, worker_id
SELECT 1 FROM jobqueue_reserved r JOIN jobqueue_worker w ON w.key = r.worker
WHERE r.seq = :seq AND r.nonce = :nonce AND w.id = :worker_id;

-- name: tx_push
-- Returns the job's id and the result. The trigger reports 'duplicate' if the id exists, and
-- 'conflict' if the unique key is in use. To the application, 'duplicate' is an error and
-- 'conflict' is not, so RETURNING adjusts the result to the push options:
-- - With :idempotent, an existing id is not an error and becomes 'conflict'.
-- - With on_duplicate=error, a key that another job owns becomes 'duplicate'. :own_id is the pushed
--   job's id in that mode, and NULL otherwise.
-- params: id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, replaces
-- params: max_wait_ms, group_name, journaled, idempotent, own_id
INSERT INTO jobqueue_push (
    id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, on_duplicate,
    max_wait_ms, group_name, journaled
) VALUES (
    CAST(:id AS TEXT), CAST(:queue AS TEXT), CAST(:name AS TEXT), CAST(:version AS INTEGER),
    CAST(:priority AS INTEGER), CAST(:delay_ms AS INTEGER), CAST(:at_ms AS INTEGER),
    CAST(:unique_key AS TEXT), CAST(:header AS BLOB), CAST(:body AS BLOB),
    CAST(:replaces AS INTEGER), CAST(:max_wait_ms AS INTEGER),
    CAST(:group_name AS TEXT), CAST(:journaled AS INTEGER)
)
RETURNING (SELECT job_id FROM jobqueue_push_result) AS id, (
    SELECT CASE
        WHEN CAST(:idempotent AS INTEGER) AND result = 'duplicate' THEN 'conflict'
        WHEN result = 'conflict' AND job_id <> CAST(:own_id AS TEXT) THEN 'duplicate'
        ELSE result
    END FROM jobqueue_push_result
) AS result;

-- name: tx_done
-- With :tombstone, the done job is kept without its body, to detect a repeated push of its id.
-- params: seq, nonce, keep_ms, result, history, tombstone
INSERT INTO jobqueue_done (seq, nonce, keep_ms, result, history, tombstone) VALUES (
    CAST(:seq AS INTEGER), CAST(:nonce AS INTEGER), CAST(:keep_ms AS INTEGER),
    CAST(:result AS BLOB), CAST(:history AS BLOB), CAST(:tombstone AS INTEGER));

-- The remaining statements are those of jobq_tx_dialect, which describes them.

-- name: tx_savepoint
SAVEPOINT jobqueue_push;

-- name: tx_undo
ROLLBACK TO jobqueue_push;

-- name: tx_release
RELEASE jobqueue_push;

-- name: tx_lock
-- Takes the write lock without needing a table, and at most frees an unused page. A transaction
-- that has read first could not wait for that lock.
PRAGMA main.incremental_vacuum(1);

-- name: tx_queue_add
-- params: queue
INSERT INTO jobqueue_queue (name) SELECT name FROM (SELECT CAST(:queue AS TEXT) AS name) wanted
WHERE NOT EXISTS (SELECT 1 FROM jobqueue_queue q WHERE q.name = wanted.name);

-- name: tx_capacity_get
-- params: queue
SELECT capacity FROM jobqueue_queue WHERE name = :queue;

-- name: tx_capacity_init
-- params: capacity, queue
UPDATE jobqueue_queue SET capacity = CAST(:capacity AS INTEGER), remaining = 0
WHERE name = :queue AND capacity IS NULL;

-- name: tx_size_get
-- params: queue
SELECT size FROM jobqueue_size WHERE queue = (SELECT id FROM jobqueue_queue WHERE name = :queue);

-- name: tx_key_get
-- params: queue, key
SELECT hex(value) FROM jobqueue_kv
WHERE queue = (SELECT id FROM jobqueue_queue WHERE name = :queue) AND key = CAST(:key AS BLOB);

-- name: tx_keys_add
INSERT INTO jobqueue_kv (queue, key, value) VALUES;

-- name: tx_keys_add_row
-- params: queue, key, value
((SELECT id FROM jobqueue_queue WHERE name = :queue), CAST(:key AS BLOB), CAST(:value AS BLOB));

-- name: tx_key_swap
-- params: queue, key, value, expected
INSERT INTO jobqueue_kv (queue, key, value) VALUES (
    (SELECT id FROM jobqueue_queue WHERE name = :queue), CAST(:key AS BLOB), CAST(:value AS BLOB))
ON CONFLICT (queue, key) DO UPDATE SET value = excluded.value WHERE value = CAST(:expected AS BLOB);

-- name: tx_message_add
-- params: queue, data
INSERT INTO jobqueue_journal (queue, kind, data) VALUES (
    (SELECT id FROM jobqueue_queue WHERE name = :queue), {JOURNAL_MESSAGE}, CAST(:data AS BLOB));
