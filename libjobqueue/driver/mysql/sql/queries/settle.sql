-- SPDX-License-Identifier: MIT
--
-- Stores the outcomes of reserved jobs (settle.c). `seq` is a job's primary key, and the nonce is a
-- random number that identifies one reservation. A successor is a job that waits for a reserved job
-- to release its unique key. A rescued job is one that became ready again because its worker's
-- lease expired. `key_state` says whether a job owns its unique key or waits for it; NULL means
-- neither. A reserved job has its worker's key in state_or_worker.

-- name: complete_list
-- A nonce is unique to a delivery, so matching separate lists of seqs and nonces is safe. Jobs that
-- must pass their unique key to a successor, or that have attachments, are excluded.
-- params: worker, seqs, nonces
DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs) AND nonce IN (:nonces) AND state_or_worker = :worker AND has_successor = 0
    AND has_attachments = 0;

-- name: complete_range
-- Without the LIMIT, the server would also lock the next row, which may belong to another worker.
-- params: worker, first, last, nonce_base, count
DELETE FROM jobqueue_job
WHERE seq BETWEEN :first AND :last AND nonce = seq + :nonce_base AND state_or_worker = :worker
    AND has_successor = 0 AND has_attachments = 0
ORDER BY seq LIMIT :count;

-- fragment: requeue
-- Returns the job to its old position in the queue.
state_or_worker = IF(rescued, {STATE_RESCUED}, {STATE_READY})

-- name: requeue_list
-- params: worker, seqs, nonces
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET {requeue}, nonce = 0
WHERE seq IN (:seqs) AND nonce IN (:nonces) AND state_or_worker = :worker;

-- name: settled_jobs_lock
-- params: seqs
SELECT seq, state_or_worker, nonce, history, IF(has_successor, unique_key, NULL), cancel,
    has_attachments, awaited IS NOT NULL, {journal_columns}
FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs) ORDER BY seq
FOR UPDATE;

-- fragment: end_delivery
error = IFNULL(:error, error), history = IFNULL(:history, history), nonce = 0

-- fragment: set_counters
failures = :failures, crashes = :crashes, releases = :releases, stalls = :stalls,
snoozes = :snoozes, snoozed_since = :snoozed_since, suspensions = :suspensions

-- name: jobs_start
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET admission = IF(admission, admission | {ADMISSION_STARTED}, 0) WHERE seq IN (:seqs);

-- name: jobs_block
-- params: seqs, group
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET group_name = IFNULL(group_name, :group), rescued = 0, nonce = 0,
    available_at = {available_time(available_at)},
    state_or_worker = {ready_or_blocked}, {match_new_state}
WHERE seq IN (:seqs);

-- name: job_release_key
-- params: seq
UPDATE jobqueue_job SET key_state = NULL, has_successor = 0 WHERE seq = :seq;

-- name: job_set_progress
-- params: seq, result
UPDATE jobqueue_job SET result = :result WHERE seq = :seq;

-- name: job_requeue
-- params: seq, result, error, history
UPDATE jobqueue_job SET {requeue}, {end_delivery} WHERE seq = :seq;

-- name: job_retain
-- Keeps a completed job for :retention ms instead of deleting it. Adding DUE_DONE to `due`
-- distinguishes this expiry time from the due time of a delayed job.
-- params: seq, result, error, history, retention, drop_body
UPDATE jobqueue_job
SET state_or_worker = {STATE_DONE}, due = {now} + :retention + {DUE_DONE}, key_state = NULL,
    rescued = 0, cancel = 0, result = IFNULL(:result, result), body = IF(:drop_body, '', body),
    admission = 0, {end_delivery}
WHERE seq = :seq;

-- name: job_retry
-- A job with a cancel request skips the delay, so that it is cancelled promptly.
-- params: seq, result, error, history, retention, drop_body, reason, delay
-- params: failures, crashes, releases, stalls, snoozes, snoozed_since, suspensions, awaits
UPDATE jobqueue_job
SET {set_counters}, {end_delivery}, rescued = 0, admission = admission & {ADMISSION_ORDERED},
    awaited = IF(:awaits, awaited, NULL),
    available_at = {now} + IF(:delay > 0 AND cancel = 0, :delay, 0),
    state_or_worker = IF(:delay > 0 AND cancel = 0, {STATE_DELAYED}, {ready_or_blocked}),
    {match_new_state}
WHERE seq = :seq;

-- name: job_bury
-- Marks the job as dead.
-- params: seq, result, error, history, retention, drop_body, reason, delay
-- params: failures, crashes, releases, stalls, snoozes, snoozed_since, suspensions
UPDATE jobqueue_job
SET {set_counters}, {end_delivery}, {mark_dead}, result = IFNULL(:result, result)
WHERE seq = :seq;
