-- SPDX-License-Identifier: MIT
--
-- Operator commands: the queries of control.c (pause and restart), cancel.c, clear.c and update.c.
--
-- `seq` is a job's primary key. `state_or_worker` is its state or, from {FIRST_WORKER} up, the
-- worker that has reserved it. Names in braces are constants and fragments, mostly from common.sql.
-- {journal_columns} are what the caller needs to report a job's change to its limits and its batch.

-- Pausing and restarting. Workers poll control_version, which counts pauses, restarts and cancel
-- requests. They restart when `generation` changes.

-- name: control_get
-- Returns the counters with each active pause. The outer joins yield a row even without one.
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

-- Cancelling and clearing. If another job waits for the unique key of a removed job
-- (has_successor), the queries return the key, so that the caller can pass it on.

-- name: unfinished_jobs_lock
-- Locks the jobs to cancel. id_index is the job's position in :ids.
-- params: ids
SELECT FIELD(id, :ids) - 1 AS id_index, seq, state_or_worker, history,
    IF(has_successor, unique_key, NULL) AS key_to_pass_on, has_attachments, {journal_columns}
FROM jobqueue_job FORCE INDEX (jobqueue_job_id)
WHERE id IN (:ids) AND state_or_worker NOT IN ({STATE_DONE}, {STATE_DEAD})
FOR UPDATE;

-- name: waiting_jobs_cancel
-- Makes the jobs dead. :histories has the new history of each job, or NULL to keep the old one.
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

-- Updating jobs by id: retry, delete, run now and edit.

-- name: unreserved_jobs_find
-- Finds the primary keys of the jobs to update, without locking. Reserved jobs are left out before
-- any lock is taken, because an application's transaction can keep them locked for a long time.
-- params: ids
SELECT seq FROM jobqueue_job FORCE INDEX (jobqueue_job_id)
WHERE id IN (:ids) AND state_or_worker < {FIRST_WORKER};

-- name: jobs_to_update_get
-- Checks whether :action (retry, delete or run now) can be applied to each job. `result` is 0 or an
-- error code. :states is a bit mask of the states to act on, and {unreserved_state} is the job's
-- state as the API reports it. :only_plain refuses members of batches and chains (`journaled`), and
-- jobs with saved progress.
-- params: ids, seqs, action, states, only_plain
SELECT FIELD(id, :ids) - 1 AS id_index,
    CASE
        WHEN :only_plain AND (journaled OR has_attachments) THEN {EPENDING}
        WHEN :action = {UPDATE_DELETE} THEN 0
        WHEN keep_until <= {now} THEN {ELIMIT} -- its retention has ended
        -- Another job owns the unique key. A delayed job is exempt, because it is the owner itself.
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
-- Requeues a dead job as if it had just been pushed. It takes its unique key again, and gets all
-- its tries back. It becomes ready or, if it has a group, blocked until the group's limits let it
-- run. The statement fails with a duplicate key if another job has taken the unique key.
-- params: seq
UPDATE jobqueue_job
SET key_state = IF(unique_key IS NULL, NULL, {KEY_OWNER}), {reset_counters}, available_at = {now},
    group_name = {group_without_suffix}, state_or_worker = {ready_or_blocked}, {match_new_state},
    reason = 0, died_at = 0, keep_until = NULL
WHERE seq = :seq;

-- name: cancelled_jobs_use_capacity
-- A queue can have a maximum size, towards which cancelled jobs do not count. Before such jobs are
-- retried, this adds them to the queue's estimated size (capacity.c). If the retry is then refused,
-- the estimate is too high. That is harmless: a push counts the jobs before reporting a full queue.
-- params: seqs
INSERT INTO jobqueue_size_delta (queue, added)
SELECT j.queue, COUNT(*) FROM jobqueue_job j FORCE INDEX (PRIMARY)
STRAIGHT_JOIN jobqueue_capacity c ON c.queue = j.queue AND c.capacity > 0
WHERE j.seq IN (:seqs) AND j.reason = {REASON_CANCELLED}
GROUP BY j.queue;

-- name: expiry_delete
-- Removes a dead job from jobqueue_expiry, which schedules its deletion for the time keep_until.
-- params: seq, keep_until
DELETE FROM jobqueue_expiry WHERE keep_until = :keep_until AND seq = :seq;

-- name: job_expiries_delete
-- Like expiry_delete, for several jobs.
-- params: seqs
DELETE e FROM jobqueue_job j FORCE INDEX (PRIMARY)
STRAIGHT_JOIN jobqueue_expiry e FORCE INDEX (PRIMARY)
    ON e.keep_until = j.keep_until AND e.seq = j.seq
WHERE j.seq IN (:seqs);
