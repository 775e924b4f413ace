-- SPDX-License-Identifier: MIT
--
-- The statements that run on the application's own connection, so that jobs are pushed or completed
-- atomically with the application's data. The casts are for clients that bind every value as a
-- string.

-- ---- pushing and completing a job --------------------------------------------------------------

-- SQLite has no stored procedures, so these insert into views whose triggers do the work
-- (../schema/push.sql and done.sql).

-- name: tx_push
-- Returns the job's id and a result such as 'stored' or 'duplicate'. The less obvious parameters:
-- - :replaces overwrites a job with the same unique key, but cannot postpone it beyond :max_wait_ms
--   after its first push.
-- - :journaled reports the job's end to its batch or chain.
-- - :deferred marks a push that PostgreSQL and MySQL would apply only after the commit. To behave
--   like them, SQLite ignores the queue's capacity and always reports 'stored'.
-- - :tracked keeps the job's result, and :dedup_ms keeps its id in use after it ends.
-- params: id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, replaces
-- params: max_wait_ms, group_name, journaled, deferred, tracked, dedup_ms
INSERT INTO jobqueue_push (
    id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, on_duplicate,
    max_wait_ms, group_name, journaled, is_deferred, tracked, dedup_ms
) VALUES (
    CAST(:id AS TEXT), CAST(:queue AS TEXT), CAST(:name AS TEXT), CAST(:version AS INTEGER),
    CAST(:priority AS INTEGER), CAST(:delay_ms AS INTEGER), CAST(:at_ms AS INTEGER),
    CAST(:unique_key AS TEXT), CAST(:header AS BLOB), CAST(:body AS BLOB),
    CAST(:replaces AS INTEGER), CAST(:max_wait_ms AS INTEGER),
    CAST(:group_name AS TEXT), CAST(:journaled AS INTEGER), CAST(:deferred AS INTEGER),
    CAST(:tracked AS INTEGER), CAST(:dedup_ms AS INTEGER)
)
RETURNING (SELECT job_id FROM jobqueue_push_result) AS id,
    (SELECT result FROM jobqueue_push_result) AS result;

-- name: tx_done
-- Completes a reserved job, and keeps it for :keep_ms. The reservation is identified by the job's
-- primary key (:seq) and a random number (:nonce). With :tombstone, the job is kept without its
-- body, only to detect a repeated push of its id.
-- params: seq, nonce, keep_ms, result, history, tombstone
INSERT INTO jobqueue_done (seq, nonce, keep_ms, result, history, tombstone) VALUES (
    CAST(:seq AS INTEGER), CAST(:nonce AS INTEGER), CAST(:keep_ms AS INTEGER),
    CAST(:result AS BLOB), CAST(:history AS BLOB), CAST(:tombstone AS INTEGER));

-- ---- checking the connection, and locking ------------------------------------------------------

-- name: tx_database_get
-- Lets the library check that the application is connected to the queue's file. The first row is
-- that of the main database.
PRAGMA database_list;

-- name: tx_empty_begin
-- Fails if the application has a transaction open, which is how the library detects one.
BEGIN;

-- name: tx_empty_commit
-- Ends the transaction that tx_empty_begin has opened if it succeeded.
COMMIT;

-- name: tx_savepoint
-- An operation such as creating a batch takes several statements. If one fails, this savepoint lets
-- the library undo the others without ending the application's transaction.
SAVEPOINT jobqueue_push;

-- name: tx_undo
ROLLBACK TO jobqueue_push;

-- name: tx_release
RELEASE jobqueue_push;

-- name: tx_lock
-- Takes the write lock before the library reads anything, because SQLite does not wait for that
-- lock in a transaction that has already read. This pragma serves as a harmless write that needs no
-- table: at most, it frees an unused page.
PRAGMA main.incremental_vacuum(1);

-- ---- queues ------------------------------------------------------------------------------------

-- name: tx_queue_add
-- params: queue
INSERT INTO jobqueue_queue (name) SELECT name FROM (SELECT CAST(:queue AS TEXT) AS name) wanted
WHERE NOT EXISTS (SELECT 1 FROM jobqueue_queue q WHERE q.name = wanted.name);

-- name: tx_capacity_get
-- params: queue
SELECT capacity FROM jobqueue_queue WHERE name = :queue;

-- name: tx_size_get
-- Returns how many jobs count against the queue's capacity.
-- params: queue
SELECT size FROM jobqueue_size WHERE queue = (SELECT id FROM jobqueue_queue WHERE name = :queue);

-- ---- creating batches and chains ---------------------------------------------------------------

-- Their state is kept as key-value pairs in jobqueue_kv.

-- name: tx_key_get
-- params: queue, key
SELECT hex(value) FROM jobqueue_kv
WHERE queue = (SELECT id FROM jobqueue_queue WHERE name = :queue) AND key = CAST(:key AS BLOB);

-- name: tx_keys_add
-- The caller appends one tx_keys_add_row for each key.
INSERT INTO jobqueue_kv (queue, key, value) VALUES;

-- name: tx_keys_add_row
-- params: queue, key, value
((SELECT id FROM jobqueue_queue WHERE name = :queue), CAST(:key AS BLOB), CAST(:value AS BLOB));

-- name: tx_key_swap
-- Compare-and-swap: an existing key is changed only if it still has the :expected value.
-- params: queue, key, value, expected
INSERT INTO jobqueue_kv (queue, key, value) VALUES (
    (SELECT id FROM jobqueue_queue WHERE name = :queue), CAST(:key AS BLOB), CAST(:value AS BLOB))
ON CONFLICT (queue, key) DO UPDATE SET value = excluded.value WHERE value = CAST(:expected AS BLOB);

-- ---- messages for workers ----------------------------------------------------------------------

-- name: tx_message_add
-- Appends a message to the queue's event log, for a worker to process after the commit. An example
-- is a signal, a named value such as "approved" for the job :id. The column `mark` holds the time
-- of sending.
-- params: queue, id, data
INSERT INTO jobqueue_journal (queue, kind, mark, job_id, data) VALUES (
    (SELECT id FROM jobqueue_queue WHERE name = :queue), {JOURNAL_MESSAGE},
    (SELECT now FROM jobqueue_clock), CAST(:id AS TEXT), CAST(:data AS BLOB));

-- name: tx_job_queue_get
-- Finds the queue to which a signal for a job must go: that of the job, unless it is done, or that
-- of an unprocessed message about the job. :id and :message_id are both the job's id, because a
-- statement for the application's connection may use each parameter only once.
-- params: id, message_id
SELECT (SELECT name FROM jobqueue_queue WHERE id = found.queue) AS name, is_dead FROM (
    SELECT queue, state = {DEAD} AS is_dead FROM jobqueue_job
    WHERE id = CAST(:id AS TEXT) AND state <> {DONE}
    UNION ALL
    SELECT queue, 0 FROM jobqueue_journal
    WHERE kind = {JOURNAL_MESSAGE} AND job_id = CAST(:message_id AS TEXT)) AS found;
