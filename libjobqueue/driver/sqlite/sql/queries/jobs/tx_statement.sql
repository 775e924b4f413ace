-- SPDX-License-Identifier: MIT
--
-- The statements that run in the application's transaction, on its connection. Each parameter may
-- appear only once. The casts are for clients that bind every value as a string.
--
-- SQLite has no stored procedures, so tx_push and tx_done insert into a view whose trigger does the
-- work.

-- ---- jobs ---------------------------------------------------------------------------------------

-- fragment: push_columns
id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, on_duplicate,
max_wait_ms, group_name, journaled, is_deferred, tracked, dedup_ms

-- fragment: push_values
CAST(:id AS TEXT),
CAST(:queue AS TEXT),
CAST(:name AS TEXT),
CAST(:version AS INTEGER),
CAST(:priority AS INTEGER),
CAST(:delay_ms AS INTEGER),
CAST(:at_ms AS INTEGER),
CAST(:unique_key AS TEXT),
CAST(:header AS BLOB),
CAST(:body AS BLOB),
CAST(:replaces AS INTEGER),
CAST(:max_wait_ms AS INTEGER),
CAST(:group_name AS TEXT),
CAST(:journaled AS INTEGER),
CAST(:deferred AS INTEGER),
CAST(:tracked AS INTEGER),
CAST(:dedup_ms AS INTEGER)

-- name: tx_push
-- Returns the job's id and a result such as 'stored' or 'duplicate'. A trigger cannot return
-- values, so it leaves them in the one-row table jobqueue_push_result.
-- params: id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, replaces
-- params: max_wait_ms, group_name, journaled, deferred, tracked, dedup_ms
INSERT INTO jobqueue_push ({push_columns}) VALUES ({push_values})
RETURNING
    (SELECT job_id FROM jobqueue_push_result) AS id,
    (SELECT result FROM jobqueue_push_result) AS result;

-- name: tx_push_keeping
-- tx_push for a unique job that does not replace. The trigger adds a successor only for a replacing
-- push, so the push becomes one if the owner is ending and has no successor yet.
-- params: id, queue, name, version, priority, delay_ms, at_ms, unique_key, header, body, replaces
-- params: max_wait_ms, group_name, journaled, deferred, tracked, dedup_ms
INSERT INTO jobqueue_push ({push_columns})
WITH item({push_columns}) AS (VALUES ({push_values}))
SELECT item.id, queue, item.name, version, priority, delay_ms, at_ms, unique_key, header, body,
    EXISTS({ending_owner(q.id, item.unique_key)})
        AND NOT EXISTS({key_successor(q.id, item.unique_key)}) AS on_duplicate,
    max_wait_ms, group_name, journaled, is_deferred, tracked, dedup_ms
FROM item
LEFT JOIN jobqueue_queue q ON q.name = item.queue
RETURNING
    (
        SELECT ifnull((
            {key_successor(pushed.queue, jobqueue_push.unique_key)}
                AND pushed.result = 'conflict'
                AND EXISTS({ending_owner(pushed.queue, jobqueue_push.unique_key)})
        ), job_id)
        FROM jobqueue_push_result pushed
    ) AS id,
    (
        SELECT CASE
            WHEN result = 'replaced' AND job_id = jobqueue_push.id THEN 'stored'
            ELSE result
        END
        FROM jobqueue_push_result
    ) AS result;

-- name: tx_push_bulk
-- Compiling the trigger takes far longer than running it, so this statement pushes many jobs. It
-- cannot return a result for each, and therefore declines unless all will be stored. %s is a list
-- of tx_push_bulk_row. The casts are outside that list, where they are compiled only once.
INSERT INTO jobqueue_push ({push_columns})
WITH item({push_columns}) AS (VALUES %s)
SELECT CAST(id AS TEXT), CAST(queue AS TEXT), CAST(name AS TEXT), CAST(version AS INTEGER),
    CAST(priority AS INTEGER), CAST(delay_ms AS INTEGER), CAST(at_ms AS INTEGER), NULL,
    CAST(header AS BLOB), CAST(body AS BLOB), 0, 0, CAST(group_name AS TEXT),
    CAST(journaled AS INTEGER), 0, CAST(tracked AS INTEGER), CAST(dedup_ms AS INTEGER)
FROM item
WHERE NOT EXISTS (
    SELECT 1 FROM item given
    WHERE EXISTS (SELECT 1 FROM jobqueue_job job WHERE job.id = given.id)
        OR EXISTS (SELECT 1 FROM jobqueue_queue q WHERE q.name = given.queue AND q.capacity > 0))
RETURNING 0 AS item, NULL AS result;

-- name: tx_push_bulk_row
(?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?);

