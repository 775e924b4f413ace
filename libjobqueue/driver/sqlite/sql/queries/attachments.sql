-- SPDX-License-Identifier: MIT
--
-- Reading and writing a job's attachments: the key-value pairs that hold its saved intermediate
-- results and the signals (messages) that were sent to it. `seq` is the job's primary key.
--
-- A job that waits for a signal is delayed, and `awaited` holds the key whose write ends the delay.

-- name: find_attachment_owner
-- Finds a job by its id. If :worker_id is not NULL, that worker must also hold the reservation that
-- :seq and the random number :nonce identify. CROSS JOIN only fixes the join order.
-- params: id, queue_name, worker_id, seq, nonce
SELECT j.queue, j.seq, j.state = {DONE} AS is_done, j.has_attachments,
    j.awaited IS NOT NULL AS is_waiting
FROM jobqueue_job j
CROSS JOIN jobqueue_queue q ON q.id = j.queue
WHERE j.id = :id AND q.name = :queue_name AND (:worker_id IS NULL OR EXISTS (
    SELECT 1 FROM jobqueue_reserved r CROSS JOIN jobqueue_worker w ON w.key = r.worker
    WHERE r.seq = j.seq AND r.seq = :seq AND r.nonce = :nonce AND w.id = :worker_id));

-- name: get_attachment
-- params: queue, seq, key
SELECT value FROM jobqueue_attachment WHERE queue = :queue AND seq = :seq AND key = :key;

-- name: get_attachments
-- params: queue, seq
SELECT key, value FROM jobqueue_attachment WHERE queue = :queue AND seq = :seq ORDER BY key;

-- name: put_attachment
-- params: queue, seq, key, value
INSERT OR REPLACE INTO jobqueue_attachment (queue, seq, key, value)
VALUES (:queue, :seq, :key, :value);

-- name: delete_attachment
-- params: queue, seq, key
DELETE FROM jobqueue_attachment WHERE queue = :queue AND seq = :seq AND key = :key;

-- name: delete_attachments
-- params: seq
DELETE FROM jobqueue_attachment
WHERE (queue, seq) = (SELECT queue, seq FROM jobqueue_job WHERE seq = :seq);

-- name: set_has_attachments
-- params: seq, value
UPDATE jobqueue_job SET has_attachments = :value WHERE seq = :seq AND has_attachments <> :value;

-- name: set_awaited
-- The row contains the payload, so it is not rewritten unless the key changes.
-- params: seq, key
UPDATE jobqueue_job SET awaited = :key WHERE seq = :seq AND awaited IS NOT :key;

-- name: end_wait
-- Runs after :key was written. If it changes a row, the caller ends the job's delay.
-- params: seq, key
UPDATE jobqueue_job SET awaited = NULL WHERE seq = :seq AND awaited = :key;
