-- SPDX-License-Identifier: MIT
--
-- Reading and writing a job's attachments. Job 7 might have these rows:
--
--     job  name             value
--     7    ''               the job's queue     first boundary
--     7    'charge'         a step's result
--     7    {last_boundary}  the job's id        last boundary

-- include: change_state.sql

-- ---- finding the job ----------------------------------------------------------------------------

-- fragment: has_requested_id
-- The subquery finds the primary key without a lock, so that FOR UPDATE locks only the row. A plain
-- `id = :id` would lock the id's index entry and then the row. A DELETE locks the two in the
-- opposite order, which could deadlock.
seq = (SELECT found.seq FROM jobqueue_job found WHERE found.id = :id)
AND id = :id
AND (:queue IS NULL OR queue = :queue)

-- fragment: is_reserved_by_caller(job)
{job}.seq = :seq
AND {job}.nonce = :nonce
AND {job}.id = :id
AND (:queue IS NULL OR {job}.queue = :queue)
AND {job}.state_or_worker = (SELECT w.worker FROM jobqueue_worker w WHERE w.id = :worker_id)

-- name: attached_job_get
-- Before a write, the caller appends FOR UPDATE.
-- params: id, queue
SELECT seq, state_or_worker, has_attachments, awaited, {now} AS now_ms, {journal_columns}
FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE {has_requested_id};

-- name: attached_job_lock_if_reserved
-- params: seq, nonce, worker_id, id, queue
SELECT seq, state_or_worker, has_attachments, awaited, {now} AS now_ms, {journal_columns}
FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE {is_reserved_by_caller(j)}
FOR UPDATE;

-- ---- reading attachments ------------------------------------------------------------------------

-- name: attachment_exists
-- params: seq, name
SELECT 1 FROM jobqueue_attachment WHERE job = :seq AND name = :name;

-- name: attachment_get
-- params: seq, name
SELECT value FROM jobqueue_attachment WHERE job = :seq AND name = :name;

-- name: attachments_get
-- params: seq
SELECT name, value
FROM jobqueue_attachment FORCE INDEX (PRIMARY)
WHERE job = :seq AND {is_between_boundaries(name)}
ORDER BY name;

-- ---- changing attachments -----------------------------------------------------------------------

-- name: attachment_boundaries_add
-- params: seq, queue, id
INSERT INTO jobqueue_attachment (job, name, value)
VALUES (:seq, X'', :queue), (:seq, {last_boundary}, :id);

-- name: attachments_set
-- params: seq, name, value
INSERT INTO jobqueue_attachment (job, name, value)
VALUES [(:seq, :name, :value),]
ON DUPLICATE KEY UPDATE value = VALUES(value);

-- name: attachment_delete
-- params: seq, name
DELETE FROM jobqueue_attachment WHERE job = :seq AND name = :name;

-- name: attachments_delete
-- params: seq
DELETE a FROM jobqueue_attachment a FORCE INDEX (PRIMARY) WHERE job = :seq;

-- ---- updating the job ---------------------------------------------------------------------------

-- name: attached_job_update
-- params: seq, has_attachments, awaited
UPDATE jobqueue_job SET has_attachments = :has_attachments, awaited = :awaited WHERE seq = :seq;

-- name: attachments_unflag
-- params: seq
UPDATE jobqueue_job SET has_attachments = 0 WHERE seq = :seq;

-- fragment: wake_jobs(seqs)
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET available_at = LEAST(available_at, {now}),
    state_or_worker = {ready_or_blocked},
    {set_state_dependent_columns}
WHERE seq IN ({seqs})

-- name: jobs_wake
-- params: seqs
{wake_jobs(:seqs)};
