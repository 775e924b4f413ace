-- SPDX-License-Identifier: MIT
--
-- A job's attachments (attachments.c). ../schema.sql describes the columns and the two boundary
-- rows, and common.sql defines the names in braces. The nonce is a random number that identifies
-- one reservation.

-- fragment: attached_job_columns
seq, state_or_worker, has_attachments, awaited, {now}, {journal_columns}

-- fragment: is_reserved_by_caller
j.seq = :seq AND j.nonce = :nonce AND j.id = :id AND (:queue IS NULL OR j.queue = :queue)
AND j.state_or_worker = (SELECT w.worker FROM jobqueue_worker w WHERE w.id = :worker_id)

-- name: attached_job_lock_fenced
-- params: seq, nonce, worker_id, id, queue
SELECT {attached_job_columns} FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE {is_reserved_by_caller} FOR UPDATE;

-- name: attached_job_get
-- With FOR UPDATE, this locks the row by its primary key. A lock on the index of ids would come
-- before the row's, and could deadlock with a deletion, which takes them in the other order.
-- params: id, queue
SELECT {attached_job_columns} FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq = (SELECT found.seq FROM jobqueue_job found WHERE found.id = :id) AND id = :id
    AND (:queue IS NULL OR queue = :queue);

-- name: attachment_set_fenced
-- Writes one attachment if the job's own row needs no change. Otherwise it matches no row.
-- LAST_INSERT_ID() returns the time to the client.
-- params: seq, nonce, worker_id, id, queue, name, value
INSERT INTO jobqueue_attachment (job, name, value)
SELECT j.seq, :name, :value FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE {is_reserved_by_caller} AND j.has_attachments AND j.awaited IS NULL
    AND LAST_INSERT_ID({now}) > 0
FOR UPDATE
ON DUPLICATE KEY UPDATE value = VALUES(value);

-- name: attachment_boundaries_add
-- params: seq, queue, id
INSERT INTO jobqueue_attachment (job, name, value)
VALUES (:seq, X'', :queue), (:seq, {last_boundary}, :id);

-- name: attachments_set
-- params: seq, name, value
INSERT INTO jobqueue_attachment (job, name, value) VALUES [(:seq, :name, :value),]
ON DUPLICATE KEY UPDATE value = VALUES(value);

-- name: attachment_delete
-- params: seq, name
DELETE FROM jobqueue_attachment WHERE job = :seq AND name = :name;

-- name: attachment_exists
-- params: seq, name
SELECT 1 FROM jobqueue_attachment WHERE job = :seq AND name = :name;

-- name: attachment_get
-- params: seq, name
SELECT value FROM jobqueue_attachment WHERE job = :seq AND name = :name;

-- name: attachments_get
-- params: seq
SELECT name, value FROM jobqueue_attachment FORCE INDEX (PRIMARY)
WHERE job = :seq AND {between_boundaries} ORDER BY name;

-- name: attached_job_update
-- params: seq, has_attachments, awaited
UPDATE jobqueue_job SET has_attachments = :has_attachments, awaited = :awaited WHERE seq = :seq;

-- name: attached_job_wake
-- params: seq
UPDATE jobqueue_job
SET available_at = LEAST(available_at, {now}), state_or_worker = {ready_or_blocked},
    {match_new_state}
WHERE seq = :seq;
