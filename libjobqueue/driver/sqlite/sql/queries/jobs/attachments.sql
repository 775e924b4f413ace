-- SPDX-License-Identifier: MIT
--
-- Reading and writing a job's attachments and its awaited key.

-- name: find_attachment_owner
-- A worker also passes its id and its reservation, and finds nothing if it has lost the job.
-- params: id, queue_name, worker_id, seq, nonce
SELECT job.queue,
    job.seq,
    job.state = {DONE} AS is_done,
    job.has_attachments,
    job.awaited IS NOT NULL AS is_waiting
FROM jobqueue_job job
CROSS JOIN jobqueue_queue queue ON queue.id = job.queue
WHERE job.id = :id
    AND queue.name = :queue_name
    AND (:worker_id IS NULL OR EXISTS (
        SELECT 1
        FROM jobqueue_reserved reservation
        CROSS JOIN jobqueue_worker worker ON worker.key = reservation.worker
        WHERE reservation.seq = job.seq
            AND reservation.seq = :seq
            AND reservation.nonce = :nonce
            AND worker.id = :worker_id
    ));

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
-- The flag saves a lookup in jobqueue_attachment for the many jobs that have none.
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
