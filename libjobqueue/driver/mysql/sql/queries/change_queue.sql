-- SPDX-License-Identifier: MIT
--
-- Moving jobs to another queue (jobq_queue_change in driver/interface.h).

-- fragment: has_claim(queue, key_state)
-- Whether a job of the queue has this relation to the unique key of the job j.
((SELECT 1 FROM jobqueue_job o FORCE INDEX (jobqueue_job_unique)
  WHERE o.queue = {queue} AND o.unique_key = j.unique_key AND o.key_state = {key_state}
) IS NOT NULL)

-- name: jobs_to_change_lock
-- params: seqs
SELECT seq FROM jobqueue_job FORCE INDEX (PRIMARY) WHERE seq IN (:seqs) FOR UPDATE;

-- name: jobs_to_change_get
-- The second column is the job's result.
-- params: ids, seqs, source, target, dead
SELECT FIELD(id, :ids) - 1, CASE
        WHEN key_state IS NULL THEN 0
        WHEN {has_claim(j.queue, {KEY_SUCCESSOR})} THEN {EPENDING}
        WHEN {has_claim(:target, {KEY_OWNER})} THEN {EEXISTS}
        ELSE 0 END,
    seq, has_attachments, fence, {journal_columns}
FROM jobqueue_job j FORCE INDEX (PRIMARY)
WHERE seq IN (:seqs) AND queue = :source AND state_or_worker < {FIRST_WORKER}
    AND state_or_worker <> {STATE_DONE} AND (state_or_worker = {STATE_DEAD}) = :dead
ORDER BY 1;

-- name: job_queue_set
-- Each assignment sees the results of those before it. 0x01 is the internal group in which jobs
-- without a group wait for a limit.
-- params: seq, target, available_at
UPDATE jobqueue_job
SET available_at = IF(state_or_worker = {STATE_BLOCKED} OR admission & {ADMISSION_ADMITTED},
        LEAST(available_at, :available_at), available_at),
    queue = :target, group_name = NULLIF({group_without_suffix}, X'01'),
    admission = 0, rescued = 0, `rank` = `rank` | 1,
    state_or_worker = IF(state_or_worker IN ({STATE_DELAYED}, {STATE_DEAD}), state_or_worker,
        {ready_or_blocked}),
    block_key = {new_block_key}
WHERE seq = :seq;

-- name: attachments_queue_set
-- params: seq, target
UPDATE jobqueue_attachment SET value = :target WHERE job = :seq AND name = X'';
