-- SPDX-License-Identifier: MIT
--
-- Moving waiting or dead jobs to another queue.

-- name: jobs_to_change_lock
-- params: seqs
SELECT seq FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs) FOR UPDATE;

-- fragment: key_exists(queue, key, key_state)
((SELECT 1
  FROM jobqueue_job other FORCE INDEX (jobqueue_job_unique)
  WHERE other.queue = {queue}
    AND other.unique_key = {key}
    AND other.key_state = {key_state}
) IS NOT NULL)

-- name: jobs_to_change_get
-- Returns those of the locked jobs that are waiting in :source or, with :moves_dead, are dead
-- there. A job can move if its error_code is 0.
-- params: ids, seqs, source, target, moves_dead
SELECT FIELD(id, :ids) - 1 AS index_in_ids,
    CASE
        -- The job neither owns nor waits for a unique key.
        WHEN key_state IS NULL THEN 0
        -- An owner and its successor must stay in the same queue.
        WHEN {key_exists(j.queue, j.unique_key, {KEY_SUCCESSOR})} THEN {EPENDING}
        WHEN {key_exists(:target, j.unique_key, {KEY_OWNER})} THEN {EEXISTS}
        ELSE 0
    END AS error_code,
    seq,
    has_attachments,
    fence,
    {journal_columns}
FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs)
    AND queue = :source
    AND state_or_worker < {FIRST_WORKER}
    AND state_or_worker <> {STATE_DONE}
    AND IF(:moves_dead, state_or_worker = {STATE_DEAD}, state_or_worker <> {STATE_DEAD})
ORDER BY index_in_ids;

-- fragment: default_group
X'01'

-- name: jobs_queue_set
-- Moves jobs, and undoes what the source's limits have done to them:
--
--     in the source                                        in the target
--     ready, no group                                      ready, no group
--     ready, because it was admitted from "acme"           blocked in "acme"
--     blocked in "acme" + a suffix for a narrower limit    blocked in "acme"
--     blocked in the default group                         ready, no group
--
-- A group's jobs run in the order of available_at. A job that was pushed at 10:00 and admitted at
-- 10:05 has 10:05 there, and would fall behind one pushed at 10:01. The caller therefore passes its
-- push time in :due_times.
--
-- MySQL assigns from left to right, so each assignment sees the results of those before it.
-- params: seqs, target, due_times
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET queue = :target,
    available_at = CASE
        WHEN state_or_worker = {STATE_BLOCKED} OR admission & {ADMISSION_ADMITTED}
            THEN LEAST(available_at, CAST({of_this_job(:due_times)} AS SIGNED))
        ELSE available_at
    END,
    group_name = NULLIF({group_without_suffix}, {default_group}),
    admission = 0,
    `rank` = {unadmitted_rank},
    rescued = 0,
    state_or_worker = CASE
        WHEN state_or_worker IN ({STATE_DELAYED}, {STATE_DEAD}) THEN state_or_worker
        WHEN group_name IS NULL THEN {STATE_READY}
        ELSE {STATE_BLOCKED}
    END,
    block_key = IF(state_or_worker = {STATE_BLOCKED}, {normal_block_key(group_name)}, X'')
WHERE seq IN (:seqs);

-- name: attachments_queue_set
-- The first boundary row holds the job's queue.
-- params: seqs, target
UPDATE jobqueue_attachment FORCE INDEX (PRIMARY) SET value = :target
WHERE job IN (:seqs) AND name = X'';
