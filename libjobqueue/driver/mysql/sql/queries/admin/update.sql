-- SPDX-License-Identifier: MIT
--
-- Retrying jobs, running them now, deleting them and editing them.

-- include: jobs/change_state.sql

-- fragment: was_cancelled_before_start
reason = {REASON_CANCELLED} AND (failures, crashes, releases, suspensions) = (0, 0, 0, 0)

-- name: unreserved_jobs_find
-- params: ids
SELECT seq FROM jobqueue_job FORCE INDEX (jobqueue_job_id)
WHERE id IN (:ids) AND state_or_worker < {FIRST_WORKER};

-- name: jobs_to_update_get
-- :action (retry, delete or run now) can be applied to the jobs whose error_code is 0. :state_mask
-- has a bit for each state to act on.
-- params: ids, seqs, action, state_mask, only_plain
SELECT FIELD(id, :ids) - 1 AS index_in_ids,
    CASE
        WHEN :only_plain AND (journaled OR has_attachments) THEN {EPENDING}
        WHEN :action = {UPDATE_DELETE} THEN 0
        -- The dead job's retention has ended.
        WHEN keep_until <= {now} THEN {ELIMIT}
        -- Another job owns the unique key. A delayed job is exempt, because it is the owner itself.
        WHEN state_or_worker <> {STATE_DELAYED} AND {key_has_owner(j)} THEN {EEXISTS}
        -- The job waits for a signal or a child job, and not just for a time.
        WHEN state_or_worker = {STATE_DELAYED} AND awaited IS NOT NULL THEN {EINVAL}
        ELSE 0
    END AS error_code,
    seq,
    state_or_worker,
    keep_until,
    has_attachments,
    fence,
    -- A retry takes the unique key. A deletion gives it to the job that waits for it, if any.
    IF(:action = {UPDATE_RETRY} OR (has_successor AND key_state = {KEY_OWNER}), unique_key, NULL),
    {journal_columns}
FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs)
    AND state_or_worker < {FIRST_WORKER}
    AND :state_mask & (1 << {reported_state(j)})
ORDER BY index_in_ids;

-- name: cancelled_jobs_use_capacity
-- params: seqs
INSERT INTO jobqueue_size_delta (queue, added)
SELECT j.queue, COUNT(*) FROM jobqueue_job j FORCE INDEX (PRIMARY)
STRAIGHT_JOIN jobqueue_capacity c ON c.queue = j.queue AND c.capacity > 0
WHERE j.seq IN (:seqs) AND j.reason = {REASON_CANCELLED}
GROUP BY j.queue;

-- name: dead_jobs_retry
-- Each job takes its unique key again, so the statement fails with a duplicate key if another job
-- has taken that.
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET key_state = IF(unique_key IS NULL, NULL, {KEY_OWNER}),
    available_at = IF({was_cancelled_before_start}, GREATEST(available_at, {now}), {now}),
    {set_never_attempted},
    group_name = {group_without_suffix},
    state_or_worker = IF(available_at > {now}, {STATE_DELAYED}, {ready_or_blocked}),
    {set_state_dependent_columns},
    reason = 0,
    died_at = 0,
    keep_until = NULL
WHERE seq IN (:seqs);

-- name: job_expiries_delete
-- params: seqs
DELETE e FROM jobqueue_job j FORCE INDEX (PRIMARY)
STRAIGHT_JOIN jobqueue_expiry e FORCE INDEX (PRIMARY)
    ON e.keep_until = j.keep_until AND e.seq = j.seq
WHERE j.seq IN (:seqs);

-- name: job_history_get
-- params: id
SELECT seq, history FROM jobqueue_job WHERE id = :id FOR UPDATE;

-- name: job_edit
-- params: seq, header, body, history
UPDATE jobqueue_job SET header = :header, body = :body, history = :history WHERE seq = :seq;
