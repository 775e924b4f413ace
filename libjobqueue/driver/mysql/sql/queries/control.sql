-- SPDX-License-Identifier: MIT
--
-- Operator commands: pause, restart, cancel and clear (control.c), and updates by id (update.c).
--
-- The control version counts pauses, restarts and cancel requests, so that workers notice them. The
-- generation counts only restarts. A successor is a job that waits for a reserved job to release
-- its unique key. `key_state` says whether a job owns its unique key or waits for it; NULL means
-- neither.
--
-- common.sql explains the notation, and ../schema.sql the columns.

-- name: control_get
-- Returns the counters with each active pause. The outer joins yield a row even if there is none.
SELECT {now}, c.control_version, c.generation, p.queue, p.expires_at, p.attribution
FROM (SELECT 1 AS one) single_row
LEFT JOIN jobqueue_control c ON c.id = 1
LEFT JOIN jobqueue_pause p ON p.expires_at = 0 OR p.expires_at > {now}
ORDER BY p.queue;

-- name: control_version_increment
-- params: is_restart
INSERT INTO jobqueue_control (id, control_version, generation) VALUES (1, 1, :is_restart)
ON DUPLICATE KEY UPDATE
    control_version = control_version + 1, generation = generation + :is_restart;

-- name: pause_set
-- params: queue, ttl, attribution
INSERT INTO jobqueue_pause (queue, expires_at, attribution)
VALUES (:queue, IF(:ttl > 0, {now} + :ttl, 0), :attribution)
ON DUPLICATE KEY UPDATE expires_at = IF(:ttl > 0, {now} + :ttl, 0), attribution = :attribution;

-- name: pause_delete
-- params: queue
DELETE FROM jobqueue_pause WHERE queue = :queue;

-- name: unfinished_jobs_lock
-- Locks the jobs to cancel. id_index is the job's position in :ids.
-- params: ids
SELECT FIELD(id, :ids) - 1 AS id_index, seq, state_or_worker, history,
    IF(has_successor, unique_key, NULL) AS key_to_pass_on, has_attachments, {journal_columns}
FROM jobqueue_job FORCE INDEX (jobqueue_job_id)
WHERE id IN (:ids) AND state_or_worker NOT IN ({STATE_DONE}, {STATE_DEAD})
FOR UPDATE;

-- name: waiting_jobs_cancel
-- params: seqs, reason, retention, histories
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {mark_dead}, history = IFNULL({of_this_job(:histories)}, history)
WHERE seq IN (:seqs);

-- name: reserved_jobs_request_cancel
-- Asks the jobs' workers to stop them. GREATEST keeps a cooperative request (1) from replacing a
-- forced one (2).
-- params: seqs, cancel
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET cancel = GREATEST(cancel, :cancel)
WHERE seq IN (:seqs);

-- name: reserved_jobs_withdraw_cancel
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET cancel = 0 WHERE seq IN (:seqs);

-- name: waiting_jobs_lock
-- Locks the jobs that `clear` deletes. :keeps_attached spares those with attachments (saved
-- progress or signals). Locked rows are skipped, because another transaction is reserving or
-- changing them.
-- params: queue, state, limit, keeps_attached
SELECT seq, IF(has_successor, unique_key, NULL), {journal_columns}
FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
WHERE state_or_worker = :state AND queue = :queue AND NOT (:keeps_attached AND has_attachments)
ORDER BY block_key, `rank`, available_at, seq LIMIT :limit
FOR UPDATE SKIP LOCKED;

-- name: unreserved_jobs_find
-- Finds the primary keys of the jobs to update, without locking. Reserved jobs are left out before
-- any lock is taken, because an application's transaction can keep them locked for a long time.
-- params: ids
SELECT seq FROM jobqueue_job FORCE INDEX (jobqueue_job_id)
WHERE id IN (:ids) AND state_or_worker < {FIRST_WORKER};

-- name: jobs_to_update_get
-- `result` is 0 if :action (retry, delete or run now) can be applied to the job, and otherwise the
-- reason why not. :states has one bit for each state to act on. :only_plain refuses members of
-- batches and chains (`journaled`), and jobs with saved progress.
-- params: ids, seqs, action, states, only_plain
SELECT FIELD(id, :ids) - 1 AS id_index,
    CASE
        WHEN :only_plain AND (journaled OR has_attachments) THEN {EPENDING}
        WHEN :action = {UPDATE_DELETE} THEN 0
        WHEN keep_until <= {now} THEN {ELIMIT} -- its retention has ended
        -- A dead job or a successor cannot run while another job owns its unique key.
        WHEN state_or_worker <> {STATE_DELAYED} AND {key_has_owner(j)} THEN {EEXISTS}
        -- The job waits for a signal or a child job, and not just for a time.
        WHEN state_or_worker = {STATE_DELAYED} AND awaited IS NOT NULL THEN {EINVAL}
        ELSE 0
    END AS result,
    seq, state_or_worker, keep_until, has_attachments, fence,
    IF(has_successor AND key_state = {KEY_OWNER}, unique_key, NULL), {journal_columns}
FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs) AND state_or_worker < {FIRST_WORKER} AND :states & (1 << {unreserved_state})
ORDER BY id_index;

-- name: job_history_get
-- params: id
SELECT seq, history FROM jobqueue_job WHERE id = :id FOR UPDATE;

-- name: job_edit
-- params: seq, header, body, history
UPDATE jobqueue_job SET header = :header, body = :body, history = :history WHERE seq = :seq;

-- name: dead_job_retry
-- Fails with a duplicate key if another job has taken the job's unique key.
-- params: seq
UPDATE jobqueue_job
SET key_state = IF(unique_key IS NULL, NULL, {KEY_OWNER}), {reset_counters}, available_at = {now},
    group_name = {group_without_suffix}, state_or_worker = {ready_or_blocked}, {match_new_state},
    reason = 0, died_at = 0, keep_until = NULL
WHERE seq = :seq;

-- name: cancelled_jobs_use_capacity
-- Adds cancelled jobs that are about to be retried to their queue's size estimate (capacity.c),
-- because they occupy capacity again. If a retry is then refused, the estimate is too high, which
-- only makes a push count the queue earlier.
-- params: seqs
INSERT INTO jobqueue_size_delta (queue, added)
SELECT j.queue, COUNT(*) FROM jobqueue_job j FORCE INDEX (PRIMARY)
STRAIGHT_JOIN jobqueue_capacity c ON c.queue = j.queue AND c.capacity > 0
WHERE j.seq IN (:seqs) AND j.reason = {REASON_CANCELLED}
GROUP BY j.queue;

-- name: expiry_delete
-- params: seq, keep_until
DELETE FROM jobqueue_expiry WHERE keep_until = :keep_until AND seq = :seq;

-- name: job_expiries_delete
-- params: seqs
DELETE e FROM jobqueue_job j FORCE INDEX (PRIMARY)
STRAIGHT_JOIN jobqueue_expiry e FORCE INDEX (PRIMARY)
    ON e.keep_until = j.keep_until AND e.seq = j.seq
WHERE j.seq IN (:seqs);
