-- SPDX-License-Identifier: MIT
--
-- Moves waiting or dead jobs from the queue :source to the queue :target. change_queue.c locks the
-- jobs, reads which of them can move, and then updates those one by one.
--
-- common.sql explains the notation, and ../schema.sql the columns.

-- fragment: key_is_held(queue, key_state)
-- Whether a job of the queue owns (KEY_OWNER) or waits for (KEY_SUCCESSOR) the unique key of job j.
((SELECT 1 FROM jobqueue_job o FORCE INDEX (jobqueue_job_unique)
  WHERE o.queue = {queue} AND o.unique_key = j.unique_key AND o.key_state = {key_state}
) IS NOT NULL)

-- name: jobs_to_change_lock
-- params: seqs
SELECT seq FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs) FOR UPDATE;

-- name: jobs_to_change_get
-- Returns the unreserved jobs of :source among :seqs, each with its position in :ids. `result` is 0
-- if the job can move. It cannot while a job waits for its unique key, or if that key is taken in
-- the target. :dead selects dead jobs instead of waiting ones.
-- params: ids, seqs, source, target, dead
SELECT FIELD(id, :ids) - 1 AS id_index,
    CASE
        WHEN key_state IS NULL THEN 0
        WHEN {key_is_held(j.queue, {KEY_SUCCESSOR})} THEN {EPENDING}
        WHEN {key_is_held(:target, {KEY_OWNER})} THEN {EEXISTS}
        ELSE 0
    END AS result,
    seq, has_attachments, fence, {journal_columns}
FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs) AND queue = :source AND state_or_worker < {FIRST_WORKER}
    AND state_or_worker <> {STATE_DONE} AND (state_or_worker = {STATE_DEAD}) = :dead
ORDER BY id_index;

-- name: job_queue_set
-- Moves one job. A job that has a group is blocked until its queue's limits admit it. The target's
-- limits apply from now on, so an admitted job is blocked again, and the group loses any suffix
-- that the source's limits added. :available_at gives such jobs their place in the group. Each
-- assignment sees the results of those before it.
-- params: seq, target, available_at
UPDATE jobqueue_job
SET available_at = IF(state_or_worker = {STATE_BLOCKED} OR admission & {ADMISSION_ADMITTED},
        LEAST(available_at, :available_at), available_at),
    queue = :target,
    -- 0x01 is the internal group in which jobs without a group wait for a limit.
    group_name = NULLIF({group_without_suffix}, X'01'),
    -- An odd rank means that the job has not passed the limits yet.
    admission = 0, rescued = 0, `rank` = `rank` | 1,
    state_or_worker = IF(state_or_worker IN ({STATE_DELAYED}, {STATE_DEAD}), state_or_worker,
        {ready_or_blocked}),
    block_key = {new_block_key}
WHERE seq = :seq;

-- name: attachments_queue_set
-- Among a job's rows in jobqueue_attachment, the one with the empty name records its queue.
-- params: seq, target
UPDATE jobqueue_attachment SET value = :target WHERE job = :seq AND name = X'';
