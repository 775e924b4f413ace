-- SPDX-License-Identifier: MIT
--
-- Moves waiting or dead jobs from the queue :source to the queue :target. change_queue.c locks the
-- jobs, reads which of them can move, and then updates those.
--
-- `seq` is a job's primary key. state_or_worker is its STATE_* or, from FIRST_WORKER up, the key of
-- the worker that has reserved it.
--
-- {x} inserts a constant or a fragment of SQL. common.sql explains the notation.

-- name: jobs_to_change_lock
-- params: seqs
SELECT seq FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs) FOR UPDATE;

-- fragment: key_exists(queue, key, key_state)
-- A unique key prevents duplicates within a queue. One job owns it (KEY_OWNER), and one more may
-- wait to get it next (KEY_SUCCESSOR). This says whether the queue has such a job.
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
        -- A key's owner and the job that waits for it must stay in the same queue.
        WHEN {key_exists(j.queue, j.unique_key, {KEY_SUCCESSOR})} THEN {EPENDING}
        -- The job would be a duplicate in the target.
        WHEN {key_exists(:target, j.unique_key, {KEY_OWNER})} THEN {EEXISTS}
        ELSE 0
    END AS error_code,
    seq,
    has_attachments,
    fence, -- counts deliveries, so the caller sees whether the job has run since it was selected
    {journal_columns} -- for telling the source's limits that the job has left
FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs)
    AND queue = :source
    AND state_or_worker < {FIRST_WORKER}
    AND state_or_worker <> {STATE_DONE}
    AND IF(:moves_dead, state_or_worker = {STATE_DEAD}, state_or_worker <> {STATE_DEAD})
ORDER BY index_in_ids;

-- fragment: default_group
-- The name of the group in which jobs without a group of their own wait for a limit.
X'01'

-- name: jobs_queue_set
-- Moves jobs, and undoes what the source's rate and concurrency limits have done to them. A job in
-- a group, such as the tenant "acme", is "blocked" until the limits of its queue "admit" it:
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
    admission = 0,              -- it no longer counts against any limit
    `rank` = {unadmitted_rank}, -- nor does it go ahead of other jobs of its priority
    rescued = 0,                -- forget that it was taken back from a dead worker
    state_or_worker = CASE
        WHEN state_or_worker IN ({STATE_DELAYED}, {STATE_DEAD}) THEN state_or_worker
        WHEN group_name IS NULL THEN {STATE_READY}
        ELSE {STATE_BLOCKED}
    END,
    -- The index finds a group's blocked jobs by this column.
    block_key = IF(state_or_worker = {STATE_BLOCKED}, {normal_block_key(group_name)}, X'')
WHERE seq IN (:seqs);

-- name: attachments_queue_set
-- Attachments are named values that are stored with a job, such as the results of its steps. An
-- extra row with the empty name records the job's queue, so it must change too.
-- params: seqs, target
UPDATE jobqueue_attachment FORCE INDEX (PRIMARY) SET value = :target
WHERE job IN (:seqs) AND name = X'';