-- name: tx_done
-- Completes a reserved job, or fails if the worker has lost the reservation.
-- params: seq, nonce, keep_ms, result, history, tombstone
INSERT INTO jobqueue_done (seq, nonce, keep_ms, result, history, tombstone) VALUES (
    CAST(:seq AS INTEGER),
    CAST(:nonce AS INTEGER),
    CAST(:keep_ms AS INTEGER),
    CAST(:result AS BLOB),
    CAST(:history AS BLOB),
    CAST(:tombstone AS INTEGER)
);

-- ---- the connection -----------------------------------------------------------------------------

-- name: tx_database_get
-- Lets the library check that the application is connected to the queue's file. The first row is
-- that of the main database.
PRAGMA database_list;

-- name: tx_empty_begin
-- Fails if the application has a transaction open, which is how the library detects one.
BEGIN;

-- name: tx_empty_commit
COMMIT;

-- name: tx_lock
-- Takes the write lock before the library reads anything, because SQLite does not wait for that
-- lock in a transaction that has already read. This pragma serves as a harmless write that needs no
-- table: at most, it frees an unused page.
PRAGMA main.incremental_vacuum(1);

-- name: tx_savepoint
-- An operation such as creating a batch takes several statements. If one fails, this savepoint lets
-- the library undo the others without ending the application's transaction.
SAVEPOINT jobqueue_push;

-- name: tx_undo
ROLLBACK TO jobqueue_push;

-- name: tx_release
RELEASE jobqueue_push;

-- ---- flows --------------------------------------------------------------------------------------

-- fragment: queue_id
(SELECT id FROM jobqueue_queue WHERE name = :queue)

-- name: tx_queue_add
-- params: queue
INSERT INTO jobqueue_queue (name)
SELECT name
FROM (SELECT CAST(:queue AS TEXT) AS name) wanted
WHERE NOT EXISTS (SELECT 1 FROM jobqueue_queue q WHERE q.name = wanted.name);

-- name: tx_capacity_get
-- params: queue
SELECT capacity FROM jobqueue_queue WHERE name = :queue;

-- name: tx_size_get
-- params: queue
SELECT size FROM jobqueue_size WHERE queue = {queue_id};

-- name: tx_key_get
-- params: queue, key
SELECT hex(value) FROM jobqueue_kv WHERE queue = {queue_id} AND key = CAST(:key AS BLOB);

-- name: tx_first_key_get
-- params: queue, from, to
SELECT hex(key) FROM jobqueue_kv
WHERE queue = {queue_id} AND key >= CAST(:from AS BLOB) AND key < CAST(:to AS BLOB)
ORDER BY key
LIMIT 1;

-- name: tx_keys_add
-- The start of a multi-row INSERT. The caller appends one tx_keys_add_row for each key.
INSERT INTO jobqueue_kv (queue, key, value) VALUES;

-- name: tx_keys_add_row
-- params: queue, key, value
({queue_id}, CAST(:key AS BLOB), CAST(:value AS BLOB));

-- name: tx_key_swap
-- Compare-and-swap: an existing key is changed only if it still has the :expected value.
-- params: queue, key, value, expected
INSERT INTO jobqueue_kv (queue, key, value)
VALUES ({queue_id}, CAST(:key AS BLOB), CAST(:value AS BLOB))
ON CONFLICT (queue, key) DO UPDATE
SET value = excluded.value
WHERE value = CAST(:expected AS BLOB);

-- ---- messages -----------------------------------------------------------------------------------

-- name: tx_job_queue_get
-- Finds the queue to which a signal for a job must go: that of the job, unless it is done, or that
-- of an unprocessed message about the job.
-- params: job_id, same_job_id
SELECT (SELECT hex(name) FROM jobqueue_queue WHERE id = found.queue) AS name, is_dead
FROM (
    SELECT queue, state = {DEAD} AS is_dead
    FROM jobqueue_job
    WHERE id = CAST(:job_id AS TEXT) AND state <> {DONE}

    UNION ALL

    SELECT queue, 0 AS is_dead
    FROM jobqueue_journal
    WHERE kind = {JOURNAL_MESSAGE} AND job_id = CAST(:same_job_id AS TEXT)
) AS found;

-- name: tx_message_add
-- params: queue_name, job_id, data
INSERT INTO jobqueue_journal (queue, kind, mark, job_id, data) VALUES (
    (SELECT id FROM jobqueue_queue WHERE name = :queue_name),
    {JOURNAL_MESSAGE},
    (SELECT now FROM jobqueue_clock), -- the `mark` of a message is the time of sending
    CAST(:job_id AS TEXT),
    CAST(:data AS BLOB)
);
