-- SPDX-License-Identifier: MIT
--
-- Settling jobs on the slow path.
-- include: jobs/change_state.sql

-- ---- in bulk ------------------------------------------------------------------------------------

-- fragment: is_still_reserved
-- Nonces are unique, so they need not be paired with the primary keys in :seqs.
seq IN (:seqs)
AND nonce IN (:nonces)
AND state_or_worker = :worker

-- fragment: needs_no_cleanup
has_successor = 0
AND has_attachments = 0

-- name: complete_list
-- params: worker, seqs, nonces
DELETE j FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE {is_still_reserved}
    AND {needs_no_cleanup};

-- name: complete_range
-- Like complete_list, for consecutive jobs that were reserved together.
-- params: worker, first, last, nonce_base, count
DELETE FROM jobqueue_job
WHERE seq BETWEEN :first AND :last
    AND nonce = seq + :nonce_base
    AND state_or_worker = :worker
    AND {needs_no_cleanup}
-- Without the LIMIT, the server would also lock the next row, which may belong to another worker.
ORDER BY seq LIMIT :count;

-- fragment: state_before_reservation
IF(rescued, {STATE_RESCUED}, {STATE_READY})

-- name: requeue_list
-- params: worker, seqs, nonces
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {state_before_reservation},
    nonce = 0
WHERE {is_still_reserved};

-- fragment: seqs_locked_nowait
-- The two variants below fail at once if another transaction has locked a job. DELETE and UPDATE
-- have no NOWAIT, so this subquery takes the locks first.
(SELECT seq AS locked_seq
 FROM jobqueue_job FORCE INDEX (PRIMARY)
 WHERE {is_still_reserved}
 LIMIT 1000000 -- never reached; keeps the server from merging the subquery into the statement
 FOR UPDATE NOWAIT)

-- name: complete_list_nowait
-- params: worker, seqs, nonces
DELETE j FROM {seqs_locked_nowait} locked
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = locked_seq
WHERE {needs_no_cleanup};

-- name: requeue_list_nowait
-- params: worker, seqs, nonces
UPDATE {seqs_locked_nowait} locked
STRAIGHT_JOIN jobqueue_job j FORCE INDEX (PRIMARY) ON j.seq = locked_seq
SET state_or_worker = {state_before_reservation},
    nonce = 0;

-- ---- one by one ---------------------------------------------------------------------------------

-- name: settled_jobs_lock
-- params: seqs
SELECT seq,
    state_or_worker,
    nonce,
    history,
    IF(has_successor, unique_key, NULL) AS key_to_pass_on,
    cancel,
    has_attachments,
    awaited IS NOT NULL AS awaits_signal_or_child,
    {journal_columns}
FROM jobqueue_job FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs)
ORDER BY seq
FOR UPDATE;

-- name: job_set_progress
-- params: seq, result
UPDATE jobqueue_job SET result = :result WHERE seq = :seq;

-- name: job_release_key
-- params: seq
UPDATE jobqueue_job
SET key_state = NULL,
    has_successor = 0
WHERE seq = :seq;

-- name: job_revise
-- A job that gets a new group loses its admission.
-- params: seq, header, body, rank, new_group
UPDATE jobqueue_job
SET header = :header,
    body = :body,
    `rank` = :rank,
    group_name = IFNULL(:new_group, group_name),
    admission = IF(:new_group IS NULL, admission, 0)
WHERE seq = :seq;

-- ---- shared statements --------------------------------------------------------------------------

-- The caller has locked the jobs, and has checked that the worker still has them. It passes the
-- same arguments to every query, so some parameters are unused.

-- fragment: set_delivery_ended
error = IFNULL({of_this_job(:errors)}, error),
history = IFNULL({of_this_job(:histories)}, history),
nonce = 0

-- name: jobs_requeue
-- params: seqs, new_group, results, errors, histories
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {state_before_reservation},
    {set_delivery_ended}
WHERE seq IN (:seqs);

-- name: jobs_retain
-- Keeps completed jobs for :retention ms instead of deleting them.
-- params: seqs, new_group, results, errors, histories, retention, drop_body
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET state_or_worker = {STATE_DONE},
    due = {now} + :retention, -- when maintenance deletes the job
    due_state = {STATE_DONE},
    key_state = NULL,         -- frees its unique key
    rescued = 0,
    cancel = 0,
    result = IFNULL({of_this_job(:results)}, result),
    body = IF(:drop_body, '', body),
    admission = 0,
    category = {CATEGORY_OTHER},
    {set_delivery_ended}
WHERE seq IN (:seqs);

-- fragment: set_counters
failures = :failures,
crashes = :crashes,
releases = :releases,
stalls = :stalls,
snoozes = :snoozes,
snoozed_since = :snoozed_since,
snoozed_for = :snoozed_for,
due_since = :due_since,
suspensions = :suspensions

-- name: jobs_retry
-- MySQL assigns from top to bottom, so each line sees the new values of the lines above it.
-- params: seqs, new_group, results, errors, histories, retention, drop_body, reason, delays
-- params: failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, due_since
-- params: suspensions, keeps_awaiting
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_counters},
    {set_delivery_ended},
    rescued = 0,
    -- Only this flag stays, so that no job of a strictly ordered group overtakes the retry.
    admission = admission & {ADMISSION_ORDERED},
    awaited = IF(:keeps_awaiting, awaited, NULL),
    category = {category_of_waiting_job},
    available_at = {now} + CAST({of_this_job(:delays)} AS SIGNED),
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {set_state_dependent_columns}
WHERE seq IN (:seqs);

-- name: jobs_mark_dead
-- params: seqs, new_group, results, errors, histories, retention, drop_body, reason, delays
-- params: failures, crashes, releases, stalls, snoozes, snoozed_since, snoozed_for, due_since
-- params: suspensions
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_counters},
    {set_delivery_ended},
    {set_dead(:retention)},
    result = IFNULL({of_this_job(:results)}, result)
WHERE seq IN (:seqs);

-- name: jobs_start
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET admission = IF(admission = 0, 0, admission | {ADMISSION_STARTED})
WHERE seq IN (:seqs);

-- name: jobs_block
-- params: seqs, new_group
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET group_name = IFNULL(:new_group, group_name),
    admission = IF(:new_group IS NULL, admission, 0),
    rescued = 0,
    nonce = 0,
    state_or_worker = {ready_or_blocked},
    {set_state_dependent_columns}
WHERE seq IN (:seqs);
