-- SPDX-License-Identifier: MIT
--
-- Cancelling jobs and clearing queues.

-- include: jobs/change_state.sql

-- fragment: key_to_pass_on
IF(has_successor, unique_key, NULL)

-- name: unfinished_jobs_lock
-- params: ids
SELECT FIELD(id, :ids) - 1 AS index_in_ids,
    seq,
    state_or_worker,
    history,
    {key_to_pass_on} AS key_to_pass_on,
    has_attachments,
    {journal_columns}
FROM jobqueue_job FORCE INDEX (jobqueue_job_id)
WHERE id IN (:ids)
    AND state_or_worker NOT IN ({STATE_DONE}, {STATE_DEAD})
FOR UPDATE;

-- name: waiting_jobs_cancel
-- :histories has the new history of each job in :seqs, or NULL to keep the old one.
-- params: seqs, reason, retentions, histories
UPDATE jobqueue_job FORCE INDEX (PRIMARY)
SET {set_dead(CAST(CASE seq [ WHEN :seqs THEN :retentions] END AS SIGNED))},
    history = IFNULL({of_this_job(:histories)}, history)
WHERE seq IN (:seqs);

-- name: reserved_jobs_request_cancel
-- GREATEST keeps a cooperative request (1) from replacing a forced one (2).
-- params: seqs, cancel
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET cancel = GREATEST(cancel, :cancel)
WHERE seq IN (:seqs);

-- name: reserved_jobs_withdraw_cancel
-- params: seqs
UPDATE jobqueue_job FORCE INDEX (PRIMARY) SET cancel = 0 WHERE seq IN (:seqs);

-- name: waiting_jobs_lock
-- Locks the next jobs that clearing a queue deletes. Locked rows are skipped, because another
-- transaction is reserving or changing them.
-- params: queue, state, limit, keep_if_has_attachments
SELECT seq, {key_to_pass_on} AS key_to_pass_on, {journal_columns}
FROM jobqueue_job FORCE INDEX (jobqueue_job_state)
WHERE state_or_worker = :state
    AND queue = :queue
    AND NOT (:keep_if_has_attachments AND has_attachments)
ORDER BY block_key, `rank`, available_at, seq -- the order of the index
LIMIT :limit
FOR UPDATE SKIP LOCKED;
