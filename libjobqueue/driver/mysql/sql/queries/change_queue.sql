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
-- :seqs are the primary keys that the caller has found for the requested job ids.
-- params: seqs
SELECT seq FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs) FOR UPDATE;

-- name: jobs_to_change_get
-- Returns those of the locked jobs that are waiting in :source or, if :dead is set, are dead there.
-- id_index is the job's position in :ids, the requested ids. `result` says whether it can move:
--
--   0         yes, as always for a job that neither owns nor waits for a unique key
--   EPENDING  no: this job or another is waiting for its unique key to be released
--   EEXISTS   no: its unique key is taken in the target
--
-- state_or_worker is the job's state or, from FIRST_WORKER up, the worker that has reserved it.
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
-- Moves one job. Most of the assignments are for a job in a group, a set of jobs that share rate or
-- concurrency limits. Such a job is "blocked" until its queue's limits "admit" it, which makes it
-- ready. A job that the source has admitted must still pass the target's limits, so it is blocked
-- again. Its due time is lowered to :available_at, so that it stays ahead of the rest of its group.
--
-- MySQL assigns from left to right, so each assignment sees the results of those before it.
-- params: seq, target, available_at
UPDATE jobqueue_job
SET available_at = IF(state_or_worker = {STATE_BLOCKED} OR admission & {ADMISSION_ADMITTED},
        LEAST(available_at, :available_at), available_at),
    queue = :target,
    -- Restore the group with which the job was pushed. The source's limits may have added a suffix
    -- to it, or have put a job without a group into the internal group 0x01.
    group_name = NULLIF({group_without_suffix}, X'01'),
    -- `rank` encodes the priority. Its lowest bit means that the job is not admitted.
    admission = 0, rescued = 0, `rank` = `rank` | 1,
    state_or_worker = IF(state_or_worker IN ({STATE_DELAYED}, {STATE_DEAD}), state_or_worker,
        {ready_or_blocked}),
    block_key = {new_block_key}
WHERE seq = :seq;

-- name: attachments_queue_set
-- Attachments are named values that are stored with a job, such as the results of its steps. An
-- extra row with the empty name records the job's queue, so it must change too.
-- params: seq, target
UPDATE jobqueue_attachment SET value = :target WHERE job = :seq AND name = X'';
